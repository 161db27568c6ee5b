package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.recover.DataComparison.ComparisonResult;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives this host a new member: removes the dead member, if any, and adds a new one, which copies its data from the other
 * members. A recovery and a join differ in how they find that cluster and that member, and in what a failure restores.
 * Every step after the point of no return is idempotent, so a restarted agent can resume at the checkpoint's phase.
 *
 * <ul>
 *   <li>From {@link Phase#REMOVE} until the new data is installed, a start inhibitor makes every start of the unit exit
 *       immediately. The unit therefore never bootstraps a cluster, and never runs at the same time as the
 *       {@link StagingEtcd}.
 *   <li>The old data stays in place until the new data is complete.
 *   <li>The log of a listed member is never deleted. The leader assumes that a member keeps the entries it has
 *       acknowledged, and a member that has lost them panics. After an interrupted bootstrap, the learner is removed
 *       before its data is deleted.
 *   <li>Once the local WAL belongs to the new member, the WAL is never moved, even if that member was added manually.
 *   <li>A failed attempt ends the operation unless the new member may be a voter. The learner and the disruption
 *       record are then removed, so that this host does not block the rest of the cluster.
 *   <li>If the new member loses its data, the operation ends even if that member is a voter. Otherwise the operation
 *       would block the member's recovery. It also ends if the cluster is rebuilt after the new data was installed.
 * </ul>
 */
abstract class MemberReplacement extends ResumableOperation {

    private static final Logger log = LoggerFactory.getLogger(MemberReplacement.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    /** The interval between data checks of an unresponsive new member. A check may read the whole WAL. */
    private static final Duration DATA_CHECK_INTERVAL = Duration.ofSeconds(15);

    /** How often the staging etcd may be started. It exits if a peer has not applied the membership change yet. */
    private static final int MAX_STAGING_STARTS = 5;

    private static final Duration STAGING_RETRY_DELAY = Duration.ofSeconds(1);
    private static final Duration STAGING_STOP_TIMEOUT = Duration.ofSeconds(30);

    /** The phases of a replacement, in execution order. */
    private static final List<Phase> PHASES = List.of(
            Phase.REMOVE,
            Phase.ADD,
            Phase.BOOTSTRAP,
            Phase.MOVE_ASIDE,
            Phase.START,
            Phase.CATCH_UP,
            Phase.PROMOTE,
            Phase.VERIFY,
            Phase.COMPARE,
            Phase.CLEANUP);

    private static final String SUPERSEDED =
            "The cluster has lost its quorum, and another cluster is live on its hosts.";

    /** Thrown to end the current attempt. The operation is then undone if possible, and otherwise resumed later. */
    static final class RetryLaterException extends Exception {

        private static final long serialVersionUID = 1;

        RetryLaterException(String message) {
            super(message);
        }

        RetryLaterException(String action, Exception cause) {
            super(action + ": " + cause.getMessage(), cause);
        }
    }

    /** An idempotent change to the cluster. */
    private interface Step {
        void run() throws EtcdException, RetryLaterException, InterruptedException;
    }

    final ReplacementServices replacement;
    final MemberData memberData;

    private volatile boolean awaitingAcknowledgment;
    private volatile boolean acknowledged;

    private boolean newDataLost;
    private @Nullable Deadline nextDataCheck;

    MemberReplacement(OperationRun run, OperationServices services, ReplacementServices replacement) {
        super(run, services);
        this.replacement = replacement;
        this.memberData = replacement.memberData();
    }

    // ---- what differs between a recovery and a join ----

    /** Checks the gates under the restart lock, writes the disruption record, and passes the point of no return. */
    abstract ReplacementPlan prepare() throws OperationAbortedException, InterruptedException;

    /** Undoes {@link #prepare}. Neither the members nor the data have been changed. */
    @Override
    protected abstract OperationResult abort(OperationAbortedException cause);

    /** Checks that the member to remove is still dead after an interruption. Returns the attempt's result if not. */
    abstract Optional<OperationResult> recheckRemoval() throws InterruptedException;

    /** Throws if the member must not be added. Called before each attempt to add it. */
    void beforeAdd(ReplacementContext context) throws RetryLaterException {}

    /** Returns the attempt's result after etcd has refused to add the member because the given voters are down. */
    abstract OperationResult onAddRefused(List<Member> downVoters) throws RetryLaterException;

    /** Runs a subclass's steps once the member has been added, while no etcd is running on this host. */
    void beforeBootstrap() throws RetryLaterException, InterruptedException {}

    /**
     * Cleans up after a failed attempt and returns its result. Not called if the new member may be a voter.
     *
     * @param cluster a view whose member list is confirmed by a quorum
     * @param learner the new member, if it has been added
     */
    abstract OperationResult undo(String cause, ClusterView cluster, Optional<Member> learner)
            throws InterruptedException;

    /** Returns whether the new member is added as a learner, which a failed attempt can always remove again. */
    boolean addsLearner(ReplacementContext context) {
        return context.supportsLearners();
    }

    /** Returns the start of the result's summary, such as "etcd-1 has joined the cluster". */
    abstract String describeOutcome();

    /**
     * Runs a subclass's last steps once the new member is healthy, under the disruption record. Must be idempotent.
     *
     * @return the result to report
     */
    OperationResult beforeCleanup(OperationResult result) {
        return result;
    }

    // ---- the procedure ----

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        return run.checkpoint().isCommittedMembershipChange() ? resume() : start(prepare());
    }

    /** Starts the replacement. This is the point of no return. */
    private OperationResult start(ReplacementPlan plan) throws InterruptedException {
        setPlan(plan);
        try {
            blockStartIfEmpty();
        } catch (IOException e) {
            // The next step tries again and reports a failure.
            log.warn("Cannot block etcd from starting: {}", e.toString());
        }
        try {
            run.advanceDurably(
                    Phase.REMOVE,
                    plan.removed().isEmpty()
                            ? "stopping etcd and preventing it from starting"
                            : "removing the dead member from the cluster");
            run.takeOverRecord();
        } catch (OperationStoreException | CoordinationException e) {
            // The write may have succeeded despite the error. If it did not, crash recovery has nothing to undo.
            return unfinished("Cannot save the replacement plan: " + e.getMessage());
        }
        return replace();
    }

    /** Takes the disruption record again, and goes on where a failure or an agent restart has interrupted. */
    private OperationResult resume() throws InterruptedException {
        Phase phase = run.checkpoint().phase();
        run.events().enterPhase(phase, "going on after an interruption");
        run.reportProgress("resuming in phase " + phase.wireName());
        plan().added().ifPresent(run::setMember);
        try {
            stop.restoreRecord();
        } catch (CoordinationException | OperationAbortedException e) {
            String cause = "Cannot restore the disruption record: " + e.getMessage();
            return isSuperseded(observer.observeCluster()) ? handleFailure(cause) : unfinished(cause);
        }
        Optional<OperationResult> blocked = recheckRemoval();
        return blocked.isPresent() ? blocked.get() : replace();
    }

    /** Reports what a dry run would do once the dead member has been removed. */
    final void reportPlan(String addition) {
        run.events().enterPhase(Phase.ADD, addition);
        run.events().enterPhase(Phase.BOOTSTRAP, "would copy the cluster's data, keep the old data, and start etcd");
    }

    /**
     * Writes the disruption record. An existing one of the replaced member is left unchanged until the point of no return.
     */
    final void writeOrReuseRecord() throws OperationAbortedException {
        try {
            Optional<Disruption> existing = run.findRecord();
            if (existing.isPresent()) {
                run.enterPhase(
                        Phase.RECORD,
                        "reusing the disruption record of this member: "
                                + existing.get().describe());
            } else {
                stop.writeRecord();
            }
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /** Continues at the phase in the checkpoint. */
    final OperationResult replace() throws InterruptedException {
        try {
            requireNotRemoved();
            if (isBefore(Phase.START)) {
                // From the start phase on, only MemberStart arms the timer. If the agent cannot start etcd, the timer
                // must fire instead of being postponed by every attempt.
                run.timerRenewal().arm();
                List<Member> downVoters = replaceData(memberData.directory());
                if (!downVoters.isEmpty()) {
                    return onAddRefused(downVoters);
                }
            }
            if (isBefore(Phase.VERIFY)) {
                run.advance(Phase.START, "starting etcd");
                MemberStart memberStart = lifecycle.newStart(run);
                memberStart.startIfNotRunning();
                awaitCaughtUp(memberStart);
                if (!plan().staysLearner()) {
                    promote();
                }
            }
            return verify();
        } catch (RetryLaterException e) {
            return handleFailure(String.valueOf(e.getMessage()));
        } catch (IOException e) {
            return handleFailure("Cannot replace the data: " + FileErrors.describe(e));
        }
    }

    /** Undoes a failed attempt if that is safe. Otherwise, the engine resumes the operation later. */
    OperationResult handleFailure(String cause) throws InterruptedException {
        ClusterView cluster = observer.observeCluster();
        if (isSuperseded(cluster)) {
            // The disruption record stays in the old cluster, which has no quorum to remove it.
            run.timerRenewal().disarm();
            return run.fail(Notice.of(run.checkpoint().kind().displayName() + " failed.")
                    .withDetail(SUPERSEDED));
        }
        if (cluster.members().isEmpty() || cluster.isListUnconfirmed()) {
            return unfinished(cause);
        }
        Optional<Member> newMember = findNewMember(cluster);
        if (canRemove(newMember)) {
            return undo(cause, cluster, newMember);
        }
        if (!newDataLost) {
            return unfinished(cause);
        }
        return lifecycle.finish(
                run,
                OperationResult.of(
                        OperationState.FAILED,
                        Notice.of(run.checkpoint().kind().displayName() + " failed after the new member was added.")
                                .withDetail(cause)));
    }

    /**
     * Returns the member that was added for this node. It is also looked up by peer URL, because the MemberAdd response
     * may have been lost.
     */
    private Optional<Member> findNewMember(ClusterView cluster) {
        return plan().added()
                .flatMap(cluster::find)
                .or(() -> findContext(cluster).flatMap(context -> context.newMember(plan())));
    }

    /**
     * Returns whether the new member can be removed safely. A voter may be needed for the quorum, and a promotion that
     * has timed out may still take effect.
     */
    private boolean canRemove(Optional<Member> newMember) {
        return newMember.isEmpty()
                || (newMember.get().learner() && run.checkpoint().phase() != Phase.PROMOTE);
    }

    /**
     * Replaces the local data with that of a new member, and removes the start inhibitor.
     *
     * @return the down voters that prevent adding the member, or an empty list on success
     */
    private List<Member> replaceData(DataDirectory data) throws RetryLaterException, IOException, InterruptedException {
        if (run.checkpoint().phase() == Phase.MOVE_ASIDE && data.hasStagedData()) {
            stopAndBlockStart(data, blockReason());
            installStagedData(data);
        } else if (hasJoined(data)) {
            data.unblockStart();
        } else {
            stopAndBlockStart(data, blockReason());
            removeDeadMember();
            advanceDurably(Phase.ADD, "adding this node to the cluster");
            removeInterruptedLearner(data);
            // Read the member list before adding the member. Without learners, a single-member cluster loses its quorum
            // until the second member has started.
            String initialCluster = awaitContext().initialCluster();
            List<Member> downVoters = addNewMember();
            if (!downVoters.isEmpty()) {
                return downVoters;
            }
            beforeBootstrap();
            bootstrap(data, initialCluster);
            advanceDurably(Phase.MOVE_ASIDE, "installing the new data");
            stopAndBlockStart(data, blockReason());
            installStagedData(data);
        }
        data.deleteStaging();
        return List.of();
    }

    /** Acknowledges a reported data mismatch. Returns false if there is none. May be called from any thread. */
    @Override
    public boolean acknowledge() {
        if (!awaitingAcknowledgment) {
            return false;
        }
        acknowledged = true;
        return true;
    }

    ReplacementPlan plan() {
        return Objects.requireNonNull(run.checkpoint().replacement(), "The checkpoint has no replacement plan");
    }

    private void setPlan(ReplacementPlan plan) {
        run.updateCheckpoint(checkpoint -> checkpoint.withReplacement(plan));
    }

    private boolean isBefore(Phase phase) {
        return PHASES.indexOf(run.checkpoint().phase()) < PHASES.indexOf(phase);
    }

    @Override
    protected final OperationResult unfinished(String cause) {
        OperationResult result = super.unfinished(cause).withDetail("Other restarts are blocked in the meantime.");
        // Until its promotion, a failed attempt removes a learner by itself.
        boolean voter = plan().added()
                .flatMap(localEtcd.latestView()::find)
                .filter(member -> !member.learner())
                .isPresent();
        if (plan().added().isEmpty() || (isBefore(Phase.PROMOTE) && !voter)) {
            return result;
        }
        NextStep abort = etcdctl(
                "To abort, remove the new member",
                "member",
                "remove",
                plan().added().get().hex());
        return result.withNotice(result.notice().withNext(abort.optional()));
    }

    // ---- remove the dead member ----

    /** Fails if the new member was removed. An operator may have replaced this host in the meantime. */
    private void requireNotRemoved() throws RetryLaterException, InterruptedException {
        if (awaitContext().wasNewMemberRemoved(plan())) {
            throw new RetryLaterException(run.node().label() + " was removed from the cluster while joining.");
        }
    }

    /**
     * Returns whether the local data already belongs to the new member, in which case the recovery keeps that data. An
     * operator may have replaced the dead member manually while the agent was down.
     */
    private boolean hasJoined(DataDirectory data) throws RetryLaterException, InterruptedException {
        Member member = awaitContext().newMember(plan()).orElse(null);
        if (member == null || !belongsTo(data, member.id())) {
            return false;
        }
        adopt(member);
        run.reportProgress("the local data already belongs to " + run.node().label() + " and is left in place");
        return true;
    }

    private static boolean belongsTo(DataDirectory data, MemberId id) {
        return LocalData.read(data.walPath()).belongsTo(id);
    }

    private void adopt(Member member) {
        setPlan(plan().withAdded(member.id().hex()));
        run.switchToMember(member.id());
    }

    private String blockReason() {
        return run.checkpoint().kind().displayName() + " has not installed the new data yet.";
    }

    /**
     * Creates the start inhibitor early if etcd has no WAL, because etcd would bootstrap a cluster at its next start.
     */
    void blockStartIfEmpty() throws IOException {
        DataDirectory data = memberData.directory();
        if (LocalData.read(data.walPath()).isAbsent() && data.startBlockReason().isEmpty()) {
            data.blockStart(run.id(), blockReason());
        }
    }

    /**
     * Creates the start inhibitor before stopping etcd, because a reboot, the rescue timer or an operator can start the
     * unit at any time.
     */
    void stopAndBlockStart(DataDirectory data, String reason)
            throws RetryLaterException, IOException, InterruptedException {
        data.blockStart(run.id(), reason);
        try {
            lifecycle.stopEtcd(run);
        } catch (UnitException e) {
            throw new RetryLaterException("Cannot stop etcd", e);
        }
    }

    private void advanceDurably(Phase phase, String message) throws RetryLaterException {
        try {
            run.advanceDurably(phase, message);
        } catch (OperationStoreException e) {
            throw new RetryLaterException("Cannot enter phase " + phase.wireName(), e);
        }
    }

    /** Removes the dead member. The caller has just checked the gates. */
    private void removeDeadMember() throws RetryLaterException, InterruptedException {
        ReplacementPlan plan = plan();
        retry("remove the dead member", () -> {
            Optional<Member> deadMember = awaitContext().memberToRemove(plan);
            if (deadMember.isPresent()) {
                removeMember(deadMember.get().id());
            }
        });
    }

    private void removeMember(MemberId id) throws EtcdException {
        services.etcd().call(CALL_TIMEOUT, (member, timeout) -> member.removeMember(id, timeout));
    }

    // ---- add the new member ----

    /** Adds this node to the cluster. Returns the down voters that prevent this, or an empty list on success. */
    private List<Member> addNewMember() throws RetryLaterException, InterruptedException {
        List<Member> downVoters = new ArrayList<>();
        retry("add the new member", () -> {
            ReplacementContext context = awaitContext();
            Optional<Member> existingMember = context.newMember(plan());
            Member addedMember;
            if (existingMember.isPresent()) {
                addedMember = existingMember.get();
            } else {
                beforeAdd(context);
                List<URI> urls = context.configuredMember().peerUrls();
                if (context.cluster().statuses().findAny().isEmpty()) {
                    throw new EtcdException(EtcdException.Kind.UNREACHABLE, "no member has reported its version");
                }
                boolean asLearner = addsLearner(context);
                try {
                    addedMember = services.etcd()
                            .call(CALL_TIMEOUT, (member, timeout) -> member.addMember(urls, asLearner, timeout));
                } catch (EtcdException e) {
                    downVoters.addAll(awaitContext().votersBlockingAdd(plan()));
                    if (downVoters.isEmpty()) {
                        throw e;
                    }
                    return;
                }
            }
            adopt(addedMember);
            advanceDurably(
                    Phase.ADD,
                    "added " + run.node().label() + (addedMember.learner() ? " as a learner" : " as a voter"));
        });
        return downVoters;
    }

    /**
     * Removes a learner that was started by an interrupted attempt. etcd cannot reliably resume on a WAL that does not
     * contain the member list yet, so the bootstrap starts over with a new learner.
     */
    private void removeInterruptedLearner(DataDirectory data) throws RetryLaterException, InterruptedException {
        ReplacementContext context = awaitContext();
        Member member = findNewMember(context.cluster()).orElse(null);
        // The peer URL in the settings may have been corrected since the member was added.
        boolean hasCurrentUrl = context.newMember(plan()).isPresent();
        if (member == null || (hasCurrentUrl && !member.isStarted() && !belongsTo(data.staging(), member.id()))) {
            return;
        }
        if (!member.learner()) {
            // The quorum may depend on a new voter, so keep the member and its data.
            if (belongsTo(data.staging(), member.id())) {
                return;
            }
            throw new RetryLaterException(
                    member.label()
                            + " was added for this node, but its data is not on this host. Restore its data or remove that member.");
        }
        // Write the checkpoint first, so that a restarted agent does not attribute the removal to an operator.
        setPlan(plan().withAdded(null));
        advanceDurably(Phase.ADD, "removing the learner " + member.id().hex() + " of an interrupted attempt");
        removeLearner(member);
    }

    /** Removes the learner that was added for this node. */
    void removeLearner(Member member) throws RetryLaterException, InterruptedException {
        retry("remove the learner", () -> {
            if (awaitContext().cluster().find(member.id()).isPresent()) {
                removeMember(member.id());
            }
        });
        setPlan(plan().withAdded(null));
    }

    // ---- create the new member's data ----

    /** Runs the staging etcd until it has received the cluster's data. */
    private void bootstrap(DataDirectory data, String initialCluster)
            throws RetryLaterException, IOException, InterruptedException {
        advanceDurably(Phase.BOOTSTRAP, "copying the cluster's data into a staging directory");
        if (!belongsTo(data.staging(), run.node().member())) {
            data.deleteStaging();
        }
        data.createStaging();
        long expectedBytes = observer.observeCluster()
                .statuses()
                .filter(MemberStatus::isLeader)
                .mapToLong(MemberStatus::dbSize)
                .max()
                .orElse(0);
        for (int attempt = 1; ; attempt++) {
            try (StagingEtcd.Instance instance = replacement.stagingEtcd().start(data, initialCluster)) {
                if (awaitReady(instance, expectedBytes)) {
                    instance.requestStop();
                    poller().poll(run.time().after(STAGING_STOP_TIMEOUT), instance::isRunning, running -> !running);
                    return;
                }
                if (attempt == MAX_STAGING_STARTS
                        || belongsTo(data.staging(), run.node().member())) {
                    throw stagingFailure("The staging etcd exited while copying the data.", instance);
                }
            }
            sleep(STAGING_RETRY_DELAY);
        }
    }

    /**
     * Waits until the staging etcd is ready. Returns false if it exits first. There is no overall timeout, because the
     * duration depends on the database size.
     */
    private boolean awaitReady(StagingEtcd.Instance instance, long expectedBytes)
            throws RetryLaterException, IOException, InterruptedException {
        long startNanos = run.time().nanos();
        long maxBytes = memberData.sizeBytes();
        ProgressReporter reporter = new ProgressReporter(run);
        Deadline deadline = newDeadline();
        while (!instance.isReady()) {
            if (!instance.isRunning()) {
                return false;
            }
            long bytes = memberData.sizeBytes();
            if (bytes > maxBytes) {
                maxBytes = bytes;
                deadline = newDeadline();
            }
            if (deadline.isExpired()) {
                throw stagingFailure(
                        "No data has arrived from the leader for "
                                + Durations.format(lifecycle.verifyTimeout())
                                + ". Check that the other members can reach this host's peer URL.",
                        instance);
            }
            reporter.reportIfDue(() -> {
                Duration elapsed = Duration.ofNanos(run.time().nanos() - startNanos);
                return "staged "
                        + new TransferProgress(memberData.stagedDatabaseBytes(), expectedBytes, elapsed).describe();
            });
            sleep(POLL_INTERVAL);
        }
        return true;
    }

    private void installStagedData(DataDirectory data) throws IOException {
        data.installStaged(run.checkpoint().oldDataSuffix());
        memberData.findMovedAside(run.checkpoint()).forEach(path -> log.info("The old data is in {}", path));
    }

    // ---- start the new member ----

    /** Returns whether the new member is down because the data that was installed for it is missing or unusable. */
    private boolean hasLostData(HealthObservation observation) {
        MemberId id = run.node().member();
        if (observation.cluster().status(id).isPresent()) {
            nextDataCheck = null;
        } else if (nextDataCheck == null) {
            nextDataCheck = run.time().after(DATA_CHECK_INTERVAL);
        } else if (nextDataCheck.isExpired()) {
            newDataLost = isDataUnusable(id, observation);
            nextDataCheck = run.time().after(DATA_CHECK_INTERVAL);
        }
        return newDataLost;
    }

    private boolean isDataUnusable(MemberId id, HealthObservation observation) {
        try {
            LocalData data = LocalData.read(memberData.directory().walPath());
            if (!data.belongsTo(id)) {
                return !data.isUnreadable();
            }
        } catch (IOException e) {
            log.warn("Cannot read the WAL of the new member: {}", e.toString());
            return false;
        }
        // Until the new member has responded, the diagnosis may refer to the replaced member.
        return observation.cluster().localId().orElse(id).equals(id)
                && services.assessor().assess(observation).needsNewData();
    }

    /** Returns whether the new member was installed for a cluster that has since been replaced. */
    final boolean isSuperseded(ClusterView cluster) {
        return run.checkpoint().hasReachedStart() && cluster.successor().isPresent();
    }

    private void requireNotSuperseded(ClusterView cluster) throws RetryLaterException {
        if (isSuperseded(cluster)) {
            throw new RetryLaterException(SUPERSEDED);
        }
    }

    /** Fails if the new member cannot become healthy, however long the operation waits. */
    private void requireViable(HealthObservation observation) throws RetryLaterException {
        requireNotSuperseded(observation.cluster());
        if (hasLostData(observation)) {
            throw dataLostException();
        }
    }

    private RetryLaterException dataLostException() {
        return new RetryLaterException("The data of " + run.node().label() + " is missing or unusable.");
    }

    /** Keeps etcd running until the new member is healthy. Returns the gates that still fail at the deadline. */
    private List<GateView> awaitHealthy(MemberStart memberStart) throws RetryLaterException, InterruptedException {
        List<GateView> failedGates = memberStart.startAndAwaitHealthy(
                newDeadline(), observation -> isSuperseded(observation.cluster()) || hasLostData(observation));
        if (newDataLost) {
            throw dataLostException();
        }
        if (!failedGates.isEmpty()) {
            requireNotSuperseded(observer.observeCluster());
        }
        return failedGates;
    }

    /** Waits until the new member has fully caught up. etcd itself would allow the promotion at 90% of the log. */
    private void awaitCaughtUp(MemberStart memberStart) throws RetryLaterException, InterruptedException {
        run.advance(Phase.CATCH_UP, "waiting for the new member to catch up");
        CatchUp catchUp = new CatchUp(run.node().member());
        Deadline settleDeadline = null;
        ProgressReporter reporter = new ProgressReporter(run);
        Deadline deadline = newDeadline();
        while (true) {
            run.sleep(POLL_INTERVAL);
            HealthObservation observation = observer.observe();
            requireViable(observation);
            ClusterView cluster = observation.cluster();
            CatchUp.Progress progress = catchUp.update(cluster, memberData.sizeBytes());
            if (!progress.done()) {
                settleDeadline = null;
            } else if (settleDeadline == null) {
                settleDeadline = run.time().after(settleTimeBeforePromotion(cluster));
                deadline = run.time().after(settleTimeBeforePromotion(cluster).plus(lifecycle.verifyTimeout()));
            }
            if (settleDeadline != null && settleDeadline.isExpired()) {
                return;
            }
            memberStart.ensureRunning();
            if (progress.progressed() && settleDeadline == null) {
                deadline = newDeadline();
            }
            if (deadline.isExpired()) {
                throw new RetryLaterException(run.node().label() + " has made no progress for "
                        + Durations.format(lifecycle.verifyTimeout()) + ": " + progress.message());
            }
            reporter.reportIfDue(progress::message);
        }
    }

    /**
     * Returns how long a learner must keep responding before its promotion. The second voter becomes part of every
     * quorum, so a unit that fails soon after its start would take the cluster down.
     */
    private Duration settleTimeBeforePromotion(ClusterView cluster) {
        int voters = cluster.members().map(list -> list.voters().size()).orElse(1);
        return voters == 1 ? Duration.ofMillis(run.checkpoint().settleMillis()) : Duration.ZERO;
    }

    private RetryLaterException stagingFailure(String message, StagingEtcd.Instance instance) throws IOException {
        run.events().reportOutput("staging etcd", instance.lastMessage());
        return new RetryLaterException(
                message + " The agent's log on that member's host has etcd's last line, after 'staging etcd:'");
    }

    private void promote() throws RetryLaterException, InterruptedException {
        run.advance(Phase.PROMOTE, "promoting " + run.node().label() + " to a voter");
        MemberId id = run.node().member();
        retry("promote the new member", () -> {
            ClusterView cluster = awaitContext().cluster();
            Member entry = cluster.find(id)
                    .orElseThrow(() -> new RetryLaterException(
                            run.node().label() + " was removed from the cluster while joining."));
            if (entry.learner()) {
                // Call the leader directly. Before etcd 3.5.28 and 3.6.6, a follower cannot forward this request if
                // authentication is enabled.
                URI leader = cluster.observations().stream()
                        .filter(MemberObservation::isLeader)
                        .flatMap(observation -> observation.endpoint().stream())
                        .findFirst()
                        .orElseThrow(() -> new EtcdException(EtcdException.Kind.NO_LEADER, "no leader is reachable"));
                services.connections().get(leader).promoteMember(id, CALL_TIMEOUT);
            }
        });
    }

    private OperationResult verify() throws RetryLaterException, InterruptedException {
        run.advance(Phase.VERIFY, "waiting for the member to become healthy");
        List<GateView> failedGates = awaitHealthy(lifecycle.newStart(run));
        if (!failedGates.isEmpty()) {
            return unfinished(run.node().label() + " has joined the cluster but is not healthy.")
                    .withGates(failedGates);
        }
        if (!plan().staysLearner()) {
            return compareData();
        }
        // The data is not compared, because a learner does not serve HashKV.
        return finish(
                OperationState.SUCCEEDED,
                Notice.of(describeOutcome() + " and remains a learner.")
                        .withNext(etcdctl(
                                "To promote it",
                                "member",
                                "promote",
                                run.node().member().hex())));
    }

    // ---- compare the data ----

    /** Compares the data with that of a peer. A mismatch blocks all restarts until an operator acknowledges it. */
    private OperationResult compareData() throws RetryLaterException, InterruptedException {
        run.advance(Phase.COMPARE, "comparing the data with another member");
        ComparisonResult result = compare();
        Notice successNotice = Notice.of(describeOutcome() + " and is healthy.");
        if (result instanceof ComparisonResult.Equal equal) {
            return finish(
                    OperationState.SUCCEEDED,
                    successNotice.withDetail(
                            "Its data matches that of " + equal.peer() + " at revision " + equal.revision() + "."));
        }
        MemberStart memberStart = lifecycle.newStart(run);
        if (result instanceof ComparisonResult.Inconclusive inconclusive) {
            // etcd may have crashed during the first full scan of its database file.
            List<GateView> failedGates = awaitHealthy(memberStart);
            if (!failedGates.isEmpty()) {
                return unfinished(run.node().label() + " is no longer healthy.").withGates(failedGates);
            }
            return finish(
                    OperationState.SUCCEEDED,
                    successNotice
                            .withDetail("Cannot compare its data with another member: " + inconclusive.reason())
                            .withNext(compareHashesStep()));
        }
        String mismatch = ((ComparisonResult.Mismatch) result).message();
        Notice mismatchNotice = Notice.of("Data mismatch. " + mismatch)
                .withDetail("Restarts are blocked. Find the cause before restarting or removing any member.")
                .withNext(compareHashesStep())
                .withNext(
                        NextStep.here("To accept the mismatch and allow restarts", Call.of(Call.Kind.CANCEL, run.id()))
                                .onlyIf(NextStep.Condition.LOSS_ACCEPTED));
        awaitingAcknowledgment = true;
        while (!acknowledged) {
            run.reportProgress(mismatchNotice.text());
            memberStart.ensureRunning();
            run.sleep(ProgressReporter.REPORT_INTERVAL);
        }
        return finish(
                OperationState.FAILED,
                Notice.of(describeOutcome() + ", but its data differs from that of the other members.")
                        .withDetail(mismatch)
                        .withDetail("An operator acknowledged the mismatch."));
    }

    private NextStep compareHashesStep() {
        return etcdctl(
                "To compare the hashes (add --rev to use one revision for all members)",
                "--command-timeout=10m",
                "endpoint",
                "hashkv");
    }

    private NextStep etcdctl(String purpose, String... arguments) {
        return localEtcd
                .spelling()
                .here(purpose, localEtcd.etcdctl(Optional.empty()).with(arguments));
    }

    /**
     * Compares the data, retrying inconclusive results until the deadline. Hashing blocks writes, so the delay before
     * each retry equals the duration of the previous attempt.
     */
    private ComparisonResult compare() throws RetryLaterException, InterruptedException {
        MemberId memberId = run.node().member();
        Deadline deadline = newDeadline();
        while (true) {
            long startNanos = run.time().nanos();
            ClusterView cluster = awaitContext().cluster();
            CompletableFuture<ComparisonResult> future = new CompletableFuture<>();
            run.callWithHeartbeat(
                    "compare",
                    () -> future.complete(DataComparison.compare(memberId, cluster, services.connections())));
            ComparisonResult result = future.join();
            if (!(result instanceof ComparisonResult.Inconclusive inconclusive) || deadline.isExpired()) {
                return result;
            }
            requireViable(observer.observe());
            run.reportProgress("retrying: " + inconclusive.reason());
            Deadline nextAttempt = run.time().after(Duration.ofNanos(run.time().nanos() - startNanos));
            do {
                sleep(POLL_INTERVAL);
            } while (!nextAttempt.isExpired());
        }
    }

    private OperationResult finish(OperationState state, Notice outcome) {
        OperationResult result = beforeCleanup(OperationResult.of(state, outcome));
        List<Path> oldDataPaths = memberData.findMovedAside(run.checkpoint());
        Notice notice = result.notice()
                .withDetails(oldDataPaths.stream()
                        .map(path -> "The old data was preserved: " + path)
                        .toList());
        if (!oldDataPaths.isEmpty() && !run.checkpoint().oldDataRedundant()) {
            notice = notice.withDetail("Keep the old data: it may have writes that the cluster lacks.");
        } else if (!oldDataPaths.isEmpty()) {
            notice = notice.withNext(NextStep.here(
                            "When you no longer need the old data", new Shell(MemberData.deleteCommand(oldDataPaths)))
                    .optional());
        }
        return lifecycle.finish(run, result.withNotice(notice));
    }

    // ---- retries ----

    /**
     * Retries a step until it succeeds. If a response is lost, the next attempt detects whether the call took effect.
     */
    private void retry(String action, Step step) throws RetryLaterException, InterruptedException {
        Optional<EtcdException> error = poller().poll(newDeadline(), () -> attempt(step), Optional::isEmpty);
        if (error.isPresent()) {
            throw new RetryLaterException(
                    "Cannot " + action + " within " + Durations.format(lifecycle.verifyTimeout()), error.get());
        }
    }

    private Optional<EtcdException> attempt(Step step) throws RetryLaterException, InterruptedException {
        try {
            step.run();
            return Optional.empty();
        } catch (EtcdException e) {
            run.reportProgress("retrying: " + e.getMessage());
            return Optional.of(e);
        }
    }

    /** Waits for a quorum-confirmed member list and returns the resulting context. */
    private ReplacementContext awaitContext() throws RetryLaterException, InterruptedException {
        return poller().pollUntilPresent(newDeadline(), this::observeConfirmedContext)
                .orElseThrow(() -> new RetryLaterException("Cannot read the member list without a quorum."));
    }

    private Optional<ReplacementContext> observeConfirmedContext() throws RetryLaterException {
        ClusterView cluster = observer.observeCluster();
        requireNotSuperseded(cluster);
        return findContext(cluster).filter(context -> !cluster.isListUnconfirmed());
    }

    /** Returns the context for a view, or empty if it has no member list or etcd's settings are unavailable. */
    final Optional<ReplacementContext> findContext(ClusterView cluster) {
        return localEtcd
                .configuredMember()
                .filter(member -> cluster.members().isPresent())
                .map(member -> new ReplacementContext(member, cluster));
    }

    /** Returns the deadline by which a step must make progress. */
    private Deadline newDeadline() {
        return run.time().after(lifecycle.verifyTimeout());
    }

    private Poller poller() {
        return Poller.of(this::sleep, POLL_INTERVAL);
    }

    /** Sleeps, and renews the rescue timer so that it does not start etcd in the meantime. */
    private void sleep(Duration duration) throws InterruptedException {
        run.timerRenewal().renewIfDue();
        run.sleep(duration);
    }
}
