@NullMarked
package io.etcdagent.daemon.decision.diagnosis;

import org.jspecify.annotations.NullMarked;
