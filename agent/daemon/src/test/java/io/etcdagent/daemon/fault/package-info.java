/** Fault injection between the phases of an operation, with real agents and members. */
@NullMarked
package io.etcdagent.daemon.fault;

import org.jspecify.annotations.NullMarked;
