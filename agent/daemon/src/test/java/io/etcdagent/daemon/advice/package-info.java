@NullMarked
package io.etcdagent.daemon.advice;

import org.jspecify.annotations.NullMarked;
