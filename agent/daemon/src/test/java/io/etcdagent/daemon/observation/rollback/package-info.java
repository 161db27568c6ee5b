@NullMarked
package io.etcdagent.daemon.observation.rollback;

import org.jspecify.annotations.NullMarked;
