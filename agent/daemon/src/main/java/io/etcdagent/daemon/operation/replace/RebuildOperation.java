package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.NextStartGate;
import io.etcdagent.daemon.gates.RebuildGates;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.gates.RebuildGates.WalState;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.MemberStart;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.replace.RebuildCheck.PreStopState;
import io.etcdagent.daemon.operation.replace.RebuildCheck.RebuildEvidence;
import io.etcdagent.daemon.operation.replace.RebuildCheck.RebuildParameters;
import io.etcdagent.daemon.operation.replace.RestoredData.RebuildManifest;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a new cluster of this node alone, from its own data or from a backup, when the quorum of the old one is lost
 * for good. Then the other nodes join it, each by a {@link RecoverOperation}.
 *
 * <p>Lock and record need a quorum, so this operation uses neither. Nothing prevents a second rebuild on a node that
 * this one cannot see, or the return of the old quorum. So the new cluster has its own ID, and members of two clusters
 * never accept each other's data. {@link OtherClusters} keeps checking on every node, and reports if there are two
 * clusters.
 *
 * <p>The point of no return is the first rename, in {@link Phase#MOVE_ASIDE}. Right before it the gates are checked
 * again, also by a restarted agent, and until then any failure leaves the unit and the data as they were. After it the
 * rebuild only goes forward.
 */
final class RebuildOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(RebuildOperation.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

    private static final String NO_BUMP_WARNING = "The installed restore program cannot bump the revision (it can since"
            + " etcd 3.4.27 and 3.5.10), so revisions may repeat: restart every client that watches etcd, such as"
            + " kube-apiserver, all controllers and kubelets, Calico, Vitess and APISIX.";

    private final ReplacementProcedure procedure;
    private final RebuildCheck check;
    private final RestoredData restoredData;
    private final OtherClusters otherClusters;
    private final String rebuildKey;

    /** Those of the request. A resumed rebuild has them in its manifest. */
    private final RebuildParameters parameters = new RebuildParameters(
            run.request().backup(), run.request().cluster(), run.request().dryRun());

    /** The backup to restore; empty for the member's own data. */
    private final Optional<String> backup = Optional.ofNullable(parameters.backup());

    /** What is wrong with the data; empty also until it is checked. */
    private Optional<String> corruption = Optional.empty();

    RebuildOperation(
            OperationRun run,
            ReplacementProcedure procedure,
            RebuildCheck check,
            RestoredData restoredData,
            OtherClusters otherClusters,
            String rebuildKey) {
        super(run);
        this.procedure = procedure;
        this.check = check;
        this.restoredData = restoredData;
        this.otherClusters = otherClusters;
        this.rebuildKey = rebuildKey;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        boolean resumed = run.checkpoint().isCommittedReplacement();
        try {
            if (!resumed) {
                prepare();
            }
            if (!run.checkpoint().hasReachedStart() && !restoredData.hasRenamed(oldDataSuffix())) {
                checkBeforeRename();
            }
            return createCluster();
        } catch (OperationAbortedException e) {
            restoredData.deleteStaged();
            OperationResult result = procedure.undo(run, e);
            if (resumed && !result.unfinished()) {
                // An earlier process of the agent may have armed it.
                run.timerRenewal().disarm();
            }
            return result;
        } catch (UnitException | IOException | OperationStoreException e) {
            return unfinished(e.getMessage());
        }
    }

    private static OperationResult unfinished(@Nullable String reason) {
        return OperationResult.unfinished(
                "the cluster is not rebuilt yet, and this agent keeps trying: " + reason, List.of());
    }

    // ---- before anything is changed ----

    private void prepare() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "checking the gates");
        checkBackup();
        RebuildEvidence evidence = requireGates(parameters, Optional.empty());
        evidence.context().peers().forEach(peer -> run.reportProgress(peer.describe()));
        long revision = 0;
        if (backup.isPresent()) {
            // A backup that cannot be restored must not cost a stop. Restoring can take long, so the quorum may be
            // back.
            revision = restore(evidence);
            evidence = requireGates(parameters, Optional.empty());
        }
        stopEtcd();
        try {
            List<String> fingerprint = restoredData.fingerprint();
            if (backup.isEmpty()) {
                run.callWithHeartbeat("check", () -> corruption = restoredData.findCorruption(backup));
                // Only now is the backend final.
                evidence = requireGates(parameters, Optional.of(evidence.preStopState()));
                revision = restore(evidence);
            }
            restoredData.writeManifest(new RebuildManifest(
                    parameters,
                    evidence.preStopState(),
                    fingerprint,
                    evidence.context().source().revision(),
                    evidence.context().lag().sourceIndex().orElse(0),
                    revision));
        } catch (IOException e) {
            throw OperationAbortedException.failed(RestoredData.describe(e) + "; " + run.nothingDone());
        }
        run.enterPhase(Phase.MOVE_ASIDE, "checking the gates again, then putting the new data in place");
    }

    private void checkBackup() throws InterruptedException {
        // The gate data-source reports a backup that cannot be opened.
        if (backup.isPresent() && restoredData.source(backup).isReadable()) {
            run.callWithHeartbeat("check", () -> corruption = restoredData.findCorruption(backup));
        }
    }

    private void stopEtcd() throws OperationAbortedException {
        run.enterPhase(Phase.STOP, "stopping etcd, which first writes all that it has to its database");
        if (!run.wasKeptDown()) {
            // Restoring can take an hour. If this agent dies meanwhile, etcd is started with its old data.
            run.timerRenewal().arm();
        }
        try {
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException e) {
            throw OperationAbortedException.failed("etcd could not be stopped; nothing was changed: " + e.getMessage());
        }
    }

    /** Stages the new data, and returns its revision. */
    private long restore(RebuildEvidence evidence) throws OperationAbortedException, InterruptedException {
        DataSource source = evidence.context().source();
        run.reportProgress("restoring " + source.description() + "; " + describeLoss(evidence));
        long bump =
                RestoredData.targetRevision(evidence.maxRevision(), deps.time().now()) - source.revision();
        AtomicLong revision = new AtomicLong();
        try {
            run.callWithHeartbeat("restore", () -> revision.set(restoredData.restore(backup, run.id(), bump)));
        } catch (IOException e) {
            throw OperationAbortedException.failed(e.getMessage() + "; " + run.nothingDone());
        }
        return revision.get();
    }

    private static String describeLoss(RebuildEvidence evidence) {
        long entries = evidence.context().lag().entries()
                + (evidence.context().wal() instanceof WalState.Backlog backlog ? backlog.committed() : 0);
        return "everything written later is lost" + (entries == 0 ? "" : ", at least " + entries + " entries");
    }

    /** Any amount of time may have passed since the copy was made, and the agent may have been restarted. */
    private void checkBeforeRename()
            throws OperationAbortedException, UnitException, IOException, InterruptedException {
        RebuildManifest manifest = restoredData
                .readManifest()
                .orElseThrow(() -> OperationAbortedException.failed("the restored data is gone; " + run.nothingDone()));
        requireNoStartSince(manifest);
        requireGates(manifest.parameters(), Optional.of(manifest.preStopState()));
        deps.unit().rescueTimer().disarm();
        requireNoStartSince(manifest);
        run.commit();
    }

    private void requireNoStartSince(RebuildManifest manifest)
            throws OperationAbortedException, UnitException, IOException {
        if (!deps.unit().state().isDown() || !restoredData.fingerprint().equals(manifest.fingerprint())) {
            throw OperationAbortedException.failed(
                    "etcd has run since the new data was made, and may have accepted writes; " + run.nothingDone()
                            + "; see whether a rebuild is still needed: etcd-agentctl health");
        }
    }

    private RebuildEvidence requireGates(RebuildParameters requested, Optional<PreStopState> preStopState)
            throws OperationAbortedException, InterruptedException {
        RebuildEvidence evidence = collectEvidence(requested, preStopState);
        List<GateView> failedGates = Gate.failed(checkGates(evidence));
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.refused(
                    "the cluster was not rebuilt: blocked by " + Gate.summary(failedGates), failedGates);
        }
        return evidence;
    }

    private RebuildEvidence collectEvidence(RebuildParameters requested, Optional<PreStopState> preStopState)
            throws InterruptedException {
        CompletableFuture<RebuildEvidence> evidence = new CompletableFuture<>();
        run.callWithHeartbeat("check", () -> evidence.complete(check.collect(requested, preStopState, corruption)));
        return evidence.join();
    }

    private List<GateView> checkGates(RebuildEvidence evidence) {
        List<GateView> gates =
                new ArrayList<>(Gate.check(RebuildGates.GATES, evidence.context(), GateCheck.overrides(run.request())));
        gates.add(NextStartGate.checkReplacement(deps.preflight().get(), OperationKind.REBUILD));
        return gates;
    }

    // ---- past the point of no return ----

    /** Every step can be repeated, because the agent may have been restarted after any of them. */
    private OperationResult createCluster()
            throws UnitException, IOException, OperationStoreException, InterruptedException {
        if (!run.checkpoint().hasReachedStart()) {
            // For a moment there is no data, and an etcd that started then would begin a new WAL. A boot may have
            // started it already.
            deps.unit().rescueTimer().disarm();
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
            restoredData.install(oldDataSuffix());
            // Armed before the journal is written, which may take long or fail on a bad disk.
            run.timerRenewal().arm();
            run.advanceDurably(Phase.START, "starting etcd as the only member of a new cluster");
        }
        deps.starter().startOrFail();
        // Only after the start: an agent that cannot start etcd must let the timer elapse.
        run.timerRenewal().ensureStarted();
        Deadline deadline = deps.time().after(deps.verifyTimeout());
        joinNewCluster(deadline);
        run.advance(Phase.VERIFY, "waiting for the start gates");
        List<GateView> failedGates = MemberStart.of(run).startAndAwaitHealthy(deadline);
        if (!failedGates.isEmpty()) {
            return OperationResult.unfinished(
                    run.node().label() + " is a cluster of its own, but not healthy yet: " + Gate.summary(failedGates)
                            + "; this agent keeps trying",
                    failedGates);
        }
        Map<URI, MemberList> conflictingClusters = otherClusters.scan();
        Optional<RebuildManifest> manifest = restoredData.readManifest();
        manifest.ifPresent(this::writeRebuildRecord);
        String outcome = describeOutcome(manifest);
        return run.finish(
                "removing the rescue timer and what the old cluster has left",
                () -> {
                    deps.unit().rescueTimer().disarm();
                    deps.unit().joinSettings().clear();
                    removeOldRecord();
                    restoredData.deleteStaged();
                },
                conflictingClusters.isEmpty()
                        ? OperationResult.of(
                                OperationState.SUCCEEDED,
                                outcome + " Keep the lost hosts off, or their etcd disabled: together they could serve"
                                        + " the old cluster again. Stop etcd on all other hosts, then let them join"
                                        + " one at a time: "
                                        + OtherClusters.joinCommand(
                                                deps.unit().manualCommands().unit()))
                        : OperationResult.of(
                                OperationState.FAILED,
                                outcome + " But there is another cluster, "
                                        + OtherClusters.describe(conflictingClusters)
                                        + ", and clients may write to both. Decide which one stays, stop etcd on all"
                                        + " hosts of the other, then let them join one at a time: "
                                        + OtherClusters.joinCommand(
                                                deps.unit().manualCommands().unit())));
    }

    /** @param manifest empty if the agent was restarted during the final cleanup */
    private String describeOutcome(Optional<RebuildManifest> manifest) throws IOException {
        List<Path> oldData = restoredData.findMovedAside(oldDataSuffix());
        return run.node().label() + " is the first member of the new cluster "
                + run.node().cluster().hex() + "."
                + manifest.map(staged -> staged.revision() > staged.sourceRevision()
                                ? " Its revision was bumped from " + staged.sourceRevision() + " to "
                                        + staged.revision() + ", so watching clients resynchronize without a restart."
                                : " " + NO_BUMP_WARNING)
                        .orElse("")
                + (oldData.isEmpty()
                        ? ""
                        : oldData.stream()
                                .map(Path::toString)
                                .collect(Collectors.joining(", ", " The old data is kept in ", ".")));
    }

    /** A failure, for example because of a restored NOSPACE alarm, only costs joining nodes their comparison. */
    private void writeRebuildRecord(RebuildManifest manifest) {
        RebuildRecord record =
                new RebuildRecord(run.node().cluster().hex(), manifest.sourceRevision(), manifest.sourceIndex());
        try {
            deps.localMember().commit(Transaction.begin().put(rebuildKey, VersionedJson.write(record)), CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.warn("cannot write {}: {}", rebuildKey, e.getMessage());
        }
    }

    private String oldDataSuffix() {
        return "removed-" + run.id();
    }

    /** Waits until etcd serves. From then on this agent belongs to the new cluster. */
    private void joinNewCluster(Deadline deadline) throws IOException, InterruptedException {
        while (true) {
            try {
                EtcdConnection member = deps.localMember();
                member.linearizableRead(CALL_TIMEOUT);
                MemberList members = member.members(CALL_TIMEOUT);
                run.setMember(members.clusterId(), member.status(CALL_TIMEOUT).memberId());
                otherClusters.moveTo(members);
                return;
            } catch (EtcdException e) {
                if (deadline.isExpired()) {
                    throw new IOException("etcd does not serve: " + e.getMessage(), e);
                }
            }
            run.sleep(POLL_INTERVAL);
        }
    }

    /**
     * If a member was down on purpose in the old cluster, its record came with the data, and nobody else would remove
     * it.
     */
    private void removeOldRecord() throws CoordinationException {
        Optional<DisruptionRecord.StoredDisruption> stale = deps.record()
                .read()
                .filter(standing -> !standing.disruption()
                        .clusterId()
                        .equals(run.node().cluster().hex()));
        if (stale.isPresent()) {
            deps.record().clear(stale.get().token());
        }
    }

    // ---- dry run ----

    /** Checks the gates, and reports what each member has and what would be done. */
    @Override
    protected OperationResult dryRun() {
        try {
            return reportPlan();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return OperationResult.of(OperationState.CANCELED, "dry run: interrupted");
        }
    }

    private OperationResult reportPlan() throws InterruptedException {
        OperationEvents events = run.events();
        events.enterPhase(Phase.CHECK, "checking the gates for a dry run");
        checkBackup();
        RebuildEvidence evidence = collectEvidence(parameters, Optional.empty());
        evidence.context().peers().forEach(peer -> events.reportProgress(peer.describe()));
        List<GateView> gates = checkGates(evidence);
        if (Gate.failed(gates).isEmpty()) {
            events.enterPhase(
                    Phase.STOP,
                    "would stop etcd and restore " + evidence.context().source().description() + "; "
                            + describeLoss(evidence));
            try {
                events.reportProgress(
                        restoredData.canBumpRevision()
                                ? "would bump the revision and mark it compacted, so that watching clients resynchronize"
                                : NO_BUMP_WARNING);
            } catch (IOException e) {
                return OperationResult.of(OperationState.FAILED, "dry run: " + e.getMessage(), gates);
            }
            events.enterPhase(Phase.MOVE_ASIDE, "would put that in place; any old data is kept");
            events.enterPhase(Phase.START, "would start etcd as the only member of a new cluster");
        }
        return dryRunResult(gates);
    }
}
