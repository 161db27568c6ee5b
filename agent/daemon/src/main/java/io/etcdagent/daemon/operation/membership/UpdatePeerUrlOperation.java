package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.advice.Steps;
import io.etcdagent.daemon.decision.gates.GateInput;
import io.etcdagent.daemon.decision.gates.PeerUrlGates;
import io.etcdagent.daemon.decision.nextstart.PreflightReport;
import io.etcdagent.daemon.decision.nextstart.PreflightReport.PeerSettings;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.PortState;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PeerCheck;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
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

/**
 * Changes the local member's peer URLs in the member list to those in etcd's settings, and restarts etcd.
 *
 * <p>The member list is updated before etcd is stopped, because the update needs a quorum. This order also ensures that
 * a rejected update changes nothing. The checkpoint stays in {@link Phase#UPDATE} until etcd is started again. An
 * operation that is interrupted in that phase starts over, including its gates, unless only the start remains.
 */
public final class UpdatePeerUrlOperation extends MembershipOperation {

    private static final Logger log = LoggerFactory.getLogger(UpdatePeerUrlOperation.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration PORT_TIMEOUT = Duration.ofSeconds(1);

    private static final NextStep START = Steps.START.withPurpose("To start it");
    private static final NextStep RESTART = new NextStep("To restart it", "etcd-agentctl restart");

    private final MemberId member;
    private final PeerCheck peerCheck;

    /** Whether the member list is known to have the new URLs. */
    private boolean updated;

    /** The latest preflight report. It is kept, so that the operation writes the same URLs that were checked. */
    private @Nullable PreflightReport preflight;

    public UpdatePeerUrlOperation(OperationRun run, OperationServices services, PeerCheck peerCheck) {
        super(run, services);
        this.peerCheck = peerCheck;
        this.member = run.node().member();
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            if (run.checkpoint().isCommittedMembershipChange()) {
                return resume();
            }
            Optional<OperationResult> skipped = skipIfUpToDate();
            return skipped.isPresent() ? skipped.get() : updateAndRestart();
        } catch (OperationAbortedException e) {
            return undo(e);
        } finally {
            stop.releaseLock();
        }
    }

    @Override
    protected OperationResult dryRun() {
        return skipIfUpToDate().orElseGet(super::dryRun);
    }

    private Optional<OperationResult> skipIfUpToDate() {
        HealthObservation observation = observer.observe();
        return isListed(urls(), observation.cluster()) && !needsRestart(observation)
                ? Optional.of(OperationResult.skipped(Notice.of(
                                "The peer URL of " + run.node().label() + " is up to date. Nothing was changed.")
                        .withDetail("The registered and configured peer URLs are both " + describeUrls() + ".")))
                : Optional.empty();
    }

    /**
     * Returns whether etcd is still listening on its old address, for example after an update without a restart. The
     * ports are probed because the settings of a running etcd are unknown once its config file has been edited.
     */
    private boolean needsRestart(HealthObservation observation) {
        if (observation.unit().map(UnitState::isDown).orElse(false)) {
            return false;
        }
        return preflight().peerSettings().map(PeerSettings::pending).orElse(false)
                || urls().stream()
                        .anyMatch(url -> services.connections().probePort(url, PORT_TIMEOUT) == PortState.REFUSED);
    }

    /** Returns whether a quorum confirms that the member has exactly these peer URLs. */
    private boolean isListed(List<URI> urls, ClusterView cluster) {
        return !cluster.isListUnconfirmed()
                && cluster.find(member)
                        .filter(entry -> Set.copyOf(entry.peerUrls()).equals(Set.copyOf(urls)))
                        .isPresent();
    }

    private OperationResult updateAndRestart() throws OperationAbortedException, InterruptedException {
        stop.acquireLock();
        // The settings may have changed during the wait for the lock.
        preflight = localEtcd.runPreflight();
        stop.awaitGates();
        stop.transferLeadership();
        run.recordInvocationId();
        ensureRecord(member);
        findRecord();
        if (!run.mustStayStopped()) {
            stop.armRescueTimer(SafeStop.MAX_STOP_DELAY);
        }
        run.enterPhase(Phase.UPDATE, "changing the peer URL to " + describeUrls());
        stop.recheckAndCommit();
        updateMember();
        // The update may have taken several seconds.
        stop.recheckAndCommit();
        List<Member> peers = localEtcd.latestView().servingVoters().stream()
                .filter(voter -> !voter.id().equals(member))
                .toList();
        run.events().enterPhase(Phase.STOP, "stopping etcd");
        Optional<String> stopFailure = stop.stopEtcd();
        // The member would serve through its own connections even if no peer could reach the new address.
        return start((stopFailure.isPresent() ? stopFailure : peerCheck.checkInbound(peers, run)).orElse(null));
    }

