/** Groups operations into the requests of operators, and decides which of them the history keeps. Performs no I/O. */
@NullMarked
package io.etcdagent.daemon.request;

import org.jspecify.annotations.NullMarked;
