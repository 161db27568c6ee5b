@NullMarked
package io.etcdagent.daemon.decision.nextstart;

import org.jspecify.annotations.NullMarked;