    private void findRecord() throws OperationAbortedException {
        try {
            run.findRecord();
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    private void updateMember() throws OperationAbortedException {
        List<URI> urls = urls();
        try {
            services.etcd().call(CALL_TIMEOUT, (connection, timeout) -> connection.updateMember(member, urls, timeout));
        } catch (EtcdException e) {
            // The update may have succeeded even though the response was lost.
            if (!isListed(urls, observer.observeCluster())) {
                throw OperationAbortedException.failed(
                        Notice.of("Cannot update the member: " + e.getMessage())
                                .withNext("To retry", "etcd-agentctl update-peer-url"),
                        e);
            }
        }
        updated = true;
    }

    private OperationResult resume() throws OperationAbortedException, InterruptedException {
        HealthObservation observation = observer.observe();
        ClusterView cluster = observation.cluster();
        updated = isListed(urls(), cluster);
        boolean updatePending = !updated && !cluster.isListUnconfirmed() && !urls().isEmpty();
        boolean stopPending = observation.unit().filter(this::isStillRunning).isPresent();
        if (stopPending) {
            try {
                // Cancels a stop job that may still be queued in systemd, so that a refusal leaves etcd running.
                lifecycle.starter().startOrFail();
            } catch (UnitException e) {
                log.warn("Cannot start etcd: {}", e.getMessage());
                return start(null);
            }
        }
        return stopPending || updatePending ? updateAndRestart() : start(null);
    }

    private boolean isStillRunning(UnitState unit) {
        return unit.hasEnded()
                ? lifecycle.mayBeListening()
                : unit.activeState() != UnitState.ActiveState.DEACTIVATING
                        && run.checkpoint().isPreviousInvocation(unit);
    }

    private OperationResult start(@Nullable String stopFailure) throws InterruptedException {
        try {
            run.findRecord();
            run.takeOverRecord();
        } catch (CoordinationException e) {
            // The quorum may depend on this member. Crash recovery removes any leftover record.
            log.warn("{}", e.getMessage());
        }
        OperationResult result = lifecycle.startAndVerify(run, stopFailure);
        return updated ? result.withDetail("Its peer URL is now " + describeUrls() + ".") : result;
    }

    private OperationResult undo(OperationAbortedException cause) {
        OperationResult result = run.undo(cause);
        if (!updated) {
            return result;
        }
        Notice notice = new Notice(
                "The peer URL of " + run.node().label() + " is now " + describeUrls() + ", but etcd was not restarted.",
                result.notice().details(),
                List.of(run.mustStayStopped() ? START : RESTART));
        return new OperationResult(OperationState.FAILED, notice, result.gates(), result.unfinished(), null, false);
    }

    @Override
    List<String> describePlan(ClusterView cluster) {
        if (isListed(urls(), cluster)) {
            return List.of("The member list already has " + describeUrls() + ". etcd would be restarted to apply it.");
        }
        return List.of("The peer URL of " + run.node().label() + " would be changed to " + describeUrls()
                + ", and etcd would be restarted.");
    }

    private String describeUrls() {
        return urls().stream().map(URI::toString).collect(Collectors.joining(", "));
    }

    private PreflightReport preflight() {
        if (preflight == null) {
            preflight = localEtcd.runPreflight();
        }
        return preflight;
    }

    /** Returns the peer URLs in etcd's settings, or an empty list if they are unknown. */
    private List<URI> urls() {
        return preflight().peerSettings().map(PeerSettings::advertisedUrls).orElse(List.of());
    }

    @Override
    List<GateView> evaluate(GateInput input, Set<GateId> overrides) {
        return PeerUrlGates.check(input, preflight(), overrides);
    }

    /** Never waits, because the operation may have stopped a member that the quorum depends on. */
    @Override
    protected Optional<PendingWork> findResumeBlocker() {
        return Optional.empty();
    }
}
