@NullMarked
package io.etcdagent.daemon.assessment;

import org.jspecify.annotations.NullMarked;
