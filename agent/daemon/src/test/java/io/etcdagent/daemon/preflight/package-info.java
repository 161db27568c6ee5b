@NullMarked
package io.etcdagent.daemon.preflight;

import org.jspecify.annotations.NullMarked;
