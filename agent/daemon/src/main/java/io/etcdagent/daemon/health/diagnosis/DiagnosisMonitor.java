package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.steps.Advisor;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Diagnoses the local member on its own thread, because a diagnosis reads etcd's disk, which may hang. It does so on
 * request, and by itself while the member is unhealthy. Without a quorum, which would carry the cause to the other
 * hosts, it diagnoses only an etcd that does not run, and only for the history.
 */
public final class DiagnosisMonitor implements Advisor, AutoCloseable {

    /** The shortest delay before an automatic diagnosis. A restart by another program ends sooner. */
    private static final Duration MIN_DELAY = Duration.ofSeconds(3);

    /** How long a running etcd may take to serve. It also lets a hung disk be found before a diagnosis reads it. */
    private static final Duration START_TIME = Duration.ofSeconds(20);

    /** The limit up to which the delay doubles while nothing changes. A diagnosis starts several processes. */
    private static final Duration MAX_DELAY = Duration.ofMinutes(2);

    /** How long the loop sleeps with nothing to diagnose. A health check or a request wakes it. */
    private static final Duration IDLE_INTERVAL = Duration.ofMinutes(5);

    /** A health check, with what a diagnosis and its plan depend on as far as that check shows it. */
    private record Check(HealthCheck health, Intent intent, List<Object> circumstances) {

        private HealthObservation observation() {
            return health.observation();
        }

        private boolean needsDiagnosis() {
            ClusterView view = health.cluster();
            return view.localMember().filter(view::isHealthy).isEmpty()
                    && (view.quorum() == Quorum.SERVING || (view.localMember().isPresent() && !isRunning()))
                    && (intent == Intent.NONE || intent == Intent.KEEP_RUNNING || wasStartedInMaintenance())
                    && !(isRunning() && health.findings().localFault().isPresent());
        }

        /** While etcd stays stopped, its disk is left alone, because the operator may be working on it. */
        private boolean wasStartedInMaintenance() {
            return intent.keepsStopped()
                    && observation().unitMatches(unit -> unit.activeState() != UnitState.ActiveState.INACTIVE);
        }

        private boolean isRunning() {
            return observation()
                    .unitMatches(unit -> !unit.isDown() && !observation().isInRestartLoop());
        }
    }

    /** The result of a diagnosis, which holds as long as the circumstances stay the same. */
    private record Result(Recommendation recommendation, List<Object> circumstances) {}

    /** The callers that wait for the next diagnosis, which is based on the latest of their health checks. */
    private static final class Request {
        private final List<Time.Signal> waiters = new ArrayList<>();
        private Check check;
        private volatile @Nullable Recommendation recommendation;

        private Request(Check check) {
            this.check = check;
        }
    }

    private final HostAssessor assessor;
    private final ClusterAccess cluster;
    private final Time time;
    private final Loop loop;

    private volatile @Nullable Check latestCheck;
    private volatile @Nullable Result latestResult;

    /** The result of a request that nobody was waiting for any more. */
    private volatile @Nullable Result lateResult;

    /** The request that the loop has yet to take. Guarded by this, as are its check and its waiters until then. */
    private @Nullable Request pendingRequest;

    // Confined to the loop thread.
    private List<Object> scheduledFor = List.of();
    private Deadline nextDiagnosis;
    private Duration delay = MIN_DELAY;

    public DiagnosisMonitor(HostAssessor assessor, ClusterAccess cluster, Time time) {
        this.assessor = assessor;
        this.cluster = cluster;
        this.time = time;
        this.loop = new Loop("diagnosis", this::poll, time);
        this.nextDiagnosis = time.after(Duration.ZERO);
    }

    public void start() {
        loop.start();
    }

    /** Schedules a diagnosis if one is needed. Must be called with the result of each health check. Does not block. */
    public void onHealthCheck(HealthCheck health, Intent intent) {
        Check previous = latestCheck;
        Check check = toCheck(health, intent);
        latestCheck = check;
        if (check.needsDiagnosis() || (previous != null && previous.needsDiagnosis())) {
            loop.wake();
        }
    }

    /**
     * Returns the last diagnosis of the unhealthy local member, if it still holds for a health check. Does not block.
     * Without a quorum it is empty, because a plan may then give up data, and so needs a fresh diagnosis.
     */
    public Optional<Recommendation> findCurrent(HealthCheck health, Intent intent) {
        return findLatest(health, intent).filter(found -> health.cluster().quorum() == Quorum.SERVING);
    }

    /** Like {@link #findCurrent}, but with or without a quorum. Its plan must not be shown. */
    public Optional<Recommendation> findLatest(HealthCheck health, Intent intent) {
        Result result = latestResult;
        if (result == null) {
            return Optional.empty();
        }
        Check check = toCheck(health, intent);
        return check.needsDiagnosis() && check.circumstances().equals(result.circumstances())
                ? Optional.of(result.recommendation())
                : Optional.empty();
    }

