package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption.State;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A read-through cache of the agents' keys in etcd. A single watch invalidates changed entries, so an idle agent makes
 * almost no calls to etcd.
 *
 * <p>Cached values may be slightly stale. Safety-critical decisions are revalidated by conditional transactions.
 */
public final class SharedState extends EtcdFailover implements AutoCloseable {

    /**
     * The last known disruption record, for responses that must not wait for etcd or a quorum. It may be stale and must
     * not be used for decisions.
     *
     * @param age the time since the last successful read, or since startup if there was none
     * @param failure the error from the last read, if it failed
     */
    public record CachedDisruption(State state, Duration age, Optional<String> failure) {

        /** The result of the last successful read. */
        public sealed interface State {

            /** Returns the record, if there is one that this agent can read. */
            default Optional<DisruptionRecord.StoredDisruption> record() {
                return this instanceof Present present ? Optional.of(present.stored()) : Optional.empty();
            }

            record NeverRead() implements State {}

            record Absent() implements State {}

            record Present(DisruptionRecord.StoredDisruption stored) implements State {}

            /** A record exists, but its format is unsupported. */
            record Unsupported(String reason) implements State {}
        }
    }

    private static final Logger log = LoggerFactory.getLogger(SharedState.class);

    /**
     * The minimum delay between watch attempts, which prevents a busy loop if the cluster ends every watch immediately.
     */
    private static final Duration INITIAL_BACKOFF = Duration.ofMillis(300);

    /** How long an entry is cached at most. A partitioned member keeps its watches open but silent for a while. */
    private static final Duration CACHE_TTL = Duration.ofMinutes(1);

    /** Bounds the cache, because some cache keys are derived from untrusted values in etcd. */
    private static final long MAX_CACHED_CHARS = 512 << 10;

    private static final int MAX_CACHE_ENTRIES = 256;

    private interface Loader {
        List<KeyValue> load() throws EtcdException;
    }

    private record CacheEntry(List<KeyValue> values, Deadline expiry) {}

    private record Listener(String prefix, Runnable callback) {}

    private record PollResult(State state, long timestampNanos, Optional<String> failure) {}

    private enum WatchState {
        DISCONNECTED,
        CONNECTING,
        ESTABLISHED
    }

    private final String prefix;
    private final DisruptionRecord record;
    private final Duration interval;
    private final Time time;
    private final Loop loop;
    private final List<Listener> listeners = new CopyOnWriteArrayList<>();
    private final List<Runnable> pollTasks = new CopyOnWriteArrayList<>();
    private final AtomicBoolean reconnectRequested = new AtomicBoolean();

    // Guarded by this. Invariant: every cached value was read while the current watch was established, and the watch
    // has not reported a change to it since.
    private final Map<String, CacheEntry> cache = new HashMap<>();
    private long invalidationCount;

    /** The size of all entries that were added since the cache was last cleared. */
    private long cachedChars;

    private volatile WatchState watchState = WatchState.DISCONNECTED;
    private volatile EtcdConnection.@Nullable Watch watch;
    private volatile PollResult lastPoll;

    // Confined to the loop thread.
    private Deadline nextWatchAttempt;
    private int nextMemberIndex;

    /** The delay before a retry. It doubles each time, because a failed login costs etcd a slow password check. */
    private Duration backoff = INITIAL_BACKOFF;

    /**
     * Creates a cache. Until {@link #start} is called, all reads go to etcd.
     *
     * @param interval the delay between reads of the disruption record
     */
    public SharedState(EtcdFailover etcd, Keys keys, Duration callTimeout, Duration interval, Time time) {
        super(etcd);
        this.prefix = keys.prefix() + "/";
        this.record = new DisruptionRecord(this, keys, callTimeout);
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("shared-state", this::poll, time);
        this.lastPoll = new PollResult(new State.NeverRead(), time.nanos(), Optional.empty());
        this.nextWatchAttempt = time.after(Duration.ZERO);
        addListener(keys.disruption(), loop::wake);
    }

    public void start() {
        loop.start();
    }
    /** Drops the cache and replaces the watch, which is necessary after a switch to another cluster. */
    public void reconnect() {
        reconnectRequested.set(true);
        invalidate(cacheKey -> true);
    }

    /**
     * Registers a callback for changes under a prefix. It is also called when a watch starts or ends, because changes
     * may have been missed.
     *
     * @param callback may be called from any thread, and must not block
     */
    public void addListener(String keyPrefix, Runnable callback) {
        listeners.add(new Listener(keyPrefix, callback));
    }

    /** Runs the next poll at once. Does not block. */
    public void pollNow() {
        loop.wake();
    }

    /** Registers a task that runs after each poll that reaches etcd. A task that blocks delays the next poll. */
    public void addPollTask(Runnable task) {
        pollTasks.add(task);
    }

