package io.etcdagent.daemon.restart.guard;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.member.LeadershipTransfer;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.daemon.restart.guard.GuardPolicy.Action;
import io.etcdagent.daemon.restart.guard.GuardPolicy.LockStatus;
import io.etcdagent.daemon.restart.guard.GuardPolicy.Ruling;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.GuardResponse.Decision;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether a restart or a reboot by another program may stop etcd. etcd-agent-guard.service holds the systemd
 * job back, and polls the agent until the job is allowed or refused. {@link GuardPolicy} has the rules.
 *
 * <p>A waiting job holds neither the restart lock nor the operation thread, so it does not block what it is waiting for.
 * When its turn has come, a {@link GuardOperation} writes the disruption record. Thread-safe.
 */
public final class Guard {

    private static final Logger log = LoggerFactory.getLogger(Guard.class);

    /** The ID of the health check. */
    public static final String CHECK_ID = "guard";

    /** How often a request tries to take the lock. After that many failures, the cause is not a race between hosts. */
    private static final int MAX_LOCK_ATTEMPTS = 3;

    /**
     * How long to wait for a read from the local member. Much longer than a leadership transfer, but short enough that
     * an exempt job is delayed by less than a second.
     */
    private static final Duration READ_TIMEOUT = Duration.ofMillis(500);

    /** The longest delay within a request. A job with a longer one asks again if it can, and so learns why it waits. */
    private static final Duration MAX_DELAY = Duration.ofSeconds(15);

    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(7);
    private static final Duration LOCK_RETRY_DELAY = Duration.ofMillis(300);
    private static final Duration CLEANUP_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(2);

    /** How long an operation that loses the race for the restart lock stays in the queue. */
    private static final Duration QUEUE_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(75);
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
    private static final Duration REFUSAL_RETENTION = Duration.ofHours(24);

    /**
     * A refused job. It is reported until another job is allowed, etcd restarts, or the retention period expires.
     *
     * @param invocationId the invocation of etcd that kept running
     */
    private record Refusal(Notice notice, Optional<String> invocationId, Deadline expiry) {}

    /** When a disruption record was first seen. Its own timestamp is from another host's clock. */
    private record FirstSeen(long createRevision, long nanos) {}

    private final LocalEtcd localEtcd;
    private final EtcdConnections connections;
    private final HealthMonitor health;
    private final Coordination coordination;
    private final Operations operations;
    private final Time time;

    private volatile @Nullable Refusal lastRefusal;

    /** When each member was first seen down, in monotonic nanoseconds. */
    private volatile Map<MemberId, Long> downSince = Map.of();

    private volatile FirstSeen recordSeen = new FirstSeen(0, 0);

    public Guard(OperationServices services, HealthMonitor health, Operations operations, Time time) {
        this.localEtcd = services.localEtcd();
        this.connections = services.connections();
        this.health = health;
        this.coordination = services.coordination();
        this.operations = operations;
        this.time = time;
    }

    /** Notes what is new in a health check, and returns the view unchanged. Called only on the monitor's thread. */
    public void track(ClusterView cluster, CachedDisruption.State record) {
        long checkStart = time.nanos() - health.timeSinceProgress().toNanos();
        Map<MemberId, Long> down = new HashMap<>();
        cluster.observations().stream()
                .map(MemberObservation::member)
                .filter(member -> GuardPolicy.isDown(cluster, member))
                .map(Member::id)
                .forEach(id -> down.put(id, downSince.getOrDefault(id, checkStart)));
        downSince = down;
        if (record instanceof CachedDisruption.State.Present present
                && present.stored().token() != recordSeen.createRevision()) {
            recordSeen = new FirstSeen(present.stored().token(), time.nanos());
        }
    }

    /**
     * Makes one attempt to let the job proceed. Blocks for a few seconds, or for the delay of a staggered job.
     *
     * @param requestedBy the authenticated caller
     */
    public GuardResponse decide(GuardRequest request, String requestedBy) {
        Job job = request.job();
        try {
            // A fresh observation of a broken cluster is slow, so one failed read confirms the last health check.
            Optional<Ruling> exemption = newPolicy(time.nanos(), health.latest().cluster())
                    .findExemption()
                    .filter(ruling -> health.hasChecked() && ruling.delay().isZero());
            return respond(
                    job,
                    exemption.isPresent() && !awaitLocalResponse()
                            ? exemption.get()
                            : awaitRuling(request, requestedBy));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return respond(job, new Ruling(Action.WAIT, "The agent is shutting down."));
        }
    }

