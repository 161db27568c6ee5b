@NullMarked
package io.etcdagent.daemon.decision.advice;

import org.jspecify.annotations.NullMarked;
