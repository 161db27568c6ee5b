package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor.HealthCheckException;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.health.HealthReports;
import io.etcdagent.daemon.health.diagnosis.DiagnosisMonitor;
import io.etcdagent.daemon.health.diagnosis.Recommendation;
import io.etcdagent.daemon.health.report.Concern;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.space.SpacePlanner;
import io.etcdagent.daemon.undelete.UndeleteHistory;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves the health endpoints. A response reads the result of one health check, once. */
final class HealthApi implements AgentApi.Health, DataReader.SpaceAdvisor {

    private static final Logger log = LoggerFactory.getLogger(HealthApi.class);
    static final NextStep CHECK_HEALTH = NextStep.here("To check the cluster", Show.CAUSE);

    /** How long to wait for a fresh check: longer than one with unreachable members, but below the client's timeout. */
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(8);

    /** How long to wait for the preflight check. On timeout, the report contains the previous result. */
    private static final Duration PREFLIGHT_TIMEOUT = Duration.ofSeconds(1);

    /** How long to wait for another attempt to read the rollout, or for the registration. */
    private static final Duration ETCD_TIMEOUT = Duration.ofMillis(500);

    /** Limits the number of requests waiting for a refresh, so that the others get the latest report at once. */
    private final Semaphore refreshPermits = new Semaphore(2);

    /** Limits the number of requests waiting for a diagnosis, for the same reason. */
    private final Semaphore diagnosisPermits = new Semaphore(2);

    /** How long a fresh report waits for the diagnosis, which reads etcd's log and may read its whole WAL. */
    private static final Duration DIAGNOSIS_TIMEOUT = Duration.ofSeconds(8);

    /** How long a request for the diagnosis itself waits. With the health check, it is below the client's timeout. */
    private static final Duration FULL_DIAGNOSIS_TIMEOUT = Duration.ofSeconds(48);

    private static final String STILL_READING =
            "The agent is still reading etcd's data and log. Ask again in a moment.";

    private final HealthMonitor monitor;
    private final HealthReports reports;
    private final PreflightMonitor preflight;
    private final DiagnosisMonitor diagnoses;

    private final Operations operations;
    private final AgentRegistry registry;
    private final OperationServices services;
    private final UndeleteHistory undeletes;
    private final Time time;

    HealthApi(
            HealthReports reports,
            AgentRegistry registry,
            OperationServices services,
            UndeleteHistory undeletes,
            Time time) {
        this.undeletes = undeletes;
        this.monitor = reports.cluster().health();
        this.reports = reports;
        this.preflight = reports.localChecks().preflight();
        this.diagnoses = reports.diagnoses();
        this.operations = reports.operations();
        this.registry = registry;
        this.services = services;
        this.time = time;
    }

    @Override
    public HealthReport health() {
        return reports.of(monitor.latestCheck());
    }

    @Override
    public HealthReport freshHealth() {
        try {
            boolean warned = reports.warnings().published() != null;
            HealthCheck check = checkAgain();
            boolean needed = needsDiagnosis(check);
            Optional<Recommendation> fresh = needed ? diagnose(check) : Optional.empty();
            HealthReport report = report(
                    fresh.map(Recommendation::check).orElse(check),
                    fresh.or(() -> reports.findCurrentDiagnosis(check)),
                    warned);
            return needed && fresh.isEmpty() ? withoutDiagnosis(report) : report;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return health();
        }
    }

    /**
     * Builds the report for a request.
     *
     * @param warned whether this agent had published warnings. Those that no longer hold are withdrawn before it answers
     */
    private HealthReport report(HealthCheck check, Optional<Recommendation> diagnosed, boolean warned) {
        return reports.of(check, diagnosed, concerns -> {
            if (warned && check.cluster().quorum() == Quorum.SERVING) {
                reports.warnings().update(check.cluster(), concerns);
                flushRegistration();
            }
        });
    }