    /** Observes the cluster until a ruling is confirmed, or this member has the disruption record. */
    private Ruling awaitRuling(GuardRequest request, String requestedBy) throws InterruptedException {
        PreflightReport preflight = request.job() == Job.RESTART ? localEtcd.runPreflight() : PreflightReport.PASSED;
        int attempts = 0;
        String lockFailure = null;
        Action previous = null;
        Optional<LeadershipTransfer> transfer = Optional.empty();
        Deadline deadline = time.after(REQUEST_TIMEOUT);
        while (!deadline.isExpired()) {
            Ruling ruling = evaluate(request, preflight, attempts < MAX_LOCK_ATTEMPTS ? null : lockFailure);
            if (ruling.action() == Action.LOCK) {
                attempts++;
                lockFailure = acquireRecord(request.job(), requestedBy).orElse(null);
                if (lockFailure == null && othersKeepQuorum(recentView())) {
                    // Only a new leader puts the links between the others to use, so they are checked again.
                    transfer = transferLeadership();
                    if (transfer.isEmpty()
                            || transfer.get().keptAllServing(connections)
                            || othersKeepQuorum(health.refreshOrUnknown().cluster())) {
                        return ruling;
                    }
                }
            } else if (ruling.delay().isZero() || ruling.action() == previous) {
                if (ruling.action() == Action.CANCEL) {
                    transfer.ifPresent(made -> made.revert(connections, time));
                }
                return ruling;
            } else if (ruling.delay().compareTo(MAX_DELAY) > 0 && !request.lastAttempt()) {
                return new Ruling(Action.WAIT, ruling.reason() + " This member's turn has not come yet.");
            }
            previous = ruling.action();
            time.signal().await(previous == Action.LOCK ? LOCK_RETRY_DELAY : ruling.delay());
        }
        return new Ruling(Action.WAIT, "The state of the cluster keeps changing.");
    }

    /**
     * Returns the latest view of the cluster, refreshed if it is stale. That happens if a member fails after the
     * operation's last check, because its timeouts delay the result.
     */
    private ClusterView recentView() {
        return (health.age(health.latest()).compareTo(MAX_CHECK_AGE) > 0 ? health.refreshOrUnknown() : health.latest())
                .cluster();
    }

    private boolean othersKeepQuorum(ClusterView cluster) {
        return cluster.members().isPresent()
                && newPolicy(time.nanos(), cluster)
                        .findQuorumLoss(Optional.empty())
                        .isEmpty();
    }

    private Ruling evaluate(GuardRequest request, PreflightReport preflight, @Nullable String lockFailure)
            throws InterruptedException {
        GuardPolicy policy;
        try {
            policy = newPolicy(time.nanos(), health.refresh(OPERATION_TIMEOUT).cluster());
        } catch (HealthMonitor.HealthCheckException e) {
            return new Ruling(Action.WAIT, String.valueOf(e.getMessage()));
        }
        List<PreflightFinding> blockers = preflight.blockers(Procedure.GUARD);
        return policy.findExemption()
                .orElseGet(() -> blockers.isEmpty()
                        ? policy.decide(request, readLock(policy, lockFailure), time.now())
                        : new Ruling(Action.CANCEL, "preflight: " + preflight.summary(blockers)));
    }

    /** Creates the policy for an observation. Downtimes end at its start, so a slow one does not pass for an outage. */
    private GuardPolicy newPolicy(long startNanos, ClusterView cluster) {
        Map<MemberId, Duration> downtimes = new HashMap<>();
        downSince.forEach((id, since) -> downtimes.put(id, Duration.ofNanos(startNanos - since)));
        return new GuardPolicy(cluster, localEtcd.node().map(LocalNode::member).orElse(MemberId.NONE), downtimes);
    }

