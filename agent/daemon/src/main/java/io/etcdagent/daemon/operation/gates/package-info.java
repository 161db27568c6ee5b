/**
 * The conditions for stopping etcd ({@link StopGates}) and for accepting a member after its start ({@link StartGates}).
 * Gates that only one feature has are in its package. Gates perform no I/O; the operations
 * collect their input.
 *
 * <p>A restart checks its gates three times, because the cluster can change in between:
 *
 * <ol>
 *   <li>After acquiring the restart lock. Nothing is changed until all stop gates pass.
 *   <li>Immediately before the stop. Another member may have failed while the restart transferred leadership, wrote the
 *       disruption record and armed the rescue timer. This check protects the quorum; the first only avoids restarts
 *       that would have to be aborted.
 *   <li>After the start. The disruption record is removed only when all start gates pass, so no other member is stopped
 *       before this one is healthy.
 * </ol>
 */
@NullMarked
package io.etcdagent.daemon.operation.gates;

import org.jspecify.annotations.NullMarked;
