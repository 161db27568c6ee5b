package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.gates.DiskSpaceGate;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.NospaceGates;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Clears NOSPACE: compacts the history, defragments every member, one at a time and the leader last, and disarms the
 * alarms. While there is such an alarm etcd grants no lease, so there is no restart lock. Instead this checks before
 * each member that all are healthy and that nobody else works on one.
 *
 * <p>If the agent dies meanwhile, what is done is done, and the operation can be started again on any node.
 */
final class NospaceOperation extends Operation {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /** etcd deletes old revisions in small batches with pauses between them, so as not to hold up its clients. */
    private static final Duration COMPACT_TIMEOUT = Duration.ofMinutes(30);

    /** Longer than the pause between two batches. */
    private static final Duration COMPACTION_POLL_INTERVAL = Duration.ofSeconds(1);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(300);

    /** The quota divided by this must be free afterwards, or the alarm would soon be back. */
    private static final int HEADROOM_DIVISOR = 10;

    private final EtcdFailover etcd;
    private final StorageLimits storage;
    private final String probeKey;

    /** The quota of this node's member, read when the operation begins; the others are assumed to have the same. */
    private OptionalLong quota = OptionalLong.empty();

    /** The failed disk space gates of the members that have to be defragmented, but were not. */
    private final List<GateView> diskSpaceFailures = new ArrayList<>();

