@NullMarked
package io.etcdagent.daemon.health.advice;

import org.jspecify.annotations.NullMarked;
