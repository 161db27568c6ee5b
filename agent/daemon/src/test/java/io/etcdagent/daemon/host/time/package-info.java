@NullMarked
package io.etcdagent.daemon.host.time;

import org.jspecify.annotations.NullMarked;
