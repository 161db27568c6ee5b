/**
 * The operation engine, which runs operations on the local member one at a time and completes interrupted ones after an
 * agent restart. Restart, stop, start, the guard and the steps that operations share also belong here.
 *
 * <p>The engine does not depend on its subpackages. To follow a restart, read {@link RestartOperation},
 * {@link SafeStop}, {@link MemberLifecycle}, {@link MemberStart}, {@link OperationRun}, {@link Operations} and
 * {@link CrashRecovery}, in that order.
 */
@NullMarked
package io.etcdagent.daemon.operation;

import org.jspecify.annotations.NullMarked;
