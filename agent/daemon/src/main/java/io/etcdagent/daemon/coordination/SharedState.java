package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.coordination.SharedState.CachedDisruption.State;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A cache of what the agents keep in etcd, for code that reads it again and again. One watch reports what has changed,
 * and only that is read again, so an idle agent makes almost no calls to etcd.
 *
 * <p>A cached value can be slightly out of date. Decisions that matter for safety are checked again by a transaction
 * with a condition.
 */
public final class SharedState extends EtcdFailover implements AutoCloseable {

    /**
     * The disruption record as it was last read, for answers that must not wait for etcd and need no quorum. No
     * decision depends on it, because it may be out of date.
     *
     * @param age the time since that read, or since this agent started if there was none, by the monotonic clock
     * @param failure why the last attempt to read the record failed; empty if it succeeded
     */
    public record CachedDisruption(State state, Duration age, Optional<String> failure) {

        /** What the last successful read found. */
        public sealed interface State {

            /** The record has not been read since this agent started. */
            record NeverRead() implements State {}

            /** There was no record: no member was down on purpose. */
            record Absent() implements State {}

            /** There was a record. */
            record Present(DisruptionRecord.StoredDisruption stored) implements State {}

            /** There was a record that this agent does not understand. */
            record Unsupported(String reason) implements State {}
        }
    }

    private static final Logger log = LoggerFactory.getLogger(SharedState.class);

    /**
     * The pause before the next watch. Without it, a cluster that ends every watch at once would keep a processor busy.
     */
    private static final Duration INITIAL_BACKOFF = Duration.ofMillis(300);

    /**
     * The maximum age of a cached value. A member that is cut off from the others keeps its watches open for a while,
     * but reports nothing.
     */
    private static final Duration CACHE_TTL = Duration.ofMinutes(1);

    private interface Loader {
        List<KeyValue> load() throws EtcdException;
    }

    private record CacheEntry(List<KeyValue> values, Deadline expiry) {}

    private record Listener(String prefix, Runnable callback) {}

    private record PollResult(State state, long atNanos, Optional<String> failure) {}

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

    // Guarded by "this". Invariant: every cached value was read while the current watch was active, and that watch has
    // not reported a change to it since.
    private final Map<String, CacheEntry> cache = new HashMap<>();
    private long invalidationCount;

    private volatile WatchState watchState = WatchState.DISCONNECTED;
    private volatile Optional<EtcdConnection.Watch> watch = Optional.empty();
    private volatile PollResult lastPoll;

    // Used only by the loop's thread.
    private Deadline nextWatchAttempt;
    private int nextMemberIndex;

    /**
     * Doubled after each failure: if a login is refused, each attempt makes etcd check a password, which is expensive.
     */
    private Duration backoff = INITIAL_BACKOFF;

    /**
     * Makes no call to etcd before {@link #start}, except to read a value for a caller.
     *
     * @param interval the pause between two reads of the disruption record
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

    /**
     * Calls the listener whenever a key under a prefix has changed, or may have changed because a watch began or ended.
     *
     * @param callback called from any thread; must return at once
     */
    public void addListener(String keyPrefix, Runnable callback) {
        listeners.add(new Listener(keyPrefix, callback));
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
        long previous;
        synchronized (this) {
            CacheEntry cached = cache.get(cacheKey);
            if (cached != null && !cached.expiry().isExpired()) {
                return cached.values();
            }
            previous = invalidationCount;
        }
        List<KeyValue> values = loader.load();
        synchronized (this) {
            if (watchState == WatchState.ESTABLISHED && invalidationCount == previous) {
                cache.put(cacheKey, new CacheEntry(values, time.after(CACHE_TTL)));
            }
        }
        return values;
    }

    /** Drops the affected values from the cache, and notifies their listeners. */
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
        lastPoll = readThrough(previous);
        logChange(previous.state(), lastPoll.state());
        boolean disconnected = watchState == WatchState.DISCONNECTED || lastPoll.state() instanceof State.NeverRead;
        Duration delay = disconnected && backoff.compareTo(interval) < 0 ? backoff : interval;
        backoff = disconnected ? delay.multipliedBy(2) : INITIAL_BACKOFF;
        return delay;
    }

    /** Starts a watch if there is none, each time at another member. */
    private void ensureWatch() {
        List<EtcdConnection> members = members();
        if (watchState != WatchState.DISCONNECTED || members.isEmpty() || !nextWatchAttempt.isExpired()) {
            return;
        }
        nextWatchAttempt = time.after(INITIAL_BACKOFF);
        watchState = WatchState.CONNECTING;
        EtcdConnection member = members.get(Math.floorMod(nextMemberIndex++, members.size()));
        watch = Optional.of(member.watch(prefix, new EtcdConnection.WatchListener() {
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
            public void onError(EtcdException reason) {
                watchState = WatchState.DISCONNECTED;
                invalidate(cacheKey -> true);
            }
        }));
    }

    private PollResult readThrough(PollResult previous) {
        long startNanos = time.nanos();
        try {
            State state = record.read().<State>map(State.Present::new).orElseGet(State.Absent::new);
            return new PollResult(state, startNanos, Optional.empty());
        } catch (CoordinationException.UnsupportedFormatException e) {
            return new PollResult(new State.Unsupported(e.getMessage()), startNanos, Optional.empty());
        } catch (CoordinationException e) {
            return new PollResult(previous.state(), previous.atNanos(), Optional.of(e.getMessage()));
        }
    }

    /** The disruption record as it was last read. Does not wait for etcd. */
    public CachedDisruption disruption() {
        PollResult latest = lastPoll;
        Duration age = Duration.ofNanos(Math.max(0, time.nanos() - latest.atNanos()));
        return new CachedDisruption(latest.state(), age, latest.failure());
    }

    /** Logs each record once; the agent that runs the operation logs its phases. */
    private static void logChange(State previous, State current) {
        if (subject(current).equals(subject(previous))) {
            return;
        }
        if (current instanceof State.Present present) {
            log.info("{}", present.stored().disruption().describe());
        } else {
            log.info(
                    "{}",
                    current instanceof State.Unsupported unsupported
                            ? unsupported.reason()
                            : "there is no disruption record any more");
        }
    }

    private static String subject(State state) {
        if (state instanceof State.Present present) {
            return present.stored().disruption().operation();
        }
        return state instanceof State.Unsupported unsupported ? unsupported.reason() : "";
    }

    @Override
    public void close() {
        loop.close();
        watch.ifPresent(EtcdConnection.Watch::close);
    }
}
