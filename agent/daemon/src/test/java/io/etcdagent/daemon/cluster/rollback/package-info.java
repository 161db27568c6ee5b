@NullMarked
package io.etcdagent.daemon.cluster.rollback;

import org.jspecify.annotations.NullMarked;
