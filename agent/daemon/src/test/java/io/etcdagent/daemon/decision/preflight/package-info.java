@NullMarked
package io.etcdagent.daemon.decision.preflight;

import org.jspecify.annotations.NullMarked;
