@NullMarked
package io.etcdagent.daemon.decision.assessment;

import org.jspecify.annotations.NullMarked;
