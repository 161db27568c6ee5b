@NullMarked
package io.etcdagent.daemon.cluster.coordination;

import org.jspecify.annotations.NullMarked;
