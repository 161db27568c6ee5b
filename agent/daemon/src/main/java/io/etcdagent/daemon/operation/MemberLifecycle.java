package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.network.PeerStreams;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.PeerConnectivityGate;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.ConnectionDrain;
import io.etcdagent.daemon.operation.member.EtcdStarter;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.member.RescueTimerRenewal;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates the stop and start sequences of the local member, which all operations share. */
public final class MemberLifecycle {
    private static final Logger log = LoggerFactory.getLogger(MemberLifecycle.class);

    /** Matches systemd's default for TimeoutStopSec=, see systemd.service(5). */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(90);

    /** How long to wait for etcd's ports to close. A container can outlive its unit, by default for 10 seconds. */
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(15);

    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final AssessmentSource assessor;
    private final EtcdConnections connections;
    private final PeerStreams peerStreams;
    private final ConnectionDrain.Target drainTarget;
    private final EtcdStarter starter;
    private final Duration verifyTimeout;
    private final Time time;
    private volatile Optional<String> lastStopDelay = Optional.empty();

    public MemberLifecycle(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            AssessmentSource assessor,
            EtcdConnections connections,
            PeerStreams peerStreams,
            ConnectionDrain.Target drainTarget,
            Coordination coordination,
            Duration verifyTimeout,
            Time time) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.assessor = assessor;
        this.connections = connections;
        this.peerStreams = peerStreams;
        this.drainTarget = drainTarget;
        this.starter = new EtcdStarter(localEtcd, coordination.store());
        this.verifyTimeout = verifyTimeout;
        this.time = time;
    }

    public EtcdStarter starter() {
        return starter;
    }

    /** Returns how long a member may take to pass the start gates before its operation fails. */
    public Duration verifyTimeout() {
        return verifyTimeout;
    }

    /** Returns whether a quorum confirms that the local member was removed from the cluster. May probe the members. */
    public boolean isMemberRemoved() {
        ConfiguredMember configured = localEtcd.configuredMember().orElse(null);
        if (configured == null || configured.lastKnownId().isEmpty()) {
            return false;
        }
        ClusterView cluster = observer.observeCluster();
        return !cluster.isListUnconfirmed()
                && !cluster.servingVoters().isEmpty()
                && configured.findIn(cluster.members().orElseThrow()) instanceof ConfiguredMember.Membership.Removed;
    }

    /** Returns whether a unit that was running has been stopped. A removed member also exits without an error. */
    public boolean isStoppedExternally(UnitState state) {
        try {
            return state.activeState() == UnitState.ActiveState.INACTIVE
                    && !localEtcd.unit().hasJob()
                    && !isMemberRemoved();
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return false;
        }
    }

    /** Like the method above, for the unit's present state. */
    public boolean isStoppedExternally() {
        return localEtcd.unit().findState().filter(this::isStoppedExternally).isPresent();
    }

    public boolean isRemoved(MemberId member) {
        return observer.observeCluster().confirmsAbsenceOf(member);
    }

    /**
     * Stops the unit, and waits until etcd's ports refuse connections. An inactive unit is no proof: it may be the
     * wrong unit, or a container may outlive it. {@code LayersTest} enforces that there is no other way to stop etcd.
     */
    public void stopEtcd(OperationRun run) throws UnitException, InterruptedException {
        // Read the URLs first. After the stop, only the configured ones are known, which may not be those in use.
        List<URI> urls = localEtcd.listenUrls();
        try (ConnectionDrain drain = new ConnectionDrain(localEtcd, connections, drainTarget, time)) {
            // Data that is about to be given up gets no further write, which would count as one that is lost.
            if (!run.checkpoint().plannedState().isChange()
                    && !run.request().kind().isPartOfRebuild()) {
                drain.prepare();
            }
            localEtcd.unit().stop(STOP_TIMEOUT, drain::run);
            report(drain, run.events());
        } catch (UnitException e) {
            if (e.kind() == UnitException.Kind.PROCESSES_LEFT) {
                awaitClosed(urls);
            }
            throw e;
        }
        awaitClosed(urls);
    }

    private void report(ConnectionDrain drain, OperationEvents events) {
        lastStopDelay = drain.explainDelay();
        if (drain.closedCount() > 0) {
            events.reportMinor("closed the connections that kept etcd waiting (" + drain.closedCount() + ")");
        }
        lastStopDelay.ifPresent(
                cause -> events.reportMinor("could not close the connections of etcd's clients: " + cause));
    }

    /** Returns a check, which is no warning, if this agent could not shorten its last stop. */
    public Optional<CheckView> checkLastStop() {
        return lastStopDelay.map(cause -> new CheckView(
                DiagnosisId.SLOW_STOP.wireName(),
                CheckState.UNKNOWN,
                "The last stop was slow, and the agent could not close the connections of etcd's clients: " + cause
                        + ".",
                null,
                null,
                "count",
                "etcd waits seven seconds for watches to end, unless the agent can have their connections closed.",
                List.of()));
    }

    private void awaitClosed(List<URI> urls) throws UnitException, InterruptedException {
        Optional<URI> listener = Poller.of(time, PORT_TIMEOUT)
                .poll(time.after(CLOSE_TIMEOUT), () -> findListener(urls), Optional::isEmpty);
        if (listener.isPresent()) {
            throw new UnitException(
                    UnitException.Kind.STILL_LISTENING,
                    listener.get() + " did not refuse connections after "
                            + localEtcd.unit().name()
                            + " was stopped. etcd may be running outside that unit, or ETCD_AGENT_UNIT may be wrong.");
        }
    }

    /** Returns whether etcd may be running, regardless of the state of its unit. */
    public boolean mayBeListening() {
        return findListener(localEtcd.listenUrls()).isPresent();
    }

    /** Returns a URL whose port is open, or the first URL if no port refuses connections: a firewall may then hide etcd. */
    private Optional<URI> findListener(List<URI> urls) {
        List<PortState> states = urls.stream()
                .map(url -> connections.probePort(url, PORT_TIMEOUT))
                .toList();
        if (states.contains(PortState.OPEN)) {
            return Optional.of(urls.get(states.indexOf(PortState.OPEN)));
        }
        return states.contains(PortState.REFUSED)
                ? Optional.empty()
                : urls.stream().findFirst();
    }

    public MemberStart newStart(OperationRun run) {
        OperationCheckpoint checkpoint = run.checkpoint();
        StartGates gates = startGates(run.node(), checkpoint, checkpoint.previousInvocationId());
        return new MemberStart(localEtcd.unit(), starter, observer, gates, run.timerRenewal(), run.events(), time);
    }

    /**
     * Creates a start for crash recovery. etcd may never have been stopped, so any invocation is accepted.
     *
     * @param checkpoint the interrupted operation, or null if only its disruption record remains
     */
    public MemberStart newResumedStart(
            LocalNode node,
            @Nullable OperationCheckpoint checkpoint,
            RescueTimerRenewal timer,
            MemberStart.ProgressListener listener) {
        return new MemberStart(
                localEtcd.unit(), starter, observer, startGates(node, checkpoint, null), timer, listener, time);
    }

    private StartGates startGates(
            LocalNode node, @Nullable OperationCheckpoint checkpoint, @Nullable String stoppedInvocationId) {
        return new StartGates(
                node.cluster(),
                node.member(),
                Optional.ofNullable(stoppedInvocationId),
                expectation(checkpoint),
                Duration.ofMillis(checkpoint == null ? 0 : checkpoint.settleMillis()),
                checkpoint == null ? Set.of() : GateId.findAll(checkpoint.overrides()),
                localEtcd.spelling(),
                time::nanos);
    }

    private static StartGates.StartExpectation expectation(@Nullable OperationCheckpoint checkpoint) {
        if (checkpoint == null
                || (checkpoint.replacement() != null && checkpoint.replacement().staysLearner())) {
            return new StartGates.StartExpectation(Set.of(), 0, true);
        }
        if (checkpoint.kind().createsNewMember()) {
            return StartGates.StartExpectation.NEW_VOTER;
        }
        OperationCheckpoint.Baseline baseline = checkpoint.baselineOrNone();
        return new StartGates.StartExpectation(
                baseline.members().stream().map(MemberId::parse).collect(Collectors.toSet()),
                baseline.commitIndex(),
                true);
    }

    /**
     * Starts the stopped member, waits for the start gates, and then removes the disruption record. etcd is started
     * even after an earlier failure, unless starting it is unsafe. The record is kept until the member is up.
     *
     * @param priorFailure a failure of the stop, which fails the operation; null if there was none
     */
    public OperationResult startAndVerify(OperationRun run, @Nullable String priorFailure) throws InterruptedException {
        List<String> priorFailures = priorFailure == null ? List.of() : List.of(priorFailure);
        MemberStart start = newStart(run);
        start.useBriefProgress();
        start.yieldToStop(this::isStoppedExternally, run.checkpoint()::isPreviousInvocation);
        // Start etcd first, so that a slow write cannot prolong the downtime.
        start.startIfNotRunning();
        if (start.unsafeStart().isPresent()) {
            return holdDown(run, start.unsafeStart().get(), priorFailures);
        }
        // From this point on, etcd must be started even if the agent crashes. A restart has armed the rescue timer
        // already, but a stop or a start operation has not.
        run.timerRenewal().ensureStarted();
        run.advance(Phase.START, "starting etcd");
        run.advance(Phase.VERIFY, "waiting for the member to become healthy");
        List<GateView> failedGates = start.awaitHealthyOrCrashLoop(time.after(verifyTimeout));
        if (start.unsafeStart().isPresent()) {
            return holdDown(run, start.unsafeStart().get(), priorFailures);
        }
        if (start.wasStoppedExternally()
                || (!failedGates.isEmpty() && start.hasSeenRunning() && isStoppedExternally())) {
            return run.yieldToExternalStop(localEtcd.spelling());
        }
        run.setEtcdSeenRunning(start.hasSeenRunning());

        String label = run.node().label();
        String action = "restarted";
        if (run.isStart()) {
            action = start.hasAttemptedStart() ? "started" : "already running";
        }
        if (!failedGates.isEmpty() && !StartGates.isMismatch(failedGates)) {
            Assessment assessment = diagnose(run);
            boolean down = assessment.process() == ProcessState.DOWN || assessment.process() == ProcessState.CRASH_LOOP;
            Notice notice = Notice.of(label
                            + (down ? " is down: etcd failed to start." : " was " + action + " but is not healthy."))
                    .withDetails(priorFailures)
                    .withDetail(assessment.cause())
                    .withDetail(
                            "The agent keeps trying to start etcd. No other member can be stopped until this one is healthy.")
                    .withNext(NextStep.findCause().withPurpose("To see what to do"))
                    .withNext(localEtcd.spelling().spell(Steps.KEEP_DOWN));
            if (down) {
                // Drop the gates' advice: they know only that the unit has failed. The notice points to the cause.
                return OperationResult.unfinished(notice)
                        .withGates(failedGates.stream()
                                .map(gate -> gate.withNext(List.of()))
                                .toList());
            }
            return OperationResult.unfinished(notice).withGates(failedGates);
        }
        if (failedGates.isEmpty() && !start.hasAttemptedStart()) {
            // Another program has started etcd, perhaps before its data directory was moved or replaced.
            failedGates = checkDataInPlace();
        }
        if (failedGates.isEmpty()) {
            failedGates = Gate.failed(
                    List.of(checkPeers(GateId.findAll(run.checkpoint().overrides()))));
        }
        OperationResult result;
        if (!failedGates.isEmpty()) {
            // finish() removes the record even so, or it would block the other agents forever. They have to rely on
            // their own gates to detect the problem.
            Notice notice = Notice.of(label + " was " + action + " but failed its verification.")
                    .withDetails(priorFailures);
            result = OperationResult.of(OperationState.FAILED, notice).withGates(failedGates);
        } else if (priorFailures.isEmpty()) {
            result = OperationResult.of(
                    OperationState.SUCCEEDED, run.node().memberName() + " was " + action + " and is healthy.");
        } else {
            Notice notice =
                    Notice.of(run.request().kind().displayName() + " failed, but " + label + " is healthy again.");
            result = OperationResult.of(OperationState.FAILED, notice.withDetails(priorFailures));
        }
        return finish(run, result);
    }

    /**
     * Returns a failed gate if etcd's data is not in its place, so that the running etcd would lose its writes with a restart.
     */
    public List<GateView> checkDataInPlace() {
        return localEtcd.runPreflight().findMissingData().stream()
                .map(finding -> GateView.fail(GateId.PREFLIGHT, finding.message(), NextStep.findCause()))
                .toList();
    }

    private GateView checkPeers(Set<GateId> overrides) throws InterruptedException {
        ClusterView view = localEtcd.latestView();
        return PeerConnectivityGate.afterStart(view, peerStreams.findUnreached(view), overrides);
    }

    private OperationResult holdDown(OperationRun run, UnsafeStartException cause, List<String> priorFailures) {
        OperationResult result = run.holdDown(cause, priorFailures, localEtcd.spelling());
        // The result's next steps are planned from the latest health check, which may be older than the stop.
        observer.observe();
        return result;
    }

    /** Ends an operation that no longer needs the rescue timer or the disruption record. */
    public OperationResult finish(OperationRun run, OperationResult result) {
        return run.finish(
                "removing the rescue timer and the disruption record",
                () -> {
                    localEtcd.unit().rescueTimer().disarm();
                    run.removeRecord();
                },
                result);
    }

    /** Assesses the member's failure, and publishes its log line. */
    private Assessment diagnose(OperationRun run) {
        Assessment assessment = assessor.assess(observer.observe());
        assessment.logLine().ifPresent(line -> run.events().reportOutput("etcd", line));
        return assessment;
    }
}