    private LockStatus readLock(GuardPolicy policy, @Nullable String failure) {
        if (policy.cluster().servingVoters().isEmpty()) {
            return LockStatus.unavailable("No member serves this agent. "
                    + policy.describeDown(policy.cluster().find(policy.local()).orElseThrow()));
        }
        RestartLock lock = coordination.lock();
        try {
            // Read the lock first, because its holder writes the record before it releases the lock.
            Optional<KeyValue> holder = lock.queue().holder();
            Optional<StoredDisruption> record = coordination.record().read();
            FirstSeen seen = recordSeen;
            return new LockStatus(
                    record.map(StoredDisruption::disruption).orElse(null),
                    record.filter(stored -> stored.token() == seen.createRevision())
                            .map(stored -> Duration.ofNanos(time.nanos() - seen.nanos()))
                            .orElse(Duration.ZERO),
                    holder.flatMap(lock::claimant).orElse(null),
                    holder.filter(key -> record.isEmpty())
                            .map(key -> "The restart lock is held by " + lock.describe(key) + ".")
                            .orElse(failure));
        } catch (CoordinationException e) {
            return LockStatus.unavailable(e.getMessage() + ".");
        }
    }

    /** Returns whether the local member serves or rejects a linearizable read within {@link #READ_TIMEOUT}. */
    private boolean awaitLocalResponse() throws InterruptedException {
        Deadline deadline = time.after(READ_TIMEOUT);
        return Poller.of(time, POLL_INTERVAL).await(deadline, () -> {
            try {
                localEtcd.connection().linearizableRead(deadline.remainingAtMost(READ_TIMEOUT));
                return true;
            } catch (EtcdException e) {
                return e.tlsFailure().isPresent();
            }
        });
    }

    /** Runs the operation that writes the disruption record, and returns the cause if it fails. */
    private Optional<String> acquireRecord(Job job, String requestedBy) throws InterruptedException {
        boolean inMaintenance = operations.pendingWork().intent().keepsStopped();
        OperationKind kind = job == Job.REBOOT && !inMaintenance ? OperationKind.REBOOT_LOCK : OperationKind.GUARD;
        // An alarm would otherwise keep the record in place after the start.
        OperationRequest request = OperationRequest.of(kind)
                .withReason(describe(job) + " via systemd")
                .withOverrides(List.of(GateId.NO_ALARM.wireName()));
        try {
            OperationView result = runOperation(request, requestedBy);
            if (result.state() == OperationState.REFUSED) {
                return Optional.of(Gate.summary(result.gates()));
            }
            return result.state() == OperationState.SUCCEEDED
                    ? Optional.empty()
                    : Optional.of(
                            describeCause(Objects.requireNonNullElse(result.notice(), Notice.of(result.message()))));
        } catch (RequestRefusedException e) {
            return Optional.of(describeCause(e.notice()));
        }
    }

    /** Waits for the operation to finish and returns it. If the wait times out, the operation may still be running. */
    private OperationView runOperation(OperationRequest request, String requestedBy)
            throws RequestRefusedException, InterruptedException {
        String id = operations
                .submit(request, requestedBy, Duration.ZERO, Optional.empty())
                .id();
        OperationEvents events = operations.events(id);
        Poller poller = Poller.of(time, POLL_INTERVAL);
        if (!poller.await(
                time.after(QUEUE_TIMEOUT),
                () -> !events.isRunning() || events.view().phase() != Phase.QUEUE)) {
            operations.cancel(id);
        }
        poller.await(time.after(OPERATION_TIMEOUT), () -> !events.isRunning());
        if (events.view().state() == OperationState.FAILED) {
            // Operations are rejected until this one is cleaned up, so one failure would use up all attempts.
            poller.await(time.after(CLEANUP_TIMEOUT), () -> !(operations.pendingWork() instanceof PendingWork.Cleanup));
        }
        return events.view();
    }

    /** Returns the cause without the next steps, which apply to the operation and not to the job. */
    private static String describeCause(Notice notice) {
        return notice.details().isEmpty() ? notice.summary() : String.join(" ", notice.details());
    }