    NospaceOperation(OperationRun run, EtcdFailover etcd, StorageLimits storage, String probeKey) {
        super(run);
        this.etcd = etcd;
        this.storage = storage;
        this.probeKey = probeKey;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            run.enterPhase(Phase.CHECK, "checking the gates");
            ClusterView before = requireGates();
            reportPlan(before);
            long compactRevision = compact();
            int defragmented = defragmentAll(compactRevision);
            if (!diskSpaceFailures.isEmpty()) {
                return run.undo(OperationAbortedException.incomplete(
                        Notice.of("the alarm stays: the history is compacted and " + defragmented
                                + " members were defragmented, but "
                                + diskSpaceFailures.size() + " may lack the disk space. Make room as shown below, or "
                                + raiseQuota(before.statuses()
                                        .mapToLong(MemberStatus::dbSize)
                                        .max()
                                        .orElse(0))),
                        diskSpaceFailures));
            }
            return disarm(recheckGates(defragmented), totalSize(before), compactRevision);
        } catch (OperationAbortedException e) {
            return run.undo(e);
        }
    }

    /** Reports what would be done and which gates are closed. Changes nothing. */
    @Override
    protected OperationResult dryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates for a dry run");
        try {
            reportPlan(requireGates());
            return OperationResult.of(OperationState.SUCCEEDED, "dry run: all gates are open; " + run.nothingDone());
        } catch (OperationAbortedException e) {
            OperationResult refused = e.toResult(run.request().kind());
            return refused;
        }
    }

    // ---- gates ----

    private List<GateView> failedGates(ClusterView cluster) {
        return Gate.failed(NospaceGates.check(new NospaceGates.NospaceContext(
                cluster,
                cluster.servingVoters().isEmpty() ? Optional.empty() : lockQueue(),
                deps.gates().recordState(cluster, disruption -> false))));
    }

    private Optional<List<String>> lockQueue() {
        try {
            return Optional.of(deps.lock().queue().entries().stream()
                    .map(deps.lock()::describe)
                    .toList());
        } catch (CoordinationException e) {
            return Optional.empty();
        }
    }

    private ClusterView requireGates() throws OperationAbortedException {
        ClusterView cluster = deps.cluster();
        List<GateView> failedGates = failedGates(cluster);
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.refused(
                    "the alarm was not cleared: blocked by " + Gate.summary(failedGates), failedGates);
        }
        return cluster;
    }

    /** Checks the gates again between two members. A closed gate is now a failure, because something has been done. */
    private ClusterView recheckGates(int defragmented) throws OperationAbortedException {
        ClusterView cluster = deps.cluster();
        List<GateView> failedGates = failedGates(cluster);
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.incomplete(
                    defragmented + " members were defragmented; the others are blocked by " + Gate.summary(failedGates)
                            + "; once that is fixed, try again");
        }
        return cluster;
    }

    /**
     * The members in the order in which they are defragmented: by ID, the leader last. Learners cannot be defragmented.
     */
    private static List<MemberObservation> votersLeaderLast(ClusterView cluster) {
        return cluster.observations().stream()
                .filter(observation -> !observation.member().learner())
                .sorted(Comparator.comparing(MemberObservation::isLeader)
                        .thenComparing(observation -> observation.member().id()))
                .toList();
    }

    private static long totalSize(ClusterView cluster) {
        return cluster.statuses().mapToLong(MemberStatus::dbSize).sum();
    }

    // ---- the plan ----

    private void reportPlan(ClusterView cluster) throws OperationAbortedException {
        long latestRevision;
        try {
            latestRevision = etcd.call(CALL_TIMEOUT, EtcdConnection::revision);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed(e.getMessage() + "; nothing was done");
        }
        OptionalLong configured = storage.quota().get();
        quota = configured.orElse(0) < 0 ? OptionalLong.of(Long.MAX_VALUE) : configured;
        List<MemberObservation> members = votersLeaderLast(cluster);
        run.reportProgress("plan: "
                + cluster.alarms().stream()
                        .map(alarm -> alarm.kind() + " at " + cluster.label(alarm.member()))
                        .collect(Collectors.joining(", "))
                + "; the quota is "
                + (configured.isEmpty()
                        ? "not known"
                        : configured.getAsLong() < 0 ? "off" : FileSize.format(configured.getAsLong()))
                + "; the backend files: "
                + members.stream().map(NospaceOperation::describeSize).collect(Collectors.joining(", ")));
        run.reportProgress("plan: compact the history before revision " + compactRevision(latestRevision)
                + " (the newest is " + latestRevision
                + "): all current values stay; older revisions are gone for good, and a watch or read that"
                + " asks for one fails and must start again");
        run.reportProgress("plan: defragment one member at a time, which does not answer meanwhile: "
                + members.stream()
                        .map(observation -> observation.member().label())
                        .collect(Collectors.joining(", then "))
                + "; if the first file does not get well below the quota, the others are left as they are");
        // Compaction lowers what a member needs, so the gate itself comes after it.
        Gate.failed(members.stream()
                        .map(member -> checkDiskSpace(member, cluster))
                        .toList())
                .forEach(gate -> run.reportProgress(
                        "plan: unless compaction changes it, one member is skipped: " + gate.evidence()));
        run.reportProgress("plan: disarm the alarms, and try a write at every member");
    }

    private GateView checkDiskSpace(MemberObservation member, ClusterView cluster) {
        MemberId id = member.member().id();
        boolean isLocal = cluster.localId().equals(Optional.of(id));
        return DiskSpaceGate.checkForAlarmClearing(
                member,
                isLocal,
                isLocal ? storage.localFree().get() : storage.reportedFree().apply(id));
    }

    private static String describeSize(MemberObservation observation) {
        MemberStatus status = observation.status().orElseThrow();
        return observation.member().label() + " " + FileSize.format(status.dbSize()) + ", in use "
                + FileSize.format(status.dbSizeInUse());
    }

    /** Keeps as many revisions besides the newest as were asked for. */
    private long compactRevision(long latestRevision) {
        return Math.max(
                1, latestRevision - Objects.requireNonNullElse(run.request().keepRevisions(), 0L));
    }

    // ---- compact ----

    /** @return the revision before which the history is gone */
    private long compact() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.COMPACT, "compacting the history");
        try {
            long revision = compactRevision(etcd.call(CALL_TIMEOUT, EtcdConnection::revision));
            run.commit();
            run.callWithHeartbeat("compact", () -> compact(revision));
            return revision;
        } catch (EtcdException e) {
            throw OperationAbortedException.incomplete(
                    "the history may not have been compacted, and no member was defragmented: " + e.getMessage()
                            + "; try again");
        }
    }

    /** Returns when the local member has deleted the history from its file. */
    private void compact(long revision) throws EtcdException {
        try {
            deps.localMember().compact(revision, COMPACT_TIMEOUT);
        } catch (EtcdException e) {
            // Somebody else has compacted it meanwhile, which is just as good.
            if (e.kind() != EtcdException.Kind.COMPACTED) {
                throw e;
            }
        }
    }

    // ---- defragment ----

    /** @return how many members were defragmented */
    private int defragmentAll(long compactRevision) throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.DEFRAGMENT, "defragmenting the members one at a time");
        Set<MemberId> visited = new HashSet<>();
        int defragmented = 0;
        while (true) {
            // The leader may change meanwhile, so the order is determined each time.
            Optional<MemberObservation> next = votersLeaderLast(recheckGates(defragmented)).stream()
                    .filter(observation ->
                            !visited.contains(observation.member().id()))
                    .findFirst();
            if (next.isEmpty()) {
                return defragmented;
            }
            if (defragment(next.get(), compactRevision, defragmented)) {
                defragmented++;
            }
            visited.add(next.get().member().id());
        }
    }

    /** Returns false if the member is skipped. */
    private boolean defragment(MemberObservation observation, long compactRevision, int defragmented)
            throws OperationAbortedException, InterruptedException {
        String label = observation.member().label();
        EtcdConnection member = deps.connections().get(observation.endpoint().orElseThrow());
        MemberStatus status = observation.status().orElseThrow();
        long before = status.dbSize();
        String error;
        long after;
        try {
            awaitCompacted(member);
            // That can take minutes, and another member may have failed meanwhile.
            ClusterView cluster = recheckGates(defragmented);
            MemberObservation compactedMember = cluster.observation(
                            observation.member().id())
                    .orElseThrow(
                            () -> OperationAbortedException.incomplete(label + " has left the cluster; try again"));
            GateView diskSpace = checkDiskSpace(compactedMember, cluster);
            if (shouldSkip(compactedMember, diskSpace)) {
                return false;
            }
            error = DefragmentOperation.defragment(member, label, status, run);
            awaitAllHealthy(label, error);
            after = member.status(CALL_TIMEOUT).dbSize();
        } catch (EtcdException e) {
            throw OperationAbortedException.incomplete("the size of the backend file of " + label
                    + " could not be read; no other member is defragmented: " + e.getMessage());
        }
        if (!error.isEmpty() && after >= before) {
            throw OperationAbortedException.incomplete(
                    label + " was not defragmented, and no other member will be: " + error);
        }
        run.reportProgress(label + " is healthy again: its backend file went from " + FileSize.format(before) + " to "
                + FileSize.format(after));
        requireHeadroom(label, before, after, compactRevision);
        return true;
    }

    /**
     * A member that has been defragmented is skipped, so two operations on two nodes arrive at the same member rather
     * than at two. So is one without room: each agent can measure its own disk, so repeating the command on that
     * member's host always makes progress.
     */
    private boolean shouldSkip(MemberObservation member, GateView diskSpace) {
        MemberStatus status = member.status().orElseThrow();
        boolean hasFreePages = hasHeadroom(status.dbSizeInUse(), status.dbSize());
        boolean fits = quota.isPresent() && hasHeadroom(status.dbSize(), quota.getAsLong());
        boolean unnecessary = diskSpace.passed() ? fits && !hasFreePages : fits || (quota.isEmpty() && !hasFreePages);
        if (unnecessary) {
            run.reportProgress(member.member().label() + " is skipped: its backend file does not have to shrink");
        } else if (!diskSpace.passed()) {
            run.reportProgress("skipped: " + diskSpace.evidence());
            diskSpaceFailures.add(diskSpace);
        }
        return unnecessary || !diskSpace.passed();
    }

    private static boolean hasHeadroom(long size, long limit) {
        return size <= limit - limit / HEADROOM_DIVISOR;
    }

    /** The agents cannot restart members under the alarm, because the restart lock needs a new lease. */
    private String raiseQuota(long dbSize) {
        long suggested = 2 * Math.max(dbSize, quota.orElse(0));
        return "raise the quota: set ETCD_QUOTA_BACKEND_BYTES=" + suggested
                + " (quota-backend-bytes) in etcd's settings on every host; on one host at a time, run systemctl restart "
                + deps.unit().name()
                + " and wait until etcd-agentctl members shows all as healthy; then: etcd-agentctl alarms clear";
    }

    /**
     * The other members delete old revisions in the background, and a file that is rewritten before they have finished
     * stays too large. The size in use may be reported too high until something is written, so this only waits until it
     * no longer changes.
     */
    private void awaitCompacted(EtcdConnection member) throws EtcdException, InterruptedException {
        Deadline deadline = deps.time().after(COMPACT_TIMEOUT);
        long previousInUse = -1;
        while (!deadline.isExpired()) {
            long inUse = member.status(CALL_TIMEOUT).dbSizeInUse();
            if (inUse == previousInUse) {
                return;
            }
            previousInUse = inUse;
            run.sleep(COMPACTION_POLL_INTERVAL);
        }
    }

    private void awaitAllHealthy(String label, String error) throws OperationAbortedException, InterruptedException {
        Deadline deadline = deps.time().after(deps.verifyTimeout());
        while (true) {
            List<GateView> failedGates = failedGates(deps.cluster()).stream()
                    .filter(gate -> gate.is(GateId.CLUSTER_REACHABLE) || gate.is(GateId.ALL_MEMBERS_HEALTHY))
                    .toList();
            if (failedGates.isEmpty()) {
                return;
            }
            if (deadline.isExpired()) {
                throw OperationAbortedException.incomplete((error.isEmpty() ? "" : error + "; ") + label
                        + " was told to defragment, but not all members are healthy after "
                        + deps.verifyTimeout().toSeconds() + " s: " + Gate.summary(failedGates)
                        + "; no other member is defragmented");
            }
            run.events().reportWaiting(failedGates);
            run.sleep(POLL_INTERVAL);
        }
    }

    /** Defragmenting makes a member unavailable, so the others are left alone if the first one gained too little. */
    private void requireHeadroom(String label, long before, long after, long compactRevision)
            throws OperationAbortedException {
        long limit = quota.orElse(before);
        if (!hasHeadroom(after, limit)) {
            throw OperationAbortedException.incomplete(
                    "the history before revision " + compactRevision + " is gone and " + label
                            + " was defragmented, but it still uses "
                            + FileSize.format(after) + " of " + FileSize.format(limit)
                            + ": no other member is defragmented. Delete keys that are not needed, which etcd allows"
                            + " despite the alarm (list them: etcdctl get --prefix --keys-only --limit 1000 PREFIX;"
                            + " then: etcdctl del --prefix PREFIX), and try again. Or " + raiseQuota(after));
        }
    }

    // ---- disarm ----

    private OperationResult disarm(ClusterView cluster, long before, long compactRevision)
            throws OperationAbortedException {
        run.enterPhase(Phase.CLEANUP, "disarming the alarms, and trying a write at every member");
        try {
            for (Alarm alarm : cluster.alarms()) {
                etcd.call(CALL_TIMEOUT, (member, deadline) -> {
                    member.disarm(alarm, deadline);
                    return alarm;
                });
            }
            for (MemberObservation observation : votersLeaderLast(cluster)) {
                // A member whose file is too large refuses the write and raises the alarm again.
                EtcdConnection member =
                        deps.connections().get(observation.endpoint().orElseThrow());
                member.commit(Transaction.begin().put(probeKey, ""), CALL_TIMEOUT);
                member.commit(Transaction.begin().delete(probeKey), CALL_TIMEOUT);
            }
        } catch (EtcdException e) {
            throw OperationAbortedException.incomplete("the alarm was disarmed, but not every member accepts writes: "
                    + e.getMessage() + "; see: etcd-agentctl alarms");
        }
        long after = totalSize(cluster);
        return run.finish(
                "every member accepts writes again",
                () -> {},
                OperationResult.of(
                                OperationState.SUCCEEDED,
                                "every member accepts writes again: the backend files went from "
                                        + FileSize.format(before) + " to "
                                        + FileSize.format(after) + " in total, and the history before revision "
                                        + compactRevision
                                        + " is gone; to keep them from filling up again, find out what writes so much, and"
                                        + " check the automatic compaction (--auto-compaction-retention)")
                        .withSpace(new DbSizeChange(before, after)));
    }
}