    @Override
    public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
        return readThrough(key, () -> super.get(key, timeout).stream().toList()).stream()
                .findFirst();
    }

    @Override
    public List<KeyValue> list(String keyPrefix, Duration timeout) throws EtcdException {
        return readThrough(keyPrefix, () -> super.list(keyPrefix, timeout));
    }

    private List<KeyValue> readThrough(String cacheKey, Loader loader) throws EtcdException {
        long countBeforeLoad;
        synchronized (this) {
            CacheEntry cached = cache.get(cacheKey);
            if (cached != null && !cached.expiry().isExpired()) {
                return cached.values();
            }
            countBeforeLoad = invalidationCount;
        }
        List<KeyValue> values = loader.load();
        synchronized (this) {
            if (watchState == WatchState.ESTABLISHED && invalidationCount == countBeforeLoad) {
                store(cacheKey, values);
            }
        }
        return values;
    }

    private synchronized void store(String cacheKey, List<KeyValue> values) {
        long chars = cacheKey.length()
                + values.stream()
                        .mapToLong(entry ->
                                (long) entry.key().length() + entry.value().length())
                        .sum();
        if (cachedChars + chars > MAX_CACHED_CHARS || cache.size() >= MAX_CACHE_ENTRIES) {
            cache.clear();
            cachedChars = 0;
        }
        cachedChars += chars;
        cache.put(cacheKey, new CacheEntry(values, time.after(CACHE_TTL)));
    }

    /** Removes the affected entries from the cache and notifies their listeners. */
    private void invalidate(Predicate<String> isAffected) {
        synchronized (this) {
            invalidationCount++;
            cache.keySet().removeIf(isAffected);
        }
        listeners.stream()
                .filter(listener -> isAffected.test(listener.prefix()))
                .forEach(listener -> listener.callback().run());
    }

    private Duration poll() {
        ensureWatch();
        PollResult previous = lastPoll;
        lastPoll = readDisruption(previous);
        logChange(previous.state(), lastPoll.state());
        if (lastPoll.failure().isEmpty()) {
            pollTasks.forEach(Runnable::run);
        }
        boolean disconnected = watchState == WatchState.DISCONNECTED || lastPoll.state() instanceof State.NeverRead;
        Duration delay = disconnected && backoff.compareTo(interval) < 0 ? backoff : interval;
        backoff = disconnected ? delay.multipliedBy(2) : INITIAL_BACKOFF;
        return delay;
    }

    /** Starts a watch if there is none, rotating through the members. */
    private void ensureWatch() {
        EtcdConnection.Watch previousWatch = watch;
        if (reconnectRequested.getAndSet(false) && previousWatch != null) {
            previousWatch.close();
            watchState = WatchState.DISCONNECTED;
            invalidate(cacheKey -> true);
        }
        List<EtcdConnection> members = members();
        if (watchState != WatchState.DISCONNECTED || members.isEmpty() || !nextWatchAttempt.isExpired()) {
            return;
        }
        nextWatchAttempt = time.after(INITIAL_BACKOFF);
        watchState = WatchState.CONNECTING;
        EtcdConnection member = members.get(Math.floorMod(nextMemberIndex++, members.size()));
        watch = member.watch(prefix, new EtcdConnection.WatchListener() {
            @Override
            public void onStart() {
                watchState = WatchState.ESTABLISHED;
                invalidate(cacheKey -> true);
            }

            @Override
            public void onChange(List<String> keys) {
                invalidate(cacheKey -> keys.stream().anyMatch(key -> key.startsWith(cacheKey)));
            }

            @Override
            public void onError(EtcdException error) {
                watchState = WatchState.DISCONNECTED;
                invalidate(cacheKey -> true);
            }
        });
    }

    private PollResult readDisruption(PollResult previous) {
        long startNanos = time.nanos();
        try {
            State state = record.read().<State>map(State.Present::new).orElseGet(State.Absent::new);
            return new PollResult(state, startNanos, Optional.empty());
        } catch (CoordinationException.UnsupportedFormatException e) {
            return new PollResult(new State.Unsupported(e.getMessage()), startNanos, Optional.empty());
        } catch (CoordinationException e) {
            return new PollResult(previous.state(), previous.timestampNanos(), Optional.of(e.getMessage()));
        }
    }

    /** Returns the last known disruption record without blocking. */
    public CachedDisruption disruption() {
        PollResult latest = lastPoll;
        Duration age = Duration.ofNanos(Math.max(0, time.nanos() - latest.timestampNanos()));
        return new CachedDisruption(latest.state(), age, latest.failure());
    }

    /**
     * Logs when a disruption record appears or is cleared. Phase changes are logged by the agent that runs the
     * operation.
     */
    private static void logChange(State previous, State current) {
        if (logKey(current).equals(logKey(previous))) {
            return;
        }
        if (current instanceof State.Present present) {
            log.info(
                    "Disruption record (unverified): {}",
                    present.stored().disruption().describeInFull());
        } else if (current instanceof State.Unsupported unsupported) {
            log.info("{}", unsupported.reason());
        } else {
            log.info("The disruption record was cleared");
        }
    }

    private static Optional<String> logKey(State state) {
        if (state instanceof State.Present present) {
            return Optional.of(present.stored().disruption().operation());
        }
        return state instanceof State.Unsupported unsupported ? Optional.of(unsupported.reason()) : Optional.empty();
    }

    @Override
    public void close() {
        loop.close();
        EtcdConnection.Watch current = watch;
        if (current != null) {
            current.close();
        }
    }
}
