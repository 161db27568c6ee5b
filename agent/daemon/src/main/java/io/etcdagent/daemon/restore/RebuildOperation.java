package io.etcdagent.daemon.restore;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.recover.RecoverGates;
import io.etcdagent.daemon.restore.RebuildCheck.PreStopState;
import io.etcdagent.daemon.restore.RebuildCheck.RebuildEvidence;
import io.etcdagent.daemon.restore.RebuildCheck.RebuildParameters;
import io.etcdagent.daemon.restore.RestoredData.RebuildManifest;
import io.etcdagent.datadir.backend.ShortLeases;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.SourceContents;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates a new single-member cluster from the local data or from a backup after a permanent loss of quorum. The other
 * nodes then join it with a {@code JoinOperation}.
 *
 * <p>The restart lock and the disruption record need a quorum, so this operation uses neither. Nothing prevents a
 * second rebuild on an unreachable node, or the old cluster from regaining its quorum. The new cluster therefore gets a
 * new ID, so that members of different clusters never accept each other's data, and {@link OtherClusterDetector}
 * reports such a split on every node.
 *
 * <p>The point of no return is the creation of the start inhibitor in {@link Phase#MOVE_ASIDE}. The gates are checked
 * again immediately before that point, including after an agent restart. Until then, a failure leaves the unit and the
 * data unchanged. A backup is staged and tested before etcd is stopped. A client that has other members to stop
 * requests that part first, as {@link OperationKind#PREPARE_REBUILD}.
 */
public final class RebuildOperation extends ResumableOperation {

    private static final Logger log = LoggerFactory.getLogger(RebuildOperation.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

    private static final String NO_BUMP_WARNING =
            "The revision was not bumped (requires etcd 3.4.27+ or 3.5.10+), so watch clients may miss changes.";

    private final RebuildCheck check;
    private final RebuildSources sources;
    private final RestoredData restoredData;
    private final OtherClusterDetector otherClusters;
    private final RestoreServices restore;

    /**
     * The name of the backup or the path of the uploaded copy, or empty to use the local member's data. A resumed rebuild
     * reads its manifest instead.
     */
    private final Optional<String> backup;

    /** The first corruption found in the source data, or null if there is none or the data has not been checked yet. */
    private @Nullable String corruption;

    /** Null until the first check of the gates, because it takes a read of the whole WAL. */
    private @Nullable Boolean hasV2Keys;

    /** The cluster that has answered in place of the staged one, if any. The agent does not switch to it. */
    private @Nullable ClusterId otherCluster;

    /** The members of the new cluster, once it is serving. */
    private List<Member> newMembers = List.of();

    public RebuildOperation(OperationRun run, OperationServices services, RestoreServices restore) {
        super(run, services);
        this.check = new RebuildCheck(services, restore);
        this.sources = restore.sources();
        this.restoredData = restore.restoredData();
        this.otherClusters = restore.replacement().otherClusters();
        this.restore = restore;
        this.backup = restore.uploads().locateBackup(run.request());
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        boolean resumed = run.checkpoint().isCommittedMembershipChange();
        Uploads.Hold copy = restore.uploads().hold(run.request());
        try {
            if (run.request().kind() == OperationKind.PREPARE_REBUILD) {
                return prepareForCommit();
            }
            if (!resumed) {
                prepare();
            }
            if (!run.checkpoint().hasReachedStart() && !restoredData.isInstalling(oldDataSuffix())) {
                checkBeforeInstalling();
            }
            return createCluster();
        } catch (OperationAbortedException e) {
            restoredData.deleteStaged();
            OperationResult result = undoAndRestart(e);
            if (resumed && !result.unfinished()) {
                // A previous agent process may have armed the timer.
                run.timerRenewal().disarm();
            }
            return result;
        } catch (UnitException | IOException | OperationStoreException e) {
            return unfinished(FileErrors.describe(e));
        } finally {
            copy.release();
        }
    }

    @Override
    public Optional<PendingWork> findResumeBlocker() {
        // A rebuild that has lost its data is resumed in order to fail.
        if (!run.checkpoint().hasReachedStart() || hasLostData()) {
            return Optional.empty();
        }
        try {
            localEtcd.connection().linearizableRead(CALL_TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            // If the restored data is corrupt, etcd never serves it, so another rebuild must still be accepted.
            return Optional.of(new PendingWork.Unfinished(
                    MemberState.CHANGING_MEMBERS,
                    Notice.of(run.request().kind().displayName() + " is waiting for etcd to serve the new data.")
                            .withDetail(e.getMessage())
                            .withNext(NextStep.findCause())));
        }
    }

    @Override
    public void cleanUp() throws CoordinationException, OperationStoreException, UnitException {
        restoredData.deleteStaged();
        super.cleanUp();
    }

    // ---- before the point of no return ----

    /** Does everything that can be done while etcd runs, and leaves the staged data for the commit. */
    private OperationResult prepareForCommit() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "running the safety checks");
        checkBackup();
        RebuildEvidence evidence = collectEvidence(backup, Optional.empty());
        refuseIfAnyFails(checkGates(evidence));
        try {
            Optional<ClusterId> stagedCluster = Optional.empty();
            if (backup.isPresent()) {
                stageBackup(evidence);
                stagedCluster = Optional.of(restoredData.stagedClusterId());
            }
            run.events().setSource(check.describeSource(evidence.context(), Optional.of(requireFit())));
            run.commit();
            restore.replacement()
                    .participant()
                    .setPrepared(new RebuildParticipant.Preparation(
                            backup, evidence.context().source(), stagedCluster, check.isLocalMemberServing()));
        } catch (IOException | EtcdException e) {
            throw OperationAbortedException.failed(e);
        }
        // Nothing remains for crash recovery, so the checkpoint ends as that of an operation without effect.
        run.undo(OperationAbortedException.canceled());
        return OperationResult.of(OperationState.SUCCEEDED, "The new cluster is prepared. etcd was not stopped.");
    }

    private void stageBackup(RebuildEvidence evidence)
            throws OperationAbortedException, IOException, InterruptedException {
        restore(evidence);
        restoredData
                .stagedInfo()
                .alarms()
                .forEach(alarm -> run.reportProgress("disarming the backup's alarm " + alarm));
        restoredData.endAlarmsAndShortLeases();
        GateView canRunEtcd =
                RecoverGates.checkEtcdBinary(restore.replacement().stagingEtcd().check());
        if (canRunEtcd.passed()) {
            new RestoreTrial(run, restore).run();
        } else if (isServing(evidence)) {
            throw OperationAbortedException.refused(List.of(canRunEtcd));
        } else {
            // The cluster is down anyway, and the restore tool is all that a rebuild needs.
            run.reportProgress("not testing the restored data, because the agent cannot run this host's etcd");
        }
    }

    private static boolean isServing(RebuildEvidence evidence) {
        return !evidence.context().observation().cluster().servingVoters().isEmpty();
    }

    /**
     * Refuses unless this host's etcd and agent can work with the new data, and returns the description of that data.
     */
    private SourceContents requireFit() throws OperationAbortedException, IOException {
        RestoreGates.HostProfile host = check.describeHost();
        SourceContents contents = backup.isPresent()
                ? restoredData.stagedContents(host.version())
                : sources.sourceContents(backup, host.version());
        refuseIfAnyFails(RestoreGates.checkFit(
                contents, host, /* joins= */ false, GateStage.withoutLock(run).overrides()));
        return contents;
    }

    private void prepare() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "running the safety checks");
        boolean prepared = OperationField.PREPARED.isSetIn(run.request());
        boolean wasServing = false;
        if (prepared) {
            wasServing = takePreparation().wasServing();
        } else {
            checkBackup();
        }
        RebuildEvidence evidence = collectEvidence(backup, Optional.empty());
        refuseIfAnyFails(checkGates(evidence));
        RebuildParameters parameters = new RebuildParameters(
                backup.orElse(null),
                evidence.context().lostEntries(),
                evidence.context().peers().isEmpty());
        evidence.context().peers().forEach(peer -> run.reportProgress(peer.describe()));
        try {
            if (backup.isPresent() && !prepared) {
                // Restore first, so that etcd is not stopped if the backup is unusable. The restore can be slow, so
                // check afterward whether the quorum has returned.
                stageBackup(evidence);
                if (isServing(evidence)) {
                    requireFit();
                }
                evidence = requireGates(parameters, Optional.empty());
                wasServing = check.isLocalMemberServing();
            }
            stopEtcd();
            List<String> fingerprint = sources.fingerprint();
            if (backup.isEmpty()) {
                checkIntegrity();
                // The database file is final only after the stop.
                evidence = requireGates(parameters, Optional.of(evidence.preStopState()));
                restore(evidence);
            } else if (wasServing) {
                run.callWithHeartbeat("locks", this::keepPresentLocks);
            }
            RebuildManifest manifest = new RebuildManifest(
                    parameters,
                    evidence.preStopState(),
                    fingerprint,
                    evidence.context().source().revision(),
                    evidence.context().lag().sourceIndex().orElse(0),
                    // The end of a lease raises the revision too, which must not pass for a bump.
                    restoredData.canBumpRevision()
                            ? restoredData.stagedInfo().revision()
                            : evidence.context().source().revision(),
                    restoredData.stagedClusterId().hex());
            restoredData.writeRecord(
                    toRecord(manifest, evidence.context().source().digest()));
            restoredData.writeManifest(manifest);
        } catch (IOException e) {
            throw OperationAbortedException.failed(
                    Notice.of("Cannot stage the new data: " + FileErrors.describe(e)), e);
        }
        run.enterPhase(Phase.MOVE_ASIDE, "rechecking the gates and installing the new data");
    }

    /**
     * Carries the short leases of the stopped member into the staged data. A lock that was merely ended would be open
     * to all, while its holder still relies on it. The member must have served until the restore began to stop the
     * cluster, or its locks could be as outdated as those of the backup.
     */
    private void keepPresentLocks() throws IOException {
        ByteString ownKeys = ByteString.copyFromUtf8(services.keys().prefix() + "/");
        List<ByteString> requests;
        try {
            requests = RebuildSources.queryIntact(
                    sources.sourceFile(Optional.empty()), store -> ShortLeases.toCreations(store, ownKeys));
        } catch (IOException e) {
            // Damaged data is a reason to restore, so it must not prevent that.
            run.reportProgress(
                    "cannot keep the present locks, so they are free to be taken: " + FileErrors.describe(e));
            return;
        }
        restoredData.append(requests.stream());
    }

    private RebuildParticipant.Preparation takePreparation() throws OperationAbortedException {
        RebuildParticipant.Preparation preparation = restore.replacement()
                .participant()
                .takePreparation()
                .filter(taken -> taken.backup().equals(backup))
                .orElseThrow(() -> OperationAbortedException.refused(
                        "The preparation was discarded, or the agent has restarted since.", List.of()));
        if (backup.isPresent()) {
            check.setStagedBackup(preparation.source());
        }
        return preparation;
    }

    private void checkBackup() throws InterruptedException {
        // The data-source gate reports a backup that cannot be opened.
        if (backup.isPresent() && sources.source(backup).isReadable()) {
            checkIntegrity();
            // Wrong values leave the pages and the checksum intact. Only the comparison at that time has shown them.
            if (corruption == null
                    && String.valueOf(run.request().backup()).endsWith(BackupName.Mark.CORRUPT.suffix())) {
                corruption = "its name says that it has failed a verification";
            }
        }
    }

    private void checkIntegrity() throws InterruptedException {
        run.callWithHeartbeat(
                "check", () -> corruption = sources.findCorruption(backup).orElse(null));
    }

    private void stopEtcd() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.STOP, "stopping etcd to flush its database file");
        if (!run.mustStayStopped()) {
            // The restore can take an hour. If the agent crashes in the meantime, the timer starts etcd with its old
            // data.
            run.timerRenewal().arm();
        }
        stop.stopEtcdOrAbort();
    }

    /** Stages the new data. */
    private void restore(RebuildEvidence evidence) throws OperationAbortedException, InterruptedException {
        DataSource source = evidence.context().source();
        run.reportProgress("restoring " + source.description() + "; " + describeLoss(evidence));
        long bump =
                RestoredData.targetRevision(evidence.maxRevision(), run.time().now()) - source.revision();
        try {
            run.callWithHeartbeat("restore", () -> restoredData.restore(backup, run.id(), bump));
        } catch (IOException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    private static String describeLoss(RebuildEvidence evidence) {
        long entries = evidence.context().lostEntries();
        return "writes after the restored revision are lost"
                + (entries == 0 ? "" : " (at least " + entries + " entries)");
    }

    /** Checks that the staged data is still current. It may be arbitrarily old if the agent was restarted. */
    private void checkBeforeInstalling()
            throws OperationAbortedException, UnitException, IOException, InterruptedException {
        RebuildManifest manifest = restoredData
                .readManifest()
                .orElseThrow(() -> OperationAbortedException.failed("The staged data is missing."));
        requireEtcdNotStarted(manifest);
        requireGates(manifest.parameters(), Optional.of(manifest.preStopState()));
        localEtcd.unit().rescueTimer().disarm();
        requireEtcdNotStarted(manifest);
        run.commit();
    }

    /** Aborts the rebuild if etcd is running, or if its data has changed since the new data was staged. */
    private void requireEtcdNotStarted(RebuildManifest manifest)
            throws OperationAbortedException, UnitException, IOException {
        if (!localEtcd.unit().state().isDown() || !sources.fingerprint().equals(manifest.fingerprint())) {
            throw OperationAbortedException.failed(Notice.of(
                            "etcd was started after the new data was staged and may have accepted writes.")
                    .withNext(NextStep.here(
                            "Stop any service that keeps restarting and so starts etcd, then retry. To list them",
                            new Shell("systemctl list-dependencies --reverse "
                                    + ShellWords.quote(localEtcd.unit().name())))));
        }
    }

    /** Checks the gates again. The consent does not cover a loss that has grown since the first check. */
    private RebuildEvidence requireGates(RebuildParameters parameters, Optional<PreStopState> preStopState)
            throws OperationAbortedException, InterruptedException {
        RebuildEvidence evidence = collectEvidence(Optional.ofNullable(parameters.backup()), preStopState);
        refuseIfAnyFails(checkGates(evidence));
        // The only member serves until its stop, and the consent covers all its writes since the backup.
        if (evidence.context().lostEntries() > parameters.lostEntries()
                && !evidence.context().restoresSoleMember()) {
            throw OperationAbortedException.refused(
                    "More writes would be lost than when the loss was accepted.",
                    List.of(RebuildGates.checkLoss(
                            evidence.context(),
                            run.node().memberName(),
                            run.request().withAcceptLoss(null))));
        }
        return evidence;
    }

    private RebuildEvidence collectEvidence(Optional<String> source, Optional<PreStopState> preStopState)
            throws InterruptedException {
        CompletableFuture<RebuildEvidence> evidence = new CompletableFuture<>();
        run.callWithHeartbeat(
                "check", () -> evidence.complete(check.collect(source, preStopState, Optional.ofNullable(corruption))));
        return evidence.join();
    }

    private List<GateView> checkGates(RebuildEvidence evidence) {
        Set<GateId> overrides = GateStage.withoutLock(run).overrides();
        List<GateView> gates = new ArrayList<>(Gate.check(RebuildGates.GATES, evidence.context(), overrides));
        if (run.request().kind() == OperationKind.PREPARE_REBUILD
                && evidence.context().otherClusters().isEmpty()) {
            // The client has yet to stop the other members, and the commit checks that it has.
            gates.removeIf(gate -> gate.is(GateId.NO_QUORUM));
        }
        DataSource source = evidence.context().source();
        if (backup.isPresent() && source.isReadable()) {
            gates.add(RestoreGates.sameCluster(source.members(), evidence.presentMembers(), overrides));
        }
        if (hasV2Keys == null) {
            hasV2Keys = !sources.findV2Keys(run.time()).isEmpty();
        }
        gates.add(RestoreGates.noV2Data(hasV2Keys, overrides));
        gates.addAll(services.gates().checkHost(GateStage.withoutLock(run)));
        if (Gate.failed(gates).isEmpty()) {
            gates.add(RebuildGates.checkLoss(evidence.context(), run.node().memberName(), run.request()));
        }
        return gates;
    }

    // ---- past the point of no return ----

    /** Installs the new data and starts etcd. Every step is idempotent, because the agent may restart at any point. */
    private OperationResult createCluster()
            throws UnitException, IOException, OperationStoreException, InterruptedException {
        if (!run.checkpoint().hasReachedStart()) {
            if (restoredData.readManifest().isEmpty()) {
                return failWithoutData();
            }
            // This is the point of no return.
            restoredData.data().blockStart(oldDataSuffix(), "A rebuild is replacing the data.");
            // A reboot may have started etcd on the new data before the checkpoint was written.
            lifecycle.stopEtcd(run);
            // This also completes an installation that a crash has interrupted.
            restoredData.data().installStaged(oldDataSuffix());
            // Arm the timer first, because writing the checkpoint may hang or fail on a faulty disk.
            run.timerRenewal().arm();
            run.advanceDurably(Phase.START, "starting etcd as the only member of a new cluster");
        }
        if (hasLostData()) {
            return failWithoutData();
        }
        lifecycle.starter().startOrFail();
        // Renew the timer only after a successful start, so that it fires if the agent cannot start etcd.
        run.timerRenewal().ensureStarted();
        Deadline deadline = run.time().after(lifecycle.verifyTimeout());
        if (!switchToNewCluster(deadline)) {
            return failWithoutData();
        }
        if (otherCluster != null) {
            return failWithOtherCluster(otherCluster);
        }
        run.advance(Phase.VERIFY, "waiting for the member to become healthy");
        List<GateView> failedGates =
                lifecycle.newStart(run).startAndAwaitHealthy(deadline, observation -> hasLostData());
        if (hasLostData()) {
            return failWithoutData();
        }
        if (!failedGates.isEmpty()) {
            return unfinished(run.node().label() + " has formed a new cluster but is not healthy yet.")
                    .withGates(failedGates);
        }
        Map<URI, MemberList> conflictingClusters = otherClusters.scan();
        Optional<RebuildManifest> manifest = restoredData.readManifest();
        manifest.ifPresent(this::writeRebuildRecord);
        OperationResult result = buildResult(manifest, conflictingClusters);
        return run.finish(
                "removing the rescue timer and the state of the old cluster",
                () -> {
                    localEtcd.unit().rescueTimer().disarm();

                    restoredData.deleteStaged();
                },
                result);
    }

    private boolean hasLostData() {
        return restoredData.isInstalledDataLost(run.checkpoint().clusterId());
    }

    /** Ends the rebuild, which would otherwise keep starting etcd and block the commands that repair this host. */
    private OperationResult failWithoutData() {
        run.timerRenewal().disarm();
        restoredData.deleteStaged();
        return run.fail(Notice.of(run.request().kind().displayName() + " failed.")
                .withDetail("The data of the new cluster was deleted or replaced before the member became healthy."));
    }

    private OperationResult failWithOtherCluster(ClusterId answering) {
        run.timerRenewal().disarm();
        restoredData.deleteStaged();
        return run.fail(Notice.of(run.request().kind().displayName() + " failed: etcd does not serve the new data.")
                .withDetail("It answers as cluster " + answering.hex() + ", which is not the one that was staged.")
                .withDetail("So etcd's data directory is not the one that the agent sees.")
                .withNext(localEtcd.spelling().here("To check where etcd keeps its data", Control.SETTINGS)));
    }

    /** Builds the final result. The manifest is absent if the agent was restarted during the cleanup. */
    private OperationResult buildResult(Optional<RebuildManifest> manifest, Map<URI, MemberList> conflictingClusters)
            throws IOException {
        String summary = run.node().label() + " is the first member of the new cluster "
                + run.node().cluster().hex();
        List<String> details = new ArrayList<>();
        manifest.map(RebuildOperation::describeRevision).ifPresent(details::add);
        restoredData
                .data()
                .findMovedAside(oldDataSuffix())
                .forEach(path -> details.add("The old data was preserved: " + path));

        if (conflictingClusters.isEmpty()) {
            Notice notice = Notice.of(summary + ".").withDetails(details);
            if (manifest.isEmpty() || !manifest.get().parameters().soleMember()) {
                notice = notice.withDetail("Keep the lost hosts powered off, or disable etcd on them,"
                                + " so that the old cluster cannot regain its quorum.")
                        .withNext(spell(Steps.join(newMembers).on(Place.OTHER_HOSTS)));
            }
            if (manifest.isPresent()
                    && manifest.get().revision() <= manifest.get().sourceRevision()) {
                notice = notice.withNext(NextStep.restartWatchClients());
            }
            return OperationResult.of(OperationState.SUCCEEDED, notice);
        }
        return OperationResult.of(
                OperationState.FAILED,
                Notice.of(summary + ", but another cluster is running.")
                        .withDetail("Clients may also write to " + OtherClusterDetector.describe(conflictingClusters)
                                + ". Decide which cluster to keep.")
                        .withDetails(details));
    }

    private static String describeRevision(RebuildManifest manifest) {
        return manifest.revision() > manifest.sourceRevision()
                ? "The revision was bumped from " + manifest.sourceRevision() + " to " + manifest.revision()
                        + ", so watch clients resynchronize without a restart."
                : NO_BUMP_WARNING;
    }

    /**
     * Writes the rebuild record on a best-effort basis. If the write fails, for example because of a restored NOSPACE
     * alarm, the only effect is that joining nodes cannot determine whether their data is newer.
     */
    private void writeRebuildRecord(RebuildManifest manifest) {
        try {
            localEtcd
                    .connection()
                    .commit(
                            Transaction.begin()
                                    .put(
                                            services.keys().rebuild(),
                                            VersionedJson.write(
                                                    StoredFormat.REBUILD_RECORD, toRecord(manifest, Optional.empty()))),
                            CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.warn("Cannot write {}: {}", services.keys().rebuild(), e.getMessage());
        }
    }

    private RebuildRecord toRecord(RebuildManifest manifest, Optional<String> backupDigest) {
        return new RebuildRecord(
                manifest.clusterId(),
                manifest.sourceRevision(),
                manifest.sourceIndex(),
                manifest.sourceIndex() > 0 ? run.checkpoint().clusterId() : null,
                backupDigest.orElse(null));
    }

    private String oldDataSuffix() {
        return "removed-" + run.id();
    }

    /**
     * Waits until etcd serves reads, then switches this agent to its cluster, if that is the staged one.
     *
     * @return false if the new data was lost
     */
    private boolean switchToNewCluster(Deadline deadline) throws IOException, InterruptedException {
        // The manifest is gone if the agent was restarted during the cleanup, when the cluster had been checked.
        Optional<String> staged = restoredData.readManifest().map(RebuildManifest::clusterId);
        Optional<EtcdException> error = run.poller(POLL_INTERVAL)
                .poll(
                        deadline,
                        () -> hasLostData() ? Optional.empty() : trySwitchToNewCluster(staged),
                        Optional::isEmpty);
        if (error.isPresent()) {
            throw new IOException("etcd is not serving reads: " + error.get().getMessage(), error.get());
        }
        return !hasLostData();
    }

    private Optional<EtcdException> trySwitchToNewCluster(Optional<String> staged) {
        try {
            EtcdConnection member = localEtcd.connection();
            member.linearizableRead(CALL_TIMEOUT);
            MemberList members = member.members(CALL_TIMEOUT);
            if (staged.isPresent() && !staged.get().equals(members.clusterId().hex())) {
                otherCluster = members.clusterId();
                return Optional.empty();
            }
            run.setMember(members.clusterId(), member.status(CALL_TIMEOUT).memberId());
            disarmInheritedAlarms(member, members);
            otherClusters.switchTo(members);
            newMembers = members.voters();
            return Optional.empty();
        } catch (EtcdException e) {
            return Optional.of(e);
        }
    }

    /**
     * Disarms the alarms of members that no longer exist, which would block every write and every join. etcd raises
     * NOSPACE again if it still applies. CORRUPT in the member's own data is left to the operator, who may have chosen
     * the member that was at fault.
     */
    private void disarmInheritedAlarms(EtcdConnection member, MemberList members) throws EtcdException {
        try {
            for (Alarm alarm : member.alarms(CALL_TIMEOUT)) {
                if (members.find(alarm.member()).isEmpty() && alarm.isNoSpace()) {
                    member.disarm(alarm, CALL_TIMEOUT);
                    run.reportProgress("disarmed the alarm " + alarm.kind() + " of the old cluster");
                }
            }
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.PERMISSION_DENIED) {
                throw e;
            }
            // A retry would not help, and health reports an alarm that remains.
            log.warn("Cannot disarm the alarms of the old cluster: {}", e.getMessage());
        }
    }

    // ---- dry run ----

    /** Checks the gates and reports the state of each member and the planned steps. */
    @Override
    protected OperationResult dryRun() throws InterruptedException {
        OperationEvents events = run.events();
        enterDryRun();
        checkBackup();
        if (backup.isEmpty()
                && localEtcd.unit().findState().filter(UnitState::isDown).isPresent()
                && sources.source(backup).isReadable()) {
            checkIntegrity();
        }
        RebuildEvidence evidence = collectEvidence(backup, Optional.empty());
        evidence.context().peers().forEach(peer -> events.reportProgress(peer.describe()));
        try {
            events.setSource(check.describeSource(
                    evidence.context(),
                    check.readContents(
                            backup, restore.replacement().stagingEtcd().version())));
        } catch (EtcdException | IOException e) {
            // Without it, a client does not take this cluster for one that has yet to be rebuilt.
            events.reportProgress("cannot describe the data: " + e.getMessage());
        }
        List<GateView> gates = checkGates(evidence);
        if (Gate.containsOnly(GateId.NO_QUORUM, Gate.failed(gates))) {
            // A client that is going to stop the other members asks for its one consent before that.
            gates.add(RebuildGates.checkLoss(evidence.context(), run.node().memberName(), run.request())
                    .withCause(GateId.NO_QUORUM));
        }
        if (Gate.failed(gates).isEmpty() || !GateView.missingConsent(gates).isEmpty()) {
            events.enterPhase(Phase.STOP, "would stop etcd and restore the data; " + describeLoss(evidence));
            try {
                events.reportProgress(
                        restoredData.canBumpRevision()
                                ? "would bump the revision and mark it as compacted,"
                                        + " so that watch clients resynchronize"
                                : "would not bump the revision (requires etcd 3.4.27+ or 3.5.10+),"
                                        + " so all watch clients would need a restart");
            } catch (IOException e) {
                return OperationResult.of(
                                OperationState.FAILED,
                                Notice.of("Dry run failed.").withDetail(FileErrors.describe(e)))
                        .withGates(gates);
            }
            events.enterPhase(Phase.MOVE_ASIDE, "would install the restored data and keep the old data");
            events.enterPhase(Phase.START, "would start etcd as the only member of a new cluster");
        }
        return dryRunResult(gates);
    }
}
