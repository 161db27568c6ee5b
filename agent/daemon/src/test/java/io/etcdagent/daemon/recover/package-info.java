@NullMarked
package io.etcdagent.daemon.recover;

import org.jspecify.annotations.NullMarked;
