package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthMonitor;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Poller;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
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
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether a systemd job that is about to stop etcd may proceed. etcd-agent-guard.service blocks the job and
 * polls the agent until the job is allowed or refused.
 *
 * <p>A waiting job holds neither the restart lock nor the operation thread, so it does not block the repair that it is
 * waiting for. Once the gates pass, an {@link ExternalStopOperation} writes the disruption record. Thread-safe.
 */
public final class Guard {

    private static final Logger log = LoggerFactory.getLogger(Guard.class);

    /** The ID of the health check. */
    public static final String CHECK_ID = "guard";

    /** A smaller cluster loses its quorum when any voter stops. */
    private static final int MIN_VOTERS = 3;

    /**
     * The timeout is much longer than a leadership transfer, but short enough that an exempt job is delayed by less
     * than a second.
     */
    private static final Duration READ_TIMEOUT = Duration.ofMillis(500);

    /** Must exceed the duration of an election, or all waiting jobs would become exempt during the election. */
    private static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(10);

    /** An operation that loses the race for the restart lock leaves the queue after this time. */
    private static final Duration QUEUE_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
    private static final Duration REFUSAL_RETENTION = Duration.ofHours(24);

    /**
     * A refused job. It is reported until another job is allowed, etcd restarts, or the retention period expires.
     *
     * @param invocationId the invocation of etcd that kept running
     */
    private record Refusal(Notice notice, Optional<String> invocationId, Deadline expiry) {}

    private final LocalEtcd localEtcd;
    private final HealthMonitor health;
    private final GateCheck gates;
    private final Operations operations;
    private final Time time;

    private volatile @Nullable Refusal lastRefusal;

    /** The deadline until which the local member is assumed to be serving, based on a recent request. */
    private volatile Deadline servingUntil;

    public Guard(LocalEtcd localEtcd, HealthMonitor health, GateCheck gates, Operations operations, Time time) {
        this.localEtcd = localEtcd;
        this.health = health;
        this.gates = gates;
        this.operations = operations;
        this.time = time;
        this.servingUntil = time.after(Duration.ZERO);
    }

