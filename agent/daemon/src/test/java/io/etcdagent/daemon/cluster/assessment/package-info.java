@NullMarked
package io.etcdagent.daemon.cluster.assessment;

import org.jspecify.annotations.NullMarked;
