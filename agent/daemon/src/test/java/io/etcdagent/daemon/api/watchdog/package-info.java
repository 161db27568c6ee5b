@NullMarked
package io.etcdagent.daemon.api.watchdog;

import org.jspecify.annotations.NullMarked;
