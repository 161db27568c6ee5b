package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.operation.RequestRefusedException.Reason;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This agent's part in rollouts. A separate thread reads the newest rollout after every change and every few seconds,
 * and takes the next step. Operators can start, pause, resume and abort a rollout at any node, because that only
 * changes the rollout in etcd.
 */
public final class Rollouts implements AutoCloseable {

    /**
     * How long a member waits for a closed gate when its turn has come. A gate may stay closed for a moment after
     * another member has come back, and the rollout must not fail because of that.
     */
    public static final Duration DEFAULT_GATE_TIMEOUT = Duration.ofSeconds(60);

    private static final Logger log = LoggerFactory.getLogger(Rollouts.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    /**
     * The pause between looks of an agent that has just started. It will know its member in a moment, and cannot read
     * anything from etcd before.
     */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(300);

    /** How often to try a change. It fails if an agent writes the progress of its member at the same time. */
    private static final int MAX_WRITE_ATTEMPTS = 10;

    private final RolloutStore store;
    private final RolloutPlanner planner;

    /** Used by the loop's thread. */
    private final RolloutWorker worker;

    /** Used by the loop's thread. */
    private final EndedRollouts endedRollouts;

    private final Supplier<Optional<LocalNode>> node;
    private final Time time;
    private final Loop loop;
    private final Subscribers subscribers = new Subscribers();

    /** Used by the loop's thread. */
    private String told = "";

    private volatile Optional<String> formatError = Optional.empty();
    private volatile String lastError = "the rollout has not been read yet";

    /**
     * Does nothing before {@link #start}.
     *
     * @param gateTimeout how long a member waits for a closed gate when its turn has come
     */
    public Rollouts(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            Dependencies deps,
            EndedRollouts endedRollouts,
            Duration gateTimeout) {
        this.endedRollouts = endedRollouts;
        this.store = store;
        this.node = deps.node();
        this.time = deps.time();
        this.loop = new Loop("rollout", this::poll, time);
        this.planner = new RolloutPlanner(store, registry, deps);
        this.worker = new RolloutWorker(store, registry, operations, deps, gateTimeout, loop::wake);
        store.addListener(loop::wake);
    }

    public void start() {
        loop.start();
    }

    /**
     * Starts a rollout. From then on the agents carry it out by themselves. A dry run writes nothing, and returns what
     * would be started now, with the planned order and every gate.
     *
     * @param key identifies repeated requests, if there is one
     */
    public RolloutView submit(RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        LocalNode local = node.get()
                .orElseThrow(() ->
                        new RequestRefusedException(Reason.NOT_READY, "this agent does not know its own member yet"));
        return request.dryRun()
                ? planner.dryRun(local, request, requestedBy)
                : onChanged(planner.start(local, request, requestedBy, key));
    }

    /**
     * Pauses, resumes or aborts the current rollout. It stays as it is if it has that state already.
     *
     * @param expectedId the ID of the expected rollout, if the caller named one
     * @param pausedSince the time of the expected pause, if the caller named one
     * @param requestedBy who requested it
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
                Rollout rollout = current(id);
                if (pausedSince.isPresent()) {
                    rollout.requirePausedSince(pausedSince.get());
                }
                Rollout updated = rollout.transitionTo(target, requester, reason, time.timestamp());
                Optional<Rollout> written = updated.equals(rollout) ? Optional.of(rollout) : store.write(updated);
                if (written.isPresent()) {
                    return onChanged(written.get());
                }
                id = Optional.of(rollout.id());
            }
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
        throw new RequestRefusedException(
                Reason.CONFLICT, "others keep changing the rollout at the same time; try again");
    }

    /** Aborts this cluster's rollout if it is running or paused, and returns its ID. */
    public Optional<String> abortActive(String requestedBy, String reason) throws RequestRefusedException {
        Optional<String> id;
        try {
            id = read().filter(Rollouts::isActive).map(RolloutView::id);
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
        if (id.isPresent()) {
            change(id, Optional.empty(), RolloutState.ABORTED, requestedBy, reason);
        }
        return id;
    }

    private static boolean isActive(RolloutView rollout) {
        return rollout.state() == RolloutState.RUNNING || rollout.state() == RolloutState.PAUSED;
    }

    private Rollout current(Optional<String> expectedId) throws RequestRefusedException, CoordinationException {
        Rollout rollout = store.current()
                .orElseThrow(
                        () -> new RequestRefusedException(Reason.NOT_FOUND, "this cluster has never had a rollout"));
        if (expectedId.isPresent() && !expectedId.get().equals(rollout.id())) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    "rollout " + expectedId.get() + " is not the current one, which is " + rollout.id()
                            + "; see: etcd-agentctl rollout",
                    ConflictView.of(rollout.view()));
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

    /** The newest rollout as it was last seen; empty if what is in etcd cannot be understood. */
    public Optional<RolloutView> latest() {
        return subscribers.latest().filter(rollout -> formatError.isEmpty());
    }

    /** The rollout that is running or paused, as it was last seen. */
    public Optional<RolloutView> active() {
        return latest().filter(Rollouts::isActive);
    }

    /** Why this agent cannot understand the newest rollout, and so ignores it; empty if it can. */
    public Optional<String> formatError() {
        return formatError;
    }

    /** Why the last look could not read the rollout; empty if it could. */
    public String lastError() {
        return lastError;
    }

    /** The last rollouts, newest first, read now. */
    public List<RolloutView> history() throws CoordinationException {
        Optional<MemberId> leader = store.leader();
        return store.history().stream().map(rollout -> rollout.view(leader)).toList();
    }

    /** The newest rollout of this cluster, read now. */
    public Optional<RolloutView> read() throws CoordinationException {
        Optional<LocalNode> local = node.get();
        return store.current()
                .filter(rollout ->
                        local.isEmpty() || rollout.belongsTo(local.get().cluster()))
                .map(rollout -> rollout.view(store.leader()));
    }

    /**
     * The time since the last look began. If it exceeds the duration of a look and the pause after it, the thread is
     * stuck.
     */
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    /**
     * Gives the listener the newest rollout, then each change. It must return at once.
     *
     * @return removes the listener
     */
    public Runnable subscribe(Consumer<RolloutView> listener) {
        return subscribers.add(listener);
    }

    /** Keeps the newest state of a rollout, and reports each state once to every follower. */
    static final class Subscribers {

        private final List<Consumer<RolloutView>> listeners = new CopyOnWriteArrayList<>();

        // Guarded by "this", so that each follower receives the states in order.
        private Optional<RolloutView> latest = Optional.empty();

        synchronized Optional<RolloutView> latest() {
            return latest;
        }

        /** A rollout that somebody has deleted is no longer shown. */
        synchronized void clear() {
            latest = Optional.empty();
        }

        synchronized void publish(RolloutView rollout) {
            if (!latest.equals(Optional.of(rollout))) {
                latest = Optional.of(rollout);
                listeners.forEach(listener -> listener.accept(rollout));
            }
        }

        synchronized Runnable add(Consumer<RolloutView> listener) {
            latest.ifPresent(listener);
            listeners.add(listener);
            return () -> listeners.remove(listener);
        }
    }

    private Duration poll() {
        Optional<LocalNode> local = node.get();
        try {
            Optional<Rollout> rollout = store.currentCached();
            // The cached rollout is good enough to see that there is nothing to do.
            if (rollout.filter(cached -> !cached.view().isIdle()).isPresent()) {
                rollout = store.current();
            }
            process(rollout, local);
            lastError = "";
            formatError = Optional.empty();
        } catch (CoordinationException e) {
            if (!e.getMessage().equals(lastError)) {
                log.info("{}", e.getMessage());
            }
            lastError = e.getMessage();
            formatError = e instanceof CoordinationException.UnsupportedFormatException
                    ? Optional.of(lastError)
                    : Optional.empty();
        } catch (RuntimeException e) {
            lastError = "the rollout cannot be continued because of an internal error: " + e;
            throw e;
        }
        return local.isPresent() ? POLL_INTERVAL : STARTUP_POLL_INTERVAL;
    }

    /** Acts on what was read in this look, so that a missed event costs only one pause. */
    private void process(Optional<Rollout> current, Optional<LocalNode> local) throws CoordinationException {
        if (current.isEmpty()) {
            subscribers.clear();
            return;
        }
        Rollout rollout = current.get();
        if (local.isPresent() && !rollout.belongsTo(local.get().cluster())) {
            tell(rollout.describeClusterMismatch(local.get().cluster()));
            return;
        }
        if (!rollout.isActive()) {
            endedRollouts.add(rollout.id());
        } else if (endedRollouts.contains(rollout.id())) {
            store.write(rollout.end(
                    RolloutState.ABORTED,
                    "it had already ended, and came back with a restored snapshot",
                    time.timestamp()));
            return;
        }
        Optional<MemberId> leader = rollout.view().isIdle() ? Optional.empty() : store.leader();
        tell("rollout " + rollout.id() + " " + rollout.describeState() + ": "
                + rollout.view().message());
        subscribers.publish(rollout.view(leader));
        if (local.isPresent()) {
            worker.step(rollout, local.get().member(), leader);
        }
    }

    /** Logs each change once on every node, so that it can be found on any of them. */
    private void tell(String line) {
        if (!line.equals(told)) {
            told = line;
            log.info("{}", line);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
