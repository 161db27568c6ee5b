@NullMarked
package io.etcdagent.daemon.decision.gates;

import org.jspecify.annotations.NullMarked;
