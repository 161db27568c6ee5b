package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.host.files.DatabaseSwap;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.inspect.HeldSnapshot;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Clears a NOSPACE alarm: compacts the history if needed, defragments the members one at a time with the leader last, and disarms
 * the alarms. etcd grants no leases during the alarm, so the restart lock is unavailable. Instead, the operation checks
 * before each defragmentation that all members are healthy and that no other disruption is in progress.
 *
 * <p>If the agent crashes, the operation is not resumed, but it can be repeated on any node.
 */
public final class ClearAlarmOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(ClearAlarmOperation.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /** How long a compaction may take. etcd pauses between small batches, so that it does not block clients. */
    private static final Duration COMPACT_TIMEOUT = Duration.ofMinutes(30);

    /** The interval between checks of whether a compaction has ended. Longer than the pause between two batches. */
    private static final Duration COMPACTION_POLL_INTERVAL = Duration.ofSeconds(1);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(300);

    /** How much of a file may be in use for its defragmentation to be worth a pause of the member. */
    private static final int MAX_PERCENT_IN_USE = 90;

    private static final Step RETRY = Steps.CLEAR_ALARM.withPurpose("To try again");

    private final StorageLimits storage;

    /** The quota of the local member, read at the start of the operation. */
    private Quota localQuota = Quota.UNKNOWN;

    /** The revision up to which this operation has compacted the history, if it has. */
    private OptionalLong compactedRevision = OptionalLong.empty();

    private int defragmentedCount;

    /** The disk space gate failures for members that need defragmentation but were skipped. */
    private final List<GateView> diskSpaceFailures = new ArrayList<>();

    public ClearAlarmOperation(OperationRun run, OperationServices services, StorageLimits storage) {
        super(run, services);
        this.storage = storage;
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "running the safety checks");
        ClusterView initialCluster = requireGates();
        localQuota = storage.quota().get();
        requireUsefulCompaction(initialCluster);
        reportPlan(initialCluster);
        compactIfNeeded(initialCluster);
        defragmentAll();
        if (!diskSpaceFailures.isEmpty()) {
            Step raiseQuota = new SpacePlanner(initialCluster, localQuota)
                    .raiseQuota(localEtcd.spelling().supervisor());
            Notice notice = noticeWithCount("Some members may not have enough disk space to defragment.")
                    .withDetail("Free up disk space on those hosts, or raise the quota.")
                    .withNext(spell(raiseQuota.afterClause("To raise the quota")));
            throw retryableFailure(notice, diskSpaceFailures);
        }
        return disarm(recheckGates(), totalSize(initialCluster));
    }

    /** Checks the gates and reports the plan. */
    @Override
    protected OperationResult dryRun() throws InterruptedException {
        enterDryRun();
        try {
            ClusterView cluster = requireGates();
            localQuota = storage.quota().get();
            requireUsefulCompaction(cluster);
            reportPlan(cluster);
            return dryRunResult(List.of());
        } catch (OperationAbortedException e) {
            OperationResult result = e.toResult(run.request().kind());
            return result.gates().isEmpty() ? result : dryRunResult(result.gates());
        }
    }

    /** Returns the notice for a failure after the compaction. */
    private Notice noticeWithCount(String cause) {
        return notClearedNotice(cause)
                .withDetail(defragmentedCount + (defragmentedCount == 1 ? " member was" : " members were")
                        + " defragmented.");
    }

    /**
     * Returns the notice for a failure during a defragmentation, when the number of defragmented members is uncertain.
     */
    private Notice notClearedNotice(String cause) {
        return Notice.of("The alarm was not cleared.").withDetail(cause).withDetail(describeHistory());
    }

    private String describeHistory() {
        return compactedRevision.isPresent()
                ? "The history was compacted up to revision " + compactedRevision.getAsLong() + "."
                : "The history was kept.";
    }

    /** Like {@link OperationRun#enterPhase}, but on failure reports what has become of the history. */
    private void enterPhaseAfterCompaction(Phase phase, String message) throws OperationAbortedException {
        try {
            run.enterPhase(phase, message);
        } catch (OperationAbortedException e) {
            throw retryableFailure(notClearedNotice(String.valueOf(e.getMessage())), List.of());
        }
    }

    private OperationAbortedException retryableFailure(Notice notice, List<GateView> failedGates) {
        return OperationAbortedException.incomplete(notice.withNext(spell(RETRY)), failedGates);
    }

    // ---- gates ----

    private GateInput collect() {
        return services.gates().collect(GateStage.withoutLock(run));
    }

    private static List<GateView> failedGates(GateInput input) {
        return Gate.failed(ClearAlarmGates.check(input.cluster(), input.lostFiles(), input.lock(), input.record()));
    }

    private ClusterView requireGates() throws OperationAbortedException {
        localEtcd.examiner().scanDatabase();
        GateInput input = collect();
        refuseIfAnyFails(failedGates(input));
        refuseIfAnyFails(services.gates().checkHost(GateStage.withoutLock(run)));
        return input.cluster();
    }

    private MemberQuotas quotas(ClusterView cluster) {
        return new MemberQuotas(cluster, localQuota);
    }

    private void requireUsefulCompaction(ClusterView cluster) throws OperationAbortedException, InterruptedException {
        if (needsCompaction(cluster)) {
            refuseIfAnyFails(List.of(CompactionGate.check(
                            quotas(cluster),
                            measure(cluster),
                            run.request().keepRevisions() != null,
                            localEtcd.etcdctlForAnyVoter(),
                            localEtcd.spelling())
                    .toView(GateId.COMPACTION_HELPS)));
        }
    }

    /** Returns what the current keys take in the local member's database, or empty if that cannot be read. */
    private Optional<Long> measure(ClusterView cluster) throws InterruptedException {
        Optional<MemberStatus> status = cluster.localStatus();
        if (status.isEmpty()) {
            return Optional.empty();
        }
        Optional<Path> file = localEtcd.databaseSwap().map(DatabaseSwap::database);
        // A read that is in the way ends within this time, if it is one of the file.
        Deadline deadline =
                run.time().after(HeldSnapshot.timeoutFor(status.get().dbSize()));
        AtomicReference<Optional<Long>> size = new AtomicReference<>(Optional.empty());
        try {
            return run.poller(POLL_INTERVAL).pollUntilPresent(deadline, () -> {
                run.callWithHeartbeat(
                        "measure",
                        () -> size.set(storage.reads()
                                .measureMinimumSize(localEtcd.connection(), status.get(), file, run.time()::nanos)));
                return Objects.requireNonNull(size.get());
            });
        } catch (IOException e) {
            log.info("Cannot measure the database before its compaction: {}", FileErrors.describe(e));
            return Optional.empty();
        }
    }

    /**
     * Checks the gates again before the next step. The history may already be compacted, so a failed gate fails the
     * operation instead of refusing it.
     */
    private ClusterView recheckGates() throws OperationAbortedException {
        GateInput input = collect();
        List<GateView> failedGates = failedGates(input);
        if (!failedGates.isEmpty()) {
            throw retryableFailure(noticeWithCount("A gate failed during the operation."), failedGates);
        }
        return input.cluster();
    }

    /** Returns the members in defragmentation order: by ID, with the leader last. Learners cannot be defragmented. */
    private static List<MemberObservation> votersLeaderLast(ClusterView cluster) {
        return cluster.observations().stream()
                .filter(observation -> !observation.member().learner())
                .sorted(Comparator.comparing(MemberObservation::isLeader).thenComparing(MemberObservation::id))
                .toList();
    }

    private static long totalSize(ClusterView cluster) {
        return cluster.statuses().mapToLong(MemberStatus::dbSize).sum();
    }

    // ---- the plan ----

    private void reportPlan(ClusterView cluster) throws OperationAbortedException {
        long latestRevision;
        try {
            latestRevision = services.etcd().call(CALL_TIMEOUT, EtcdConnection::revision);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed(e);
        }

        List<MemberObservation> members = votersLeaderLast(cluster);
        String alarms = cluster.alarms().stream()
                .map(alarm -> alarm.kind() + " on " + cluster.label(alarm.member()))
                .collect(Collectors.joining(", "));
        String sizes = members.stream().map(ClearAlarmOperation::describeSize).collect(Collectors.joining(", "));
        String order = members.stream()
                .map(observation -> observation.member().label())
                .collect(Collectors.joining(", then "));
        if (run.request().dryRun()) {
            run.reportProgress("alarms: " + alarms + "; quota: "
                    + quotas(cluster).smallest().describe());
            run.reportProgress("database files: " + sizes);
            run.reportProgress(
                    !needsCompaction(cluster)
                            ? "would keep the history, which does not fill the quota"
                            : "would compact the history up to revision " + compactRevision(latestRevision)
                                    + " (latest: " + latestRevision
                                    + "), after which reads and watches of older revisions fail");
            run.reportProgress(
                    "would defragment " + order + "; a member is unresponsive while it is being defragmented");
            if (members.size() > 1) {
                run.reportProgress(
                        "would skip the other members if the first database does not shrink well below the quota");
            }
            run.reportProgress("would disarm the alarms and test a write on every member");
        }
        // Only warn here. Compaction reduces the required space, so the gate is enforced after the compaction.
        Gate.failed(members.stream()
                        .filter(member -> !fitsQuota(member, cluster))
                        .map(member -> checkDiskSpace(member, cluster))
                        .toList())
                .forEach(gate -> run.reportProgress(
                        "one member will be skipped unless compaction frees enough space: " + gate.evidence()));
    }

    private GateView checkDiskSpace(MemberObservation member, ClusterView cluster) {
        MemberId id = member.id();
        boolean isLocal = cluster.isLocal(member.member());
        return DefragmentGates.checkDiskForAlarmClearing(
                member,
                isLocal,
                isLocal ? storage.localFree().get() : storage.reportedFree().apply(id),
                localEtcd.etcdctl(member.endpoint()),
                localEtcd.spelling());
    }

    private static String describeSize(MemberObservation observation) {
        MemberStatus status = observation.status().orElseThrow();
        return observation.member().label() + " " + FileSize.format(status.dbSize()) + " ("
                + FileSize.format(status.dbSizeInUse()) + " in use)";
    }

    /** Returns the revision to compact to, keeping the requested number of older revisions. */
    private long compactRevision(long latestRevision) {
        return Math.max(
                1, latestRevision - Objects.requireNonNullElse(run.request().keepRevisions(), 0L));
    }

    // ---- compact ----

    /** Returns whether the history has to go. It stays if the files have room, or if their free pages make enough. */
    private boolean needsCompaction(ClusterView cluster) {
        return run.request().keepRevisions() != null || !new SpacePlanner(cluster, localQuota).keepsHistory();
    }

    private void compactIfNeeded(ClusterView cluster) throws OperationAbortedException, InterruptedException {
        if (!needsCompaction(cluster)) {
            run.enterPhase(Phase.COMPACT, "keeping the history, which does not fill the quota");
            run.commit();
            return;
        }
        run.enterPhase(Phase.COMPACT, "compacting the history");
        try {
            long revision = compactRevision(services.etcd().call(CALL_TIMEOUT, EtcdConnection::revision));
            run.commit();
            run.callWithHeartbeat("compact", () -> compact(revision));
            compactedRevision = OptionalLong.of(revision);
        } catch (EtcdException e) {
            throw retryableFailure(
                    Notice.of("The alarm was not cleared. No member was defragmented.")
                            .withDetail("The compaction may not have completed: " + e.getMessage()),
                    List.of());
        }
    }

    /** Blocks until the local member has removed the compacted revisions from its database file. */
    private void compact(long revision) throws EtcdException {
        try {
            localEtcd.connection().compact(revision, COMPACT_TIMEOUT);
        } catch (EtcdException e) {
            // A concurrent compaction by another client has the same effect.
            if (e.kind() != EtcdException.Kind.COMPACTED) {
                throw e;
            }
        }
    }

    // ---- defragment ----

    /** Defragments the voters one at a time. */
    private void defragmentAll() throws OperationAbortedException, InterruptedException {
        enterPhaseAfterCompaction(Phase.DEFRAGMENT, "checking which members to defragment");
        Set<MemberId> visited = new HashSet<>();
        while (true) {
            // Recompute the order for each member, because the leader may change.
            Optional<MemberObservation> next = votersLeaderLast(recheckGates()).stream()
                    .filter(observation -> !visited.contains(observation.id()))
                    .findFirst();
            if (next.isEmpty()) {
                return;
            }
            defragment(next.get());
            visited.add(next.get().id());
        }
    }

    /** Defragments one member, unless it is skipped. */
    private void defragment(MemberObservation observation) throws OperationAbortedException, InterruptedException {
        String label = observation.member().label();
        EtcdConnection member =
                services.connections().get(observation.endpoint().orElseThrow());
        MemberStatus status = observation.status().orElseThrow();
        long sizeBefore = status.dbSize();
        Optional<String> error;
        long sizeAfter;
        Quota quota;
        try {
            awaitCompacted(member);
            boolean sendingSnapshot = !awaitNoSnapshot(member, label, status.fullScanTimeout());
            // Waiting can take minutes, during which another member may have failed.
            ClusterView cluster = recheckGates();
            MemberObservation compactedMember = cluster.observation(observation.id())
                    .orElseThrow(() ->
                            retryableFailure(noticeWithCount(label + " was removed from the cluster."), List.of()));
            GateView diskSpace = checkDiskSpace(compactedMember, cluster);
            quota = quotas(cluster).expected(compactedMember.member());
            if (skipIfNeeded(compactedMember, diskSpace, cluster)) {
                return;
            }
            if (sendingSnapshot) {
                throw retryableFailure(noticeWithCount(label + " is sending a snapshot."), List.of());
            }
            error = DefragmentOperation.defragment(member, label, status, run);
            awaitAllHealthy(label, error);
            sizeAfter = member.status(CALL_TIMEOUT).dbSize();
        } catch (EtcdException e) {
            throw retryableFailure(
                    notClearedNotice("Cannot read the size of the database file of " + label + ": " + e.getMessage()),
                    List.of());
        }
        if (error.isPresent() && sizeAfter >= sizeBefore) {
            throw retryableFailure(noticeWithCount("Cannot defragment " + label + ": " + error.get()), List.of());
        }
        run.reportProgress(label + " is healthy again (" + FileSize.format(sizeBefore) + " before, "
                + FileSize.format(sizeAfter) + " after)");
        defragmentedCount++;
        requireHeadroom(label, quota, sizeBefore, sizeAfter);
    }

    /**
     * Returns whether a member is skipped, and reports and records why. Members that are already defragmented are skipped, so that
     * concurrent operations on two nodes choose the same member next. Members that may lack disk space are skipped too.
     * The operator can then repeat the command on that member's host, whose agent measures the disk directly.
     */
    private boolean skipIfNeeded(MemberObservation member, GateView diskSpace, ClusterView cluster) {
        MemberStatus status = member.status().orElseThrow();
        boolean hasFreePages = 100.0 * status.dbSizeInUse() / status.dbSize() <= MAX_PERCENT_IN_USE;
        boolean fitsQuota = fitsQuota(member, cluster);
        boolean unnecessary = diskSpace.passed()
                ? fitsQuota && !hasFreePages
                : fitsQuota || (!quotas(cluster).smallest().isKnown() && !hasFreePages);
        if (unnecessary) {
            run.reportProgress("skipped: " + member.member().label() + " does not need defragmentation");
        } else if (!diskSpace.passed()) {
            run.reportProgress("skipped: " + diskSpace.evidence());
            diskSpaceFailures.add(diskSpace);
        }
        return unnecessary || !diskSpace.passed();
    }

    private boolean fitsQuota(MemberObservation member, ClusterView cluster) {
        Quota quota = quotas(cluster).expected(member.member());
        return quota.isKnown()
                && !quota.lacksRoomAt(member.status().orElseThrow().dbSize());
    }

    /**
     * Waits until the member has finished compacting in the background, because defragmenting earlier would leave its
     * file too large. etcd may overstate {@code dbSizeInUse} until the next write, so this method waits for the value
     * to stop changing rather than to reach a target.
     */
    private void awaitCompacted(EtcdConnection member) throws EtcdException, InterruptedException {
        AtomicLong previousInUse = new AtomicLong(-1);
        run.poller(COMPACTION_POLL_INTERVAL).await(run.time().after(COMPACT_TIMEOUT), () -> {
            long inUse = member.status(CALL_TIMEOUT).dbSizeInUse();
            return previousInUse.getAndSet(inUse) == inUse;
        });
    }

    /**
     * Waits until the member sends no snapshot, such as for a scheduled backup, and returns whether it does not. A
     * defragmentation would block the member until the snapshot ends.
     */
    private boolean awaitNoSnapshot(EtcdConnection member, String label, Duration timeout) throws InterruptedException {
        if (!isSendingSnapshot(member)) {
            return true;
        }
        run.reportProgress("waiting until " + label + " has sent a snapshot");
        return run.poller(COMPACTION_POLL_INTERVAL).await(run.time().after(timeout), () -> !isSendingSnapshot(member));
    }

    /** Another member may serve its metrics only locally, which must not prevent the repair of an outage. */
    private boolean isSendingSnapshot(EtcdConnection member) {
        return storage.sendingSnapshot().apply(member.endpoint()).orElse(false);
    }

    private void awaitAllHealthy(String label, Optional<String> error)
            throws OperationAbortedException, InterruptedException {
        List<GateView> failedGates = run.poller(POLL_INTERVAL)
                .poll(
                        run.time().after(lifecycle.verifyTimeout()),
                        this::failedHealthGates,
                        List::isEmpty,
                        run.events()::reportWaiting);
        if (!failedGates.isEmpty()) {
            String cause = "The cluster is not healthy " + Durations.format(lifecycle.verifyTimeout())
                    + " after the defragmentation of " + label + ".";
            throw retryableFailure(DefragmentOperation.withRequestError(notClearedNotice(cause), error), failedGates);
        }
    }

    private List<GateView> failedHealthGates() {
        return failedGates(collect()).stream()
                .filter(gate -> gate.is(GateId.CLUSTER_REACHABLE) || gate.is(GateId.ALL_MEMBERS_HEALTHY))
                .toList();
    }

    /** Fails if too little space was freed, so that the remaining members are not made unavailable needlessly. */
    private void requireHeadroom(String label, Quota quota, long sizeBefore, long sizeAfter)
            throws OperationAbortedException {
        // The file that has raised the alarm is about as large as an unknown quota.
        Quota limit = quota.orElse(new Quota(sizeBefore));
        if (limit.lacksRoomAt(sizeAfter)) {
            Notice notice = noticeWithCount(label + " still uses " + FileSize.format(sizeAfter) + " of "
                            + limit.describe() + " after defragmentation.")
                    .withNext(spell(Steps.SHOW_SPACE));
            List<Step> steps = new SpacePlanner(collect().cluster(), localQuota)
                    .makeRoom(
                            localEtcd.etcdctlForAnyVoter(), localEtcd.spelling().supervisor());
            throw OperationAbortedException.incomplete(
                    notice.withNext(localEtcd.spelling().spell(steps)), List.of());
        }
    }

    // ---- disarm ----

    private OperationResult disarm(ClusterView cluster, long sizeBefore) throws OperationAbortedException {
        enterPhaseAfterCompaction(Phase.CLEANUP, "disarming the alarms and testing a write on every member");
        try {
            disarmAll(cluster.alarms());
            for (MemberObservation observation : votersLeaderLast(cluster)) {
                // A member whose file is still too large rejects the write and raises the alarm again.
                EtcdConnection member =
                        services.connections().get(observation.endpoint().orElseThrow());
                member.commit(Transaction.begin().put(services.keys().spaceCheck(), ""), CALL_TIMEOUT);
                member.commit(Transaction.begin().delete(services.keys().spaceCheck()), CALL_TIMEOUT);
            }
        } catch (EtcdException e) {
            throw OperationAbortedException.incomplete(
                    Notice.of("The alarm was disarmed, but not all members accept writes.")
                            .withDetail(e.getMessage())
                            .withNext(NextStep.here("To find the cause", Show.CAUSE)),
                    List.of());
        }
        long sizeAfter = totalSize(cluster);
        Notice notice = Notice.of("The alarm was cleared. All members accept writes again.")
                .withDetail(
                        sizeAfter < sizeBefore
                                ? "The database files shrank from " + FileSize.format(sizeBefore) + " to "
                                        + FileSize.format(sizeAfter) + " in total."
                                : "The database files fit the quota as they are.")
                .withDetail(describeHistory());
        // Otherwise the alarm was an old one, and its cause is gone.
        if (compactedRevision.isPresent() || sizeAfter < sizeBefore) {
            notice = notice.withDetail(
                    "To prevent a recurrence, check --auto-compaction-retention. If the files are still close to the quota, delete keys or raise the quota.");
        }
        return run.finish(
                "all test writes succeeded",
                () -> {},
                OperationResult.of(OperationState.SUCCEEDED, notice)
                        .withSpace(new DbSizeChange(sizeBefore, sizeAfter)));
    }

    /** Disarms the NOSPACE alarms, including any that are missing because the given list was truncated. */
    private void disarmAll(List<Alarm> listedAlarms) throws EtcdException {
        // Bound the loop, because a client may keep raising alarms. In that case, the test writes fail.
        Deadline deadline = run.time().after(lifecycle.verifyTimeout());
        List<Alarm> alarms = listedAlarms;
        while (true) {
            for (Alarm alarm : alarms) {
                services.etcd().call(CALL_TIMEOUT, (member, timeout) -> {
                    member.disarm(alarm, timeout);
                    return alarm;
                });
                run.events().recordHeartbeat();
            }
            if (!Alarm.mayBeIncomplete(alarms) || deadline.isExpired()) {
                return;
            }
            alarms = services.etcd().call(CALL_TIMEOUT, EtcdConnection::alarms).stream()
                    .filter(Alarm::isNoSpace)
                    .toList();
        }
    }
}
