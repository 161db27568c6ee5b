/**
 * The operation engine, which runs operations on the local member one at a time and completes interrupted ones after an
 * agent restart. Restart, stop, start, the guard and the steps that operations share also belong here.
 *
 * <p>The engine does not depend on its subpackages. To follow a restart, read {@code RestartOperation},
 * {@link SafeStop}, {@link MemberLifecycle}, {@code MemberStart}, {@link OperationRun}, {@code Operations} and
 * {@code CrashRecovery}, in that order.
 */
@NullMarked
package io.etcdagent.daemon.operation;

import org.jspecify.annotations.NullMarked;