    private GuardResponse respond(Job job, Ruling ruling) {
        return switch (ruling.action()) {
            case WAIT -> new GuardResponse(Decision.WAIT, describeBlockedJob(job, "is waiting.", ruling.reason()));
            case CANCEL -> refuse(job, ruling.reason());
            case PASS -> allow(job, " without the restart lock.", ruling.reason());
            case STAGGER -> allow(job, " without the restart lock, in this member's time slot.", ruling.reason());
            case LOCK -> allow(job, ".", "The other members wait until this one is healthy again.");
        };
    }

    /**
     * Returns the transfer, or empty if this member does not lead. A failure does not hold the job back, because etcd
     * also transfers the leadership when it stops.
     */
    private Optional<LeadershipTransfer> transferLeadership() {
        ClusterView cluster = health.latest().cluster();
        Optional<LeadershipTransfer> transfer = cluster.localId()
                .filter(id -> cluster.observation(id)
                        .filter(MemberObservation::isLeader)
                        .isPresent())
                .flatMap(id -> LeadershipTransfer.plan(cluster, id));
        try {
            if (transfer.isPresent()) {
                localEtcd.connection().moveLeader(transfer.get().target().id(), TRANSFER_TIMEOUT);
            }
        } catch (EtcdException e) {
            log.warn("Cannot transfer leadership: {}", e.getMessage());
        }
        return transfer;
    }

    private GuardResponse allow(Job job, String manner, String reason) {
        lastRefusal = null;
        return new GuardResponse(
                Decision.PROCEED,
                Notice.of("The " + describe(job) + " proceeds" + manner).withDetail(reason));
    }

    private GuardResponse refuse(Job job, String reason) {
        Notice notice = describeBlockedJob(job, "was canceled at " + OperationRun.nowInSeconds(time) + ".", reason);
        log.warn("{}", notice.text());
        lastRefusal = new Refusal(notice, latestInvocationId(), time.after(REFUSAL_RETENTION));
        return new GuardResponse(Decision.REFUSE, notice);
    }

    private Notice describeBlockedJob(Job job, String outcome, String reason) {
        Control bypass = job == Job.RESTART ? Control.RESTART_BYPASSING_GUARD : Control.STOP_BYPASSING_GUARD;
        return Notice.of("The " + describe(job) + " " + outcome)
                .withDetail(reason)
                .withNext(NextStep.here("To see how to resolve this", Show.CAUSE))
                .withNext(localEtcd
                        .spelling()
                        .here("To bypass the guard and risk an outage", bypass)
                        .optional());
    }

    private String describe(Job job) {
        return job == Job.REBOOT
                ? "host reboot"
                : job.wireName() + " job for " + localEtcd.unit().name();
    }

    private Optional<String> latestInvocationId() {
        return health.latest().unit().flatMap(UnitState::invocationId);
    }

    /** Returns the {@code guard} health check, which warns if a job was refused and etcd has not restarted since. */
    public CheckView check() {
        Refusal refusal = lastRefusal;
        if (refusal != null
                && !refusal.expiry().isExpired()
                && refusal.invocationId().equals(latestInvocationId())) {
            Notice notice = refusal.notice();
            return check(
                    CheckState.WARNING,
                    notice.summary() + " " + describeCause(notice),
                    NextStep.here("Repeat the restart once the cause is gone. To check", Show.RESTART_DRY_RUN));
        }
        if (localEtcd.spelling().supervisor() == Supervisor.KUBELET) {
            return check(CheckState.OK, "There is no guard for a static pod.");
        }
        return localEtcd.unit().isGuarded()
                ? check(CheckState.OK, "The guard is enabled.")
                : check(
                        CheckState.UNKNOWN,
                        "The guard is not enabled, so other programs' restarts are not checked.",
                        NextStep.here("To enable it", new Shell("systemctl enable --now etcd-agent-guard")));
    }

    private static CheckView check(CheckState state, String message, NextStep... remedy) {
        return new CheckView(
                CHECK_ID,
                state,
                message,
                null,
                null,
                "count",
                "Without the guard, restarts by other programs and reboots stop etcd without the restart lock.",
                List.of(remedy));
    }
}
