package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.space.OfflineDefragmenter;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.UnfinishedRun;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entry point for rollouts on this agent. A background thread reads the latest rollout on every change and every
 * few seconds, and advances it. Rollouts can be started, paused, resumed and aborted on any node, because these actions
 * only change the state in etcd.
 */
public final class Rollouts implements AutoCloseable {

    /**
     * How long a step waits for its gates to pass. A gate may fail briefly after the previous member has restarted,
     * which must not fail the rollout.
     */
    public static final Duration DEFAULT_GATE_TIMEOUT = Duration.ofSeconds(60);

    private static final Logger log = LoggerFactory.getLogger(Rollouts.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    /** The poll interval until the local member is identified. Nothing can be read from etcd before that. */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(300);

    /** The poll interval after a failure, while a caller is waiting. */
    private static final Duration RETRY_INTERVAL = Duration.ofMillis(50);

    /** How long a caller waits for the first poll that can succeed. It opens connections, and a busy host is slow at that. */
    private static final Duration FIRST_POLL_TIMEOUT = Duration.ofSeconds(3);

    /** Writes are retried because they conflict with the progress updates of other agents. */
    private static final int MAX_WRITE_ATTEMPTS = 10;

    private final RolloutStore store;
    private final RolloutPlanner planner;
    private final ClientRollouts clients;

    private final PreflightSurvey survey;

    private final RolloutHistory localHistory;
    private final AlarmPause alarmPause;

    // Used only by the loop thread.
    private final RolloutWorker worker;
    private final EndedRollouts endedRollouts;
    private @Nullable RolloutView lastRecorded;

    private final Supplier<Optional<LocalNode>> node;
    private final Time time;
    private final Loop loop;
    private final Subscribers subscribers = new Subscribers();
    private final DedupLogger statusLog = new DedupLogger(log);
    private final DedupLogger errorLog = new DedupLogger(log);

    private volatile boolean polledAsMember;
    private volatile @Nullable String formatError;
    private volatile @Nullable String lastError = "The rollout has not been read yet.";

    /**
     * Creates an instance that is idle until {@link #start}.
     *
     * @param gateTimeout how long a step waits for its gates to pass
     */
    public Rollouts(
            HostContext host,
            SharedState shared,
            AgentRegistry registry,
            Operations operations,
            OperationServices services,
            PreflightMonitor preflight,
            OfflineDefragmenter offline,
            Duration gateTimeout) {
        this.time = host.time();
        this.store = new RolloutStore(services.etcd(), shared, host.keys(), CALL_TIMEOUT, time);
        this.survey = new PreflightSurvey(shared, host.keys(), registry, preflight, offline, time);
        this.endedRollouts =
                new EndedRollouts(new AtomicFile(host.stateDirectory().resolve("ended-rollouts")));
        this.localHistory = new RolloutHistory(host.stateDirectory().resolve("rollouts.json"));
        this.node = services.localEtcd()::node;
        this.alarmPause = new AlarmPause(services.localEtcd()::latestView, services.observer(), time);
        this.loop = new Loop("rollout", this::poll, time);
        this.clients = new ClientRollouts(services, operations, time);
        this.planner = new RolloutPlanner(store, registry, operations, services, clients, survey, time);
        this.worker = new RolloutWorker(store, registry, operations, services, time, gateTimeout, loop::wake);
        store.addListener(loop::wake);
        survey.addListener(loop::wake);
    }

    public void start() {
        loop.start();
    }

    /**
     * Starts a rollout, which the agents or the caller then run. A dry run starts nothing and returns the planned order
     * and the results of all gates.
     */
    public RolloutView submit(RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        LocalNode local = node.get()
                .orElseThrow(() -> new RequestRefusedException(
                        Reason.NOT_READY, "The local etcd has not responded yet, so its member ID is unknown."));
        try {
            return request.dryRun()
                    ? planner.dryRun(local, request, requestedBy)
                    : onChanged(planner.start(local, request, requestedBy, key));
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e);
        }
    }

