@NullMarked
package io.etcdagent.daemon.observation.cluster;

import org.jspecify.annotations.NullMarked;
