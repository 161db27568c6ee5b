package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.coordination.SharedState.CachedDisruption.Content;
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
    public record CachedDisruption(Content content, Duration age, Optional<String> failure) {

        /** What the last successful read found. */
        public sealed interface Content {

            /** The record has not been read since this agent started. */
            record NeverRead() implements Content {}

            /** There was no record: no member was down on purpose. */
            record NoRecord() implements Content {}

            /** There was a record. */
            record Present(DisruptionRecord.Standing standing) implements Content {}

            /** There was a record that this agent does not understand. */
            record NotUnderstood(String why) implements Content {}
        }
    }

    private static final Logger log = LoggerFactory.getLogger(SharedState.class);

    /**
     * The pause before the next watch. Without it, a cluster that ends every watch at once would keep a processor busy.
     */
    private static final Duration RETRY = Duration.ofMillis(300);

    /**
     * The maximum age of a cached value. A member that is cut off from the others keeps its watches open for a while,
     * but reports nothing.
     */
    private static final Duration READ_AGAIN_AFTER = Duration.ofMinutes(1);

    private interface Read {
        List<KeyValue> now() throws EtcdException;
    }

    private record Known(List<KeyValue> found, Deadline readAgain) {}

    private record Listener(String prefix, Runnable news) {}

    private record Look(Content content, long atNanos, Optional<String> failure) {}

    private enum Watching {
        NOT,
        BEGUN,
        IN_PLACE
    }

    private final String prefix;
    private final DisruptionRecord record;
    private final Duration interval;
    private final Time time;
    private final Loop loop;
    private final List<Listener> listeners = new CopyOnWriteArrayList<>();

    // Guarded by "this". Invariant: every cached value was read while the current watch was active, and that watch has
    // not reported a change to it since.
    private final Map<String, Known> known = new HashMap<>();
    private long changes;

    private volatile Watching watching = Watching.NOT;
    private volatile Optional<EtcdConnection.Watch> watch = Optional.empty();
    private volatile Look look;

    // Used only by the loop's thread.
    private Deadline watchAgain;
    private int turn;

    /**
     * Doubled after each failure: if a login is refused, each attempt makes etcd check a password, which is expensive.
     */
    private Duration retry = RETRY;

    /**
     * Makes no call to etcd before {@link #start}, except to read a value for a caller.
     *
     * @param interval the pause between two reads of the disruption record
     */
    public SharedState(EtcdFailover etcd, Keys keys, Duration callTime, Duration interval, Time time) {
        super(etcd);
        this.prefix = keys.prefix() + "/";
        this.record = new DisruptionRecord(this, keys, callTime);
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("shared-state", this::lookAgain, time);
        this.look = new Look(new Content.NeverRead(), time.nanos(), Optional.empty());
        this.watchAgain = time.after(Duration.ZERO);
        listen(keys.disruption(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    /**
     * Calls the listener whenever a key under a prefix has changed, or may have changed because a watch began or ended.
     *
     * @param news called from any thread; must return at once
     */
    public void listen(String under, Runnable news) {
        listeners.add(new Listener(under, news));
    }

    @Override
    public Optional<KeyValue> get(String key, Duration total) throws EtcdException {
        return read(key, () -> super.get(key, total).stream().toList()).stream().findFirst();
    }

    @Override
    public List<KeyValue> list(String under, Duration total) throws EtcdException {
        return read(under, () -> super.list(under, total));
    }

    private List<KeyValue> read(String place, Read read) throws EtcdException {
        long before;
        synchronized (this) {
            Known last = known.get(place);
            if (last != null && !last.readAgain().passed()) {
                return last.found();
            }
            before = changes;
        }
        List<KeyValue> found = read.now();
        synchronized (this) {
            if (watching == Watching.IN_PLACE && changes == before) {
                known.put(place, new Known(found, time.after(READ_AGAIN_AFTER)));
            }
        }
        return found;
    }

    /** Drops the affected values from the cache, and notifies their listeners. */
    private void forget(Predicate<String> concerned) {
        synchronized (this) {
            changes++;
            known.keySet().removeIf(concerned);
        }
        listeners.stream()
                .filter(listener -> concerned.test(listener.prefix()))
                .forEach(listener -> listener.news().run());
    }

    private Duration lookAgain() {
        keepWatching();
        Look before = look;
        look = read(before);
        tell(before.content(), look.content());
        boolean waitsForEtcd = watching == Watching.NOT || look.content() instanceof Content.NeverRead;
        Duration pause = waitsForEtcd && retry.compareTo(interval) < 0 ? retry : interval;
        retry = waitsForEtcd ? pause.multipliedBy(2) : RETRY;
        return pause;
    }

    /** Starts a watch if there is none, each time at another member. */
    private void keepWatching() {
        List<EtcdConnection> members = members();
        if (watching != Watching.NOT || members.isEmpty() || !watchAgain.passed()) {
            return;
        }
        watchAgain = time.after(RETRY);
        watching = Watching.BEGUN;
        EtcdConnection member = members.get(Math.floorMod(turn++, members.size()));
        watch = Optional.of(member.watch(prefix, new EtcdConnection.WatchListener() {
            @Override
            public void started() {
                watching = Watching.IN_PLACE;
                forget(place -> true);
            }

            @Override
            public void changed(List<String> keys) {
                forget(place -> keys.stream().anyMatch(key -> key.startsWith(place)));
            }

            @Override
            public void ended(EtcdException why) {
                watching = Watching.NOT;
                forget(place -> true);
            }
        }));
    }

    private Look read(Look before) {
        long asked = time.nanos();
        try {
            Content content = record.read().<Content>map(Content.Present::new).orElseGet(Content.NoRecord::new);
            return new Look(content, asked, Optional.empty());
        } catch (CoordinationException.NotUnderstood e) {
            return new Look(new Content.NotUnderstood(e.getMessage()), asked, Optional.empty());
        } catch (CoordinationException e) {
            return new Look(before.content(), before.atNanos(), Optional.of(e.getMessage()));
        }
    }

    /** The disruption record as it was last read. Does not wait for etcd. */
    public CachedDisruption disruption() {
        Look newest = look;
        Duration age = Duration.ofNanos(Math.max(0, time.nanos() - newest.atNanos()));
        return new CachedDisruption(newest.content(), age, newest.failure());
    }

    /** Logs each record once; the agent that runs the operation logs its phases. */
    private static void tell(Content before, Content now) {
        if (subject(now).equals(subject(before))) {
            return;
        }
        if (now instanceof Content.Present present) {
            log.info("{}", present.standing().disruption().describe());
        } else {
            log.info(
                    "{}",
                    now instanceof Content.NotUnderstood not ? not.why() : "there is no disruption record any more");
        }
    }

    private static String subject(Content content) {
        if (content instanceof Content.Present present) {
            return present.standing().disruption().operation();
        }
        return content instanceof Content.NotUnderstood not ? not.why() : "";
    }

    @Override
    public void close() {
        loop.close();
        watch.ifPresent(EtcdConnection.Watch::close);
    }
}