    /**
     * Pauses, resumes or aborts the current rollout. Does nothing if it is already in the target state.
     *
     * @param expectedId if present, the ID that the current rollout must have
     * @param pausedSince if present, the time at which the current pause must have started
     */
    public RolloutView change(
            Optional<String> expectedId,
            Optional<String> pausedSince,
            RolloutState target,
            String requestedBy,
            String reason)
            throws RequestRefusedException {
        String requester =
                node.get().map(local -> local.qualifyRequester(requestedBy)).orElse(requestedBy);
        Optional<String> id = expectedId;
        try {
            for (int attempt = 0; attempt < MAX_WRITE_ATTEMPTS; attempt++) {
                Rollout rollout = storeAlarmPause(current(id));
                if (pausedSince.isPresent()) {
                    rollout.requireSamePause(pausedSince.get());
                }
                Rollout updated = rollout.transitionTo(target, requester, reason, time.timestamp());
                if (updated.isRunning() && !rollout.isRunning()) {
                    planner.checkResume(updated);
                }
                Optional<Rollout> written = updated.equals(rollout) ? Optional.of(rollout) : store.write(updated);
                if (written.isPresent()) {
                    return onChanged(written.get());
                }
                id = Optional.of(rollout.id());
            }
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e);
        }
        throw new RequestRefusedException(Reason.CONFLICT, "The rollout is being modified concurrently. Try again.");
    }

    /** Notes the report of the client that runs the current rollout. */
    public RolloutView report(RolloutReport report) throws RequestRefusedException {
        try {
            for (int attempt = 0; attempt < MAX_WRITE_ATTEMPTS; attempt++) {
                Rollout rollout = current(Optional.of(report.rollout()));
                Rollout updated = ClientProgress.apply(rollout, report, time.timestamp());
                if (updated.clientLease() != null) {
                    updated = clients.renewLease(updated);
                }
                Optional<Rollout> written = updated.equals(rollout) ? Optional.of(rollout) : store.write(updated);
                if (written.isPresent()) {
                    return written.get().view();
                }
            }
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e);
        }
        throw new RequestRefusedException(Reason.NOT_READY, "The rollout is being modified concurrently. Try again.");
    }

    /** Returns the rollout with the pause that its clients have been shown. Otherwise a resume would find nothing to do. */
    private Rollout storeAlarmPause(Rollout rollout) throws RequestRefusedException {
        Rollout paused = alarmPause.findKnown(rollout).orElse(null);
        try {
            return paused == null ? rollout : store.write(paused).orElse(rollout);
        } catch (CoordinationException e) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    Notice.of("The rollout stays paused while etcd refuses writes.")
                            .withDetail(e.getMessage())
                            .withNext(NextStep.findCause()));
        }
    }

    /** Aborts this cluster's rollout if it is running or paused, and returns its ID. */
    public Optional<String> abortActive(String requestedBy, String reason) throws RequestRefusedException {
        Optional<String> id;
        try {
            id = read().filter(RolloutView::isActive).map(RolloutView::id);
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e);
        }
        if (id.isPresent()) {
            change(id, Optional.empty(), RolloutState.ABORTED, requestedBy, reason);
        }
        return id;
    }

    private Rollout current(Optional<String> expectedId) throws RequestRefusedException, CoordinationException {
        Rollout rollout = store.current()
                .orElseThrow(() -> new RequestRefusedException(Reason.NOT_FOUND, "This cluster has no rollouts."));
        if (expectedId.isPresent() && !expectedId.get().equals(rollout.id())) {
            throw rollout.conflict(
                    Notice.of("The current rollout is " + rollout.id() + ", not " + expectedId.get() + "."));
        }
        Optional<LocalNode> local = node.get();
        if (local.isPresent() && !rollout.belongsTo(local.get().cluster())) {
            throw new RequestRefusedException(
                    Reason.NOT_FOUND,
                    rollout.describeClusterMismatch(local.get().cluster()));
        }
        return rollout;
    }

    private RolloutView onChanged(Rollout rollout) {
        loop.wake();
        return rollout.view(store.leader());
    }

    /** Returns the latest rollout as of the last poll, or empty if there is none or it cannot be parsed. */
    public Optional<RolloutView> latest() {
        return formatError == null ? subscribers.latest() : Optional.empty();
    }

    /** Returns the running or paused rollout as of the last poll. */
    public Optional<RolloutView> active() {
        return latest().filter(RolloutView::isActive);
    }

    /** Returns what clients have left undone, as of the last poll. */
    public List<UnfinishedRun> unfinished() {
        return latest().map(UnfinishedRun::findAll).orElse(List.of());
    }

    /** Returns the parse error that causes the latest rollout to be ignored, or empty if there is none. */
    public Optional<String> formatError() {
        return Optional.ofNullable(formatError);
    }

    /** Returns the error of the last poll, or empty if it succeeded. */
    public Optional<String> lastError() {
        return Optional.ofNullable(lastError);
    }

    /**
     * Repeats a poll that has failed, and waits until one succeeds or the deadline expires. Just after the agent has
     * started or the quorum has returned, {@link #lastError} is about a state that has passed.
     */
    public void retryFailedPoll(Deadline deadline) throws InterruptedException {
        Poller poller = Poller.of(time, RETRY_INTERVAL);
        poller.poll(deadline, this::lastError, error -> error.isEmpty() || formatError != null, error -> loop.wake());
        poller.await(
                time.after(FIRST_POLL_TIMEOUT),
                () -> lastError == null || polledAsMember || node.get().isEmpty());
    }

    /** Returns the rollouts that this host has seen, without asking etcd. */
    public List<HistoryEntry> requests() {
        return localHistory.entries();
    }

    /** Reads the latest rollout of this cluster from etcd. */
    public Optional<RolloutView> read() throws CoordinationException {
        Optional<Rollout> stored = store.current();
        return toLocalView(stored.isEmpty() ? stored : Optional.of(clients.checkClient(stored.get())));
    }

    /** Reads one of this cluster's recent rollouts from etcd. */
    public Optional<RolloutView> read(String id) throws CoordinationException {
        return toLocalView(store.find(id));
    }

    /** Returns the rollout's view, or empty if it came from another cluster's backup and so will never change. */
    private Optional<RolloutView> toLocalView(Optional<Rollout> stored) {
        Optional<LocalNode> local = node.get();
        return stored.filter(rollout ->
                        local.isEmpty() || rollout.belongsTo(local.get().cluster()))
                .map(rollout -> alarmPause.show(rollout).view(store.leader()));
    }

    /** Returns the time since the last poll started, which the watchdog uses to detect a stuck thread. */
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    /**
     * Passes the latest rollout and every later change to the listener, which must not block.
     *
     * @return an action that unsubscribes the listener
     */
    public Runnable subscribe(Consumer<RolloutView> listener) {
        return subscribers.add(listener);
    }

    /** Holds the latest state of a rollout and publishes each state once to every subscriber. */
    static final class Subscribers {

        private final List<Consumer<RolloutView>> listeners = new CopyOnWriteArrayList<>();

        // Guarded by "this", so that each subscriber receives the states in order.
        private @Nullable RolloutView latest;

        synchronized Optional<RolloutView> latest() {
            return Optional.ofNullable(latest);
        }

        /** Discards the latest state once the cluster has no rollout of its own. */
        synchronized void clear() {
            latest = null;
        }

        synchronized void publish(RolloutView rollout) {
            if (!rollout.equals(latest)) {
                latest = rollout;
                listeners.forEach(listener -> listener.accept(rollout));
            }
        }

        synchronized Runnable add(Consumer<RolloutView> listener) {
            latest().ifPresent(listener);
            listeners.add(listener);
            return () -> listeners.remove(listener);
        }
    }

    private Duration poll() {
        Optional<LocalNode> local = node.get();

        local.ifPresent(localNode -> survey.respond(localNode.member()));
        try {
            Optional<Rollout> rollout = store.currentCached();
            // Use the cached value only if the rollout is idle.
            if (rollout.isPresent() && !rollout.get().view().isIdle()) {
                rollout = store.current();
            }
            process(rollout, local);
            lastError = null;
            formatError = null;
            errorLog.reset();
        } catch (CoordinationException e) {
            errorLog.info("{}", e.getMessage());
            lastError = e.getMessage();
            formatError = e instanceof CoordinationException.UnsupportedFormatException ? e.getMessage() : null;
            if (formatError != null) {
                // It may have been paused or aborted.
                worker.cancelStep("the rollout cannot be read");
            }
        } catch (RuntimeException e) {
            lastError = "Cannot continue the rollout because of an internal error: " + e;
            throw e;
        }
        if (local.isPresent()) {
            polledAsMember = true;
        }
        return local.isPresent() ? POLL_INTERVAL : STARTUP_POLL_INTERVAL;
    }

    /** Publishes and advances the rollout. Acts on state, not on events, so a missed event costs one poll interval. */
    private void process(Optional<Rollout> current, Optional<LocalNode> local) throws CoordinationException {
        local.ifPresent(localNode -> record(current, localNode.cluster()));
        if (current.isEmpty()) {
            subscribers.clear();
            return;
        }
        Rollout rollout = current.get();
        if (local.isPresent() && !rollout.belongsTo(local.get().cluster())) {
            statusLog.info(
                    "{}", rollout.describeClusterMismatch(local.get().cluster()).text());
            // The agent may have seen this rollout before it switched to the rebuilt cluster.
            subscribers.clear();
            return;
        }
        // The client of an interrupted rollout may be back.
        if (!rollout.isActive() && rollout.view().state() != RolloutState.INTERRUPTED) {
            endedRollouts.add(rollout.id());
        } else if (endedRollouts.contains(rollout.id())) {
            store.write(rollout.end(
                    RolloutState.ABORTED,
                    Notice.of(
                            rollout.title() + " was aborted: it had already ended, but was restored from a snapshot."),
                    time.timestamp()));
            return;
        }
        Rollout checked = clients.checkClient(rollout);
        Rollout noted = local.isPresent() ? clients.withLocalTurns(checked, local.get()) : checked;
        if (rollout.needsClient()) {
            logAndPublish(noted.view(), noted.view());
            storeIfPossible(rollout, noted);
        } else if (!storeIfPossible(rollout, noted)) {
            advance(rollout, local);
        }
    }

    /** Returns whether a change was written. One that an alarm refuses is found again by the next poll. */
    private boolean storeIfPossible(Rollout stored, Rollout updated) {
        try {
            return !updated.equals(stored) && store.write(updated).isPresent();
        } catch (CoordinationException e) {
            log.debug("Cannot note what has become of a client's rollout: {}", e.getMessage());
            return false;
        }
    }

    /** Logs each change on every node, so that the history is available everywhere. */
    private void logAndPublish(RolloutView stored, RolloutView shown) {
        statusLog.info("Rollout status (unverified): {}", stored.message());
        subscribers.publish(shown);
    }

    private void advance(Rollout rollout, Optional<LocalNode> local) throws CoordinationException {
        Optional<MemberId> leader = rollout.view().isIdle() ? Optional.empty() : store.leader();
        Optional<Rollout> paused = alarmPause.findDue(rollout);
        logAndPublish(rollout.view(), alarmPause.show(rollout).view(leader));
        if (paused.isPresent()) {
            worker.cancelStep("writes are refused");
            store.write(paused.get());
        } else if (local.isPresent()) {
            worker.advance(rollout, local.get().member(), leader);
        }
    }

    private void record(Optional<Rollout> stored, ClusterId cluster) {
        RolloutView current = stored.filter(rollout -> rollout.belongsTo(cluster))
                .map(rollout -> rollout.view(Optional.empty()))
                .orElse(null);
        if (current != null && current.equals(lastRecorded)) {
            return;
        }
        List<RolloutView> rollouts = new ArrayList<>();
        if (current != null && (lastRecorded == null || !lastRecorded.id().equals(current.id()))) {
            try {
                // This agent may have missed the end of the previous rollout, or several whole ones.
                store.history().stream()
                        .filter(rollout -> rollout.belongsTo(cluster))
                        .forEach(rollout -> rollouts.add(rollout.view(Optional.empty())));
            } catch (CoordinationException e) {
                log.debug("The history may lack an earlier rollout: {}", e.getMessage());
            }
        }
        Optional.ofNullable(current).ifPresent(rollouts::add);
        localHistory.record(rollouts);
        lastRecorded = current;
    }

    @Override
    public void close() {
        loop.close();
    }
}