    /** Plans with the last diagnosis if it still holds, and otherwise without etcd's data and log. Does not block. */
    public Recommendation recommend(HealthCheck health, Intent intent, Optional<String> endedOperation) {
        return findCurrent(health, intent)
                .map(diagnosed -> diagnosed.forCheck(health))
                .orElseGet(() -> assessor.recommendUnexamined(health, intent, endedOperation));
    }

    /**
     * Waits for a diagnosis that starts after this call. Concurrent callers share it.
     *
     * @return on timeout, an earlier diagnosis that came too late if it still holds, or else empty. Otherwise the recommendation is for this health check or a later one
     */
    public Optional<Recommendation> diagnose(HealthCheck health, Intent intent, Duration timeout)
            throws InterruptedException {
        Check check = toCheck(health, intent);
        Time.Signal done = time.signal();
        Request request;
        synchronized (this) {
            request = pendingRequest == null ? new Request(check) : pendingRequest;
            request.check = check;
            request.waiters.add(done);
            pendingRequest = request;
        }
        try {
            loop.wake();
            done.await(timeout);
            return Optional.ofNullable(request.recommendation)
                    .or(() -> Optional.ofNullable(lateResult)
                            .filter(late -> late.circumstances().equals(check.circumstances()))
                            .map(late -> late.recommendation().forCheck(health)));
        } finally {
            synchronized (this) {
                request.waiters.remove(done);
            }
        }
    }

    @Override
    public List<NextStep> nextSteps(Intent intent, Optional<String> endedOperation) {
        return recommend(cluster.health().latestCheck(), intent, endedOperation).nextSteps();
    }

    private Check toCheck(HealthCheck health, Intent intent) {
        HealthObservation observation = health.observation();
        ClusterView view = health.cluster();
        return new Check(
                health,
                intent,
                List.of(
                        intent,
                        observation.unit().map(unit -> summarize(unit, observation, intent)),
                        view.observations().stream()
                                .map(member -> view.isHealthy(member.member()))
                                .toList(),
                        view.members(),
                        view.localId(),
                        view.alarms(),
                        view.otherClusters(),
                        view.absences().keySet(),
                        cluster.sharedState().disruption().state().getClass(),
                        health.findings().localFault().map(Finding::symptom),
                        health.findings()
                                .localChange()
                                .map(change -> List.of(change.clues().items(), change.detail(), change.action()))));
    }

    /**
     * Returns the parts of the unit's state that a diagnosis depends on. All states of a restart loop count as one, and
     * so do the failed starts that the agent repeats itself.
     */
    private static List<Object> summarize(UnitState unit, HealthObservation observation, Intent intent) {
        return observation.isInRestartLoop() || (intent == Intent.KEEP_RUNNING && unit.isDown())
                ? List.of()
                : List.of(unit.activeState(), unit.subState(), unit.result(), unit.invocationId());
    }

    private Duration poll() {
        answerRequest();
        Check check = latestCheck;
        if (check == null || !check.needsDiagnosis()) {
            scheduledFor = List.of();
            latestResult = null;
            return IDLE_INTERVAL;
        }
        if (!check.circumstances().equals(scheduledFor)) {
            scheduledFor = check.circumstances();
            boolean starting = check.isRunning()
                    && check.observation().cluster().rolledBackMembers().isEmpty();
            delay = starting ? START_TIME : MIN_DELAY;
            nextDiagnosis = time.after(delay);
        }
        if (nextDiagnosis.isExpired()) {
            // The member may have come back since that check.
            Check fresh = toCheck(cluster.health().checkOrUnknown(), check.intent());
            if (fresh.circumstances().equals(scheduledFor)) {
                run(fresh);
            }
            delay = Collections.min(List.of(delay.multipliedBy(2), MAX_DELAY));
            nextDiagnosis = time.after(delay);
        }
        return nextDiagnosis.remaining();
    }

    private void answerRequest() {
        Request request;
        synchronized (this) {
            request = pendingRequest;
            pendingRequest = null;
        }
        if (request != null) {
            try {
                request.recommendation = run(request.check);
            } finally {
                List<Time.Signal> waiters;
                synchronized (this) {
                    waiters = List.copyOf(request.waiters);
                }
                Recommendation result = request.recommendation;
                lateResult =
                        waiters.isEmpty() && result != null ? new Result(result, request.check.circumstances()) : null;
                waiters.forEach(Time.Signal::raise);
            }
        }
    }

    private Recommendation run(Check check) {
        Recommendation recommendation = assessor.examine(check.health(), check.intent());
        // A member that is still starting has no cause to publish.
        if (check.circumstances().equals(scheduledFor)
                && (nextDiagnosis.isExpired() || !check.isRunning() || latestResult != null)) {
            latestResult = new Result(recommendation, check.circumstances());
            // The result reaches the findings, and so the other hosts, with the next health check.
            cluster.health().requestFullCheck();
        }
        return recommendation;
    }

    @Override
    public void close() {
        loop.close();
    }
}