    /**
     * Makes one attempt to let the job proceed. Blocks while it observes the cluster and runs the operation.
     *
     * @param requestedBy the authenticated caller
     */
    public GuardResponse decide(GuardRequest request, String requestedBy) {
        try {
            Optional<String> exemption = findExemption();
            if (exemption.isPresent()) {
                return new GuardResponse(
                        Decision.PROCEED,
                        Notice.of("The " + describe(request.job()) + " proceeds without the restart lock.")
                                .withDetail(exemption.get()));
            }
            return attempt(request, requestedBy);
        } catch (RequestRefusedException e) {
            return waitOrRefuse(request, describeCause(e.notice()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return waitOrRefuse(request, "The agent is shutting down.");
        }
    }

    /**
     * Returns why the job is exempt from the lock, or empty if it is not exempt. Uses the cached health check result,
     * because a fresh check can be slow.
     */
    private Optional<String> findExemption() throws InterruptedException {
        if (localEtcd.unit().isStopRequested() || isHookRunning()) {
            return Optional.of("The job belongs to an agent operation.");
        }
        if (!health.hasChecked()) {
            return Optional.empty();
        }
        ClusterView cluster = health.latest().cluster();
        if (cluster.clusterMismatch().isPresent() || cluster.isSplit()) {
            return Optional.of("The members do not all belong to the same cluster.");
        }
        if (cluster.members().filter(list -> list.voters().size() < MIN_VOTERS).isPresent()) {
            return Optional.of("The cluster has fewer than three voters.");
        }
        // Use both sources, because the health check may be stale and a read fails during an election.
        if (cluster.localMember().filter(cluster::isServing).isPresent() || awaitLocalRead()) {
            servingUntil = time.after(ELECTION_TIMEOUT);
        } else if (servingUntil.isExpired()) {
            return Optional.of("The local member is not serving, or the cluster has no quorum.");
        }
        return Optional.empty();
    }

    /** Returns whether a hook is running. A hook may start or restart etcd, for example during a package upgrade. */
    private boolean isHookRunning() {
        return operations
                .current()
                .filter(operation -> operation.kind() == OperationKind.RESTART && operation.phase() == Phase.HOOK)
                .isPresent();
    }

    /** Returns whether the local member serves a linearizable read within {@link #READ_TIMEOUT}. */
    private boolean awaitLocalRead() throws InterruptedException {
        Deadline deadline = time.after(READ_TIMEOUT);
        return Poller.of(time, POLL_INTERVAL).await(deadline, () -> {
            try {
                localEtcd.connection().linearizableRead(deadline.remainingAtMost(READ_TIMEOUT));
                return true;
            } catch (EtcdException ignored) {
                return false;
            }
        });
    }

    private GuardResponse attempt(GuardRequest request, String requestedBy)
            throws RequestRefusedException, InterruptedException {
        Job job = request.job();
        boolean inMaintenance = operations.pendingWork() instanceof PendingWork.Maintenance;
        OperationKind kind = job == Job.REBOOT && !inMaintenance ? OperationKind.REBOOT_LOCK : OperationKind.GUARD;
        OperationRequest operation = OperationRequest.of(kind).withReason(describe(job) + " via systemd");
        operations.checkAdmissible(operation);

        List<GateView> results =
                gates.dryRun(job == Job.RESTART ? OperationRequest.of(OperationKind.RESTART) : operation);
        List<GateView> failedGates =
                Gate.failed(inMaintenance ? ExternalStopOperation.withoutLockGates(results) : results);
        List<GateView> preflight =
                failedGates.stream().filter(gate -> gate.is(GateId.PREFLIGHT)).toList();
        if (job == Job.RESTART && !preflight.isEmpty()) {
            return refuse(job, Gate.summary(preflight));
        }
        if (!failedGates.isEmpty()) {
            return waitOrRefuse(request, Gate.summary(failedGates));
        }

        OperationView result = runOperation(operation, requestedBy);
        Notice notice = Objects.requireNonNullElse(result.notice(), Notice.of(result.message()));
        if (result.state() == OperationState.SUCCEEDED) {
            lastRefusal = null;
            return new GuardResponse(Decision.PROCEED, notice);
        }
        return waitOrRefuse(request, result.gates().isEmpty() ? describeCause(notice) : Gate.summary(result.gates()));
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
        return events.view();
    }

    /** Returns the cause without the next steps, which apply to the operation and not to the job. */
    private static String describeCause(Notice notice) {
        return notice.details().isEmpty() ? notice.summary() : String.join(" ", notice.details());
    }

    private GuardResponse waitOrRefuse(GuardRequest request, String reason) {
        return request.lastAttempt()
                ? refuse(request.job(), reason)
                : new GuardResponse(Decision.WAIT, describeBlockedJob(request.job(), "is waiting.", reason));
    }

    private GuardResponse refuse(Job job, String reason) {
        Notice notice = describeBlockedJob(job, "was canceled at " + OperationRun.nowInSeconds(time) + ".", reason);
        log.warn("{}", notice.text());
        lastRefusal = new Refusal(notice, latestInvocationId(), time.after(REFUSAL_RETENTION));
        return new GuardResponse(Decision.REFUSE, notice);
    }

    private Notice describeBlockedJob(Job job, String outcome, String reason) {
        String bypass = localEtcd.unit().manualCommands().bypassingGuard(job == Job.RESTART ? "restart" : "stop");
        return Notice.of("The " + describe(job) + " " + outcome)
                .withDetail(reason)
                .withNext("To see how to resolve this", "etcd-agentctl gates")
                .withNext(new NextStep("To bypass the guard and risk an outage", bypass).optional());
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
                    "Fix the cause, then repeat the command. For details: etcd-agentctl gates");
        }
        return localEtcd.unit().isGuarded()
                ? check(CheckState.OK, "The guard is enabled.", null)
                : check(
                        CheckState.OK,
                        "The guard is not enabled.",
                        "To enable it: systemctl enable --now etcd-agent-guard");
    }

    private static CheckView check(CheckState state, String message, @Nullable String remedy) {
        return new CheckView(
                CHECK_ID,
                state,
                message,
                null,
                null,
                "count",
                "Without the guard, systemctl, package upgrades and reboots stop etcd without the restart lock.",
                remedy);
    }
}
