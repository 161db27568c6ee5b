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
    public static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final Logger log = LoggerFactory.getLogger(Rollouts.class);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(5);

    /**
     * The pause between looks of an agent that has just started. It will know its member in a moment, and cannot read
     * anything from etcd before.
     */
    private static final Duration LOOK_FOR_MEMBER = Duration.ofMillis(300);

    /** How often to try a change. It fails if an agent writes the progress of its member at the same time. */
    private static final int ATTEMPTS = 10;

    private final RolloutStore store;
    private final RolloutPlanner planner;

    /** Used by the loop's thread. */
    private final RolloutWorker worker;

    /** Used by the loop's thread. */
    private final EndedRollouts ended;

    private final Supplier<Optional<LocalNode>> node;
    private final Time time;
    private final Loop loop;
    private final Followers followers = new Followers();

    /** Used by the loop's thread. */
    private String told = "";

    private volatile Optional<String> notUnderstood = Optional.empty();
    private volatile String trouble = "the rollout has not been read yet";

    /**
     * Does nothing before {@link #start}.
     *
     * @param patience how long a member waits for a closed gate when its turn has come
     */
    public Rollouts(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            Dependencies deps,
            EndedRollouts ended,
            Duration patience) {
        this.ended = ended;
        this.store = store;
        this.node = deps.node();
        this.time = deps.time();
        this.loop = new Loop("rollout", this::look, time);
        this.planner = new RolloutPlanner(store, registry, deps);
        this.worker = new RolloutWorker(store, registry, operations, deps, patience, loop::wake);
        store.listen(loop::wake);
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
    public RolloutView declare(RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        LocalNode local = node.get()
                .orElseThrow(() ->
                        new RequestRefusedException(Reason.NOT_READY, "this agent does not know its own member yet"));
        return request.dryRun()
                ? planner.rehearse(local, request, requestedBy)
                : changed(planner.declare(local, request, requestedBy, key));
    }

    /**
     * Pauses, resumes or aborts the current rollout. It stays as it is if it has that state already.
     *
     * @param meant the ID of the expected rollout, if the caller named one
     * @param pausedSince the time of the expected pause, if the caller named one
     * @param by who requested it
     */
    public RolloutView change(
            Optional<String> meant, Optional<String> pausedSince, RolloutState wanted, String by, String reason)
            throws RequestRefusedException {
        String who = node.get().map(local -> local.qualifyRequester(by)).orElse(by);
        Optional<String> id = meant;
        try {
            for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
                Rollout seen = current(id);
                if (pausedSince.isPresent()) {
                    seen.requirePause(pausedSince.get());
                }
                Rollout next = seen.changed(wanted, who, reason, time.timestamp());
                Optional<Rollout> made = next.equals(seen) ? Optional.of(seen) : store.write(next);
                if (made.isPresent()) {
                    return changed(made.get());
                }
                id = Optional.of(seen.id());
            }
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
        throw new RequestRefusedException(
                Reason.CONFLICT, "others keep changing the rollout at the same time; try again");
    }

    /** Aborts this cluster's rollout if it is running or paused, and returns its ID. */
    public Optional<String> abortActive(String by, String reason) throws RequestRefusedException {
        Optional<String> id;
        try {
            id = read().filter(Rollouts::isActive).map(RolloutView::id);
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
        if (id.isPresent()) {
            change(id, Optional.empty(), RolloutState.ABORTED, by, reason);
        }
        return id;
    }

    private static boolean isActive(RolloutView rollout) {
        return rollout.state() == RolloutState.RUNNING || rollout.state() == RolloutState.PAUSED;
    }

    private Rollout current(Optional<String> meant) throws RequestRefusedException, CoordinationException {
        Rollout seen = store.current()
                .orElseThrow(
                        () -> new RequestRefusedException(Reason.NOT_FOUND, "this cluster has never had a rollout"));
        if (meant.isPresent() && !meant.get().equals(seen.id())) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    "rollout " + meant.get() + " is not the current one, which is " + seen.id()
                            + "; see: etcd-agentctl rollout",
                    ConflictView.of(seen.view()));
        }
        Optional<LocalNode> local = node.get();
        if (local.isPresent() && !seen.isOf(local.get().cluster())) {
            throw new RequestRefusedException(
                    Reason.NOT_FOUND, seen.foreign(local.get().cluster()));
        }
        return seen;
    }

    private RolloutView changed(Rollout rollout) {
        loop.wake();
        return rollout.view(store.leader());
    }

    /** The newest rollout as it was last seen; empty if what is in etcd cannot be understood. */
    public Optional<RolloutView> latest() {
        return followers.latest().filter(seen -> notUnderstood.isEmpty());
    }

    /** The rollout that is running or paused, as it was last seen. */
    public Optional<RolloutView> active() {
        return latest().filter(Rollouts::isActive);
    }

    /** Why this agent cannot understand the newest rollout, and so ignores it; empty if it can. */
    public Optional<String> notUnderstood() {
        return notUnderstood;
    }

    /** Why the last look could not read the rollout; empty if it could. */
    public String trouble() {
        return trouble;
    }

    /** The last rollouts, newest first, read now. */
    public List<RolloutView> history() throws CoordinationException {
        Optional<MemberId> leader = store.leader();
        return store.history().stream().map(rollout -> rollout.view(leader)).toList();
    }

    /** The newest rollout of this cluster, read now. */
    public Optional<RolloutView> read() throws CoordinationException {
        Optional<LocalNode> here = node.get();
        return store.current()
                .filter(rollout -> here.isEmpty() || rollout.isOf(here.get().cluster()))
                .map(rollout -> rollout.view(store.leader()));
    }

    /**
     * The time since the last look began. If it exceeds the duration of a look and the pause after it, the thread is
     * stuck.
     */
    public Duration silence() {
        return loop.timeSinceProgress();
    }

    /**
     * Gives the listener the newest rollout, then each change. It must return at once.
     *
     * @return removes the listener
     */
    public Runnable follow(Consumer<RolloutView> listener) {
        return followers.add(listener);
    }

    /** Keeps the newest state of a rollout, and reports each state once to every follower. */
    static final class Followers {

        private final List<Consumer<RolloutView>> listeners = new CopyOnWriteArrayList<>();

        // Guarded by "this", so that each follower receives the states in order.
        private Optional<RolloutView> latest = Optional.empty();

        synchronized Optional<RolloutView> latest() {
            return latest;
        }

        /** A rollout that somebody has deleted is no longer shown. */
        synchronized void forget() {
            latest = Optional.empty();
        }

        synchronized void tell(RolloutView seen) {
            if (!latest.equals(Optional.of(seen))) {
                latest = Optional.of(seen);
                listeners.forEach(listener -> listener.accept(seen));
            }
        }

        synchronized Runnable add(Consumer<RolloutView> listener) {
            latest.ifPresent(listener);
            listeners.add(listener);
            return () -> listeners.remove(listener);
        }
    }

    private Duration look() {
        Optional<LocalNode> local = node.get();
        try {
            Optional<Rollout> seen = store.currentKnown();
            // The cached rollout is good enough to see that there is nothing to do.
            if (seen.filter(known -> !known.view().isIdle()).isPresent()) {
                seen = store.current();
            }
            lookAt(seen, local);
            trouble = "";
            notUnderstood = Optional.empty();
        } catch (CoordinationException e) {
            if (!e.getMessage().equals(trouble)) {
                log.info("{}", e.getMessage());
            }
            trouble = e.getMessage();
            notUnderstood = e instanceof CoordinationException.UnsupportedFormatException
                    ? Optional.of(trouble)
                    : Optional.empty();
        } catch (RuntimeException e) {
            trouble = "the rollout cannot be continued because of an internal error: " + e;
            throw e;
        }
        return local.isPresent() ? LOOK_AGAIN : LOOK_FOR_MEMBER;
    }

    /** Acts on what was read in this look, so that a missed event costs only one pause. */
    private void lookAt(Optional<Rollout> current, Optional<LocalNode> local) throws CoordinationException {
        if (current.isEmpty()) {
            followers.forget();
            return;
        }
        Rollout seen = current.get();
        if (local.isPresent() && !seen.isOf(local.get().cluster())) {
            tell(seen.foreign(local.get().cluster()));
            return;
        }
        if (!seen.active()) {
            ended.add(seen.id());
        } else if (ended.contains(seen.id())) {
            store.write(seen.ended(
                    RolloutState.ABORTED,
                    "it had already ended, and came back with a restored snapshot",
                    time.timestamp()));
            return;
        }
        Optional<MemberId> leader = seen.view().isIdle() ? Optional.empty() : store.leader();
        tell("rollout " + seen.id() + " " + seen.standing() + ": " + seen.view().message());
        followers.tell(seen.view(leader));
        if (local.isPresent()) {
            worker.step(seen, local.get().member(), leader);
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