    private void flushRegistration() {
        try {
            registry.flush(ETCD_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Checks the cluster and this host. */
    private HealthCheck checkAgain() throws InterruptedException {
        Deadline deadline = time.after(PREFLIGHT_TIMEOUT);
        Time.Signal preflightDone = time.signal();
        preflight.refresh(preflightDone);
        reports.localChecks().node().refresh(deadline.remaining());
        refresh();
        preflightDone.await(deadline.remaining());
        HealthCheck check = monitor.latestCheck();
        if (check.cluster().quorum() == Quorum.SERVING) {
            reports.rollouts().retryFailedPoll(time.after(ETCD_TIMEOUT));
        }
        return check;
    }

    private static HealthReport withoutDiagnosis(HealthReport report) {
        Reason pending = Concern.of(DiagnosisId.PENDING_WORK, Rank.Harm.NONE, STILL_READING)
                .local()
                .reason();
        return report.withReasons(
                Stream.concat(report.reasons().stream(), Stream.of(pending)).toList());
    }

    /** Returns whether to diagnose the member. A running operation knows why it is down, and reads the data itself. */
    private boolean needsDiagnosis(HealthCheck check) {
        boolean unwell = reports.verdicts().isHostUnwell(check)
                || !preflight.latestReport().predictedFailures().isEmpty();
        return unwell
                && !reports.verdicts().isStale(check.cluster(), monitor.age(check.observation()))
                && operations.current().isEmpty();
    }

    private Optional<Recommendation> diagnose(HealthCheck check) throws InterruptedException {
        if (!diagnosisPermits.tryAcquire()) {
            return Optional.empty();
        }
        try {
            return diagnoses.diagnose(check, operations.intent(), DIAGNOSIS_TIMEOUT);
        } finally {
            diagnosisPermits.release();
        }
    }

    /**
     * Waits for a new health check, which concurrent requests share. On timeout, the caller falls back to the latest
     * report, which includes its age.
     */
    private void refresh() {
        if (refreshPermits.tryAcquire()) {
            try {
                monitor.refreshForDisplay(REFRESH_TIMEOUT);
            } catch (HealthCheckException e) {
                log.debug("Health refresh failed: {}", e.getMessage());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } finally {
                refreshPermits.release();
            }
        }
    }

    @Override
    public MembersView members() {
        // Refresh first, so that a member that has just recovered is not reported as down.
        refresh();
        HealthCheck check = monitor.latestCheck();
        MembersView view = reports.verdicts().members(check, monitor.age(check.observation()));
        // Without a quorum, reading the registry would only delay the response.
        if (view.members().stream().noneMatch(member -> member.verdict() == MemberVerdict.HEALTHY)) {
            return view;
        }
        try {
            return new MembersView(view.clusterId(), view.members(), view.stale(), view.ageMillis(), registry.agents());
        } catch (CoordinationException e) {
            log.debug("The agents are unknown: {}", e.getMessage());
            return view;
        }
    }

    @Override
    public OptionalLong quotaBytes() {
        return reports.localChecks().node().quota().limit();
    }

    @Override
    public Optional<Duration> timeSince(long revision) {
        return reports.localChecks()
                .node()
                .latest()
                .flatMap(node -> node.history().timeSince(revision, time.nanos()));
    }

    @Override
    public List<NextStep> spaceSteps(SpaceUsage usage) {
        // The alarm may have been raised or cleared a moment ago.
        refresh();
        Spelling spelling = reports.spelling();
        return spelling.spell(new SpacePlanner(
                        monitor.latest().cluster(), reports.localChecks().node().quota())
                .plan(usage, services.localEtcd().etcdctlForAnyVoter(), spelling.supervisor()));
    }

    @Override
    public HistoryView history() {
        return new HistoryView(
                services.localEtcd().host(),
                time.timestamp(),
                HistoryEntry.merge(
                        Stream.of(operations.requests(), reports.rollouts().requests(), undeletes.entries())
                                .flatMap(List::stream)
                                .toList()),
                reports.incidents().list());
    }

    @Override
    public DiagnosisReport diagnosis() throws ApiException {
        try {
            boolean warned = reports.warnings().published() != null;
            Recommendation diagnosed = diagnoses
                    .diagnose(checkAgain(), operations.intent(), FULL_DIAGNOSIS_TIMEOUT)
                    .orElseThrow(() -> ProblemType.NOT_READY.toException(STILL_READING));
            HealthReport health = report(diagnosed.check(), Optional.of(diagnosed), warned);
            return diagnosed.report().withReasons(health.reasons()).withNext(health.next());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ProblemType.NOT_READY.toException("The agent is shutting down.");
        }
    }
}
