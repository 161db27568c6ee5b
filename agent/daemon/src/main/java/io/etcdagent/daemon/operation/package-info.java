/**
 * The parts that all procedures share, such as the check of the gates and the safe stop. The procedures are in the
 * packages of their features, such as {@code restart}, and {@code operation.engine} runs them.
 *
 * <p>This package depends on no procedure. To follow a restart, read {@code RestartOperation},
 * {@link SafeStop}, {@link MemberLifecycle}, {@code MemberStart}, {@link OperationRun}, {@code Operations} and
 * {@code CrashRecovery}, in that order.
 */
@NullMarked
package io.etcdagent.daemon.operation;

import org.jspecify.annotations.NullMarked;
