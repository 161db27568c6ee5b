package io.etcdagent.daemon.health.report;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Turns the conditions that consecutive health checks have found into a bounded list of incidents. Durations come from
 * the monotonic clock, and the wall clock only dates the start. Does no I/O. Not thread-safe.
 */
public final class IncidentTracker {

    /** How long after its first effect a disruption record may become known. */
    public static final Duration RECORD_DELAY = Duration.ofSeconds(10);

    static final int MAX_INCIDENTS = 100;
    static final int MAX_CAUSE_LENGTH = 400;
    private static final int MAX_TERMS = 50;

    /** How soon an incident must recur to be counted in the same entry. */
    private static final Duration FLAPPING_WINDOW = Duration.ofMinutes(5);

    /** How long the health report mentions an incident. */
    private static final Duration MAX_REPORTED_AGE = Duration.ofDays(1);

    /** How much a cause explains, least first. */
    public enum Certainty implements WireEnum {
        /** A request has failed. */
        SYMPTOM,
        /** A probe has timed out or measured a delay. */
        INFERRED,
        /** The process is known to have exited. */
        EXITED,
        DIAGNOSED
    }

    /**
     * Why something has happened, and to which members.
     *
     * @param diagnosis see {@link Incident#diagnosis}
     */
    @Json
    public record Cause(
            List<String> members,
            String message,
            Certainty certainty,
            @Nullable String diagnosis) {

        public Cause {
            message =
                    message.length() > MAX_CAUSE_LENGTH ? message.substring(0, MAX_CAUSE_LENGTH - 3) + "..." : message;
        }

        /** Returns the cause that explains more, or else this one, because recovery has symptoms of its own. */
        private Cause orBetter(Cause later) {
            int order = later.certainty.compareTo(certainty);
            // A change is only a suspect.
            boolean suspect = DiagnosisId.CHANGED.wireName().equals(diagnosis);
            return order > 0 || (order == 0 && (suspect || later.members.size() > members.size())) ? later : this;
        }

        private boolean isLike(Cause other) {
            return Objects.equals(diagnosis, other.diagnosis)
                    && (certainty == Certainty.EXITED) == (other.certainty == Certainty.EXITED);
        }
    }

    /**
     * Something that is wrong during one health check.
     *
     * @param minDuration for how long it must be seen to be an incident
     * @param explained whether maintenance or a worse condition accounts for it. It then only continues an incident
     */
    public record Condition(IncidentKind kind, Cause cause, Duration minDuration, boolean explained) {

        /** Returns a condition that is no incident yet, but dates the start of one if a later check makes it that. */
        public Condition provisional() {
            return new Condition(kind, cause, Duration.ofMillis(Long.MAX_VALUE), explained);
        }
    }

    /** An incident as it is saved, in milliseconds since the epoch. An open one ends with its latest check. */
    @Json
    public record Entry(
            IncidentKind kind,
            Cause cause,
            long start,
            long end,
            long durationMillis,
            int count,
            boolean open,
            @Nullable List<Long> terms) {

        private Entry(IncidentKind kind, Cause cause, long start, long end, long durationMillis, boolean open) {
            this(kind, cause, start, end, durationMillis, 1, open, null);
        }

        private boolean isAbout(IncidentKind otherKind, Cause other) {
            return kind == otherKind
                    && (kind != IncidentKind.MEMBER_DOWN || cause.members().equals(other.members()));
        }

        private Entry plus(Entry repetition) {
            Cause best = cause.orBetter(repetition.cause);
            List<String> members = Stream.concat(cause.members().stream(), repetition.cause.members().stream())
                    .distinct()
                    .sorted()
                    .toList();
            return new Entry(
                    kind,
                    new Cause(members, best.message(), best.certainty(), best.diagnosis()),
                    start,
                    Math.max(end, repetition.end),
                    durationMillis + repetition.durationMillis,
                    count + 1,
                    false,
                    terms == null || repetition.terms == null
                            ? null
                            : Stream.concat(repetition.terms.stream(), terms.stream())
                                    .limit(MAX_TERMS)
                                    .toList());
        }

        private Incident toView(boolean ongoing) {
            return new Incident(
                    kind,
                    cause.members(),
                    Instant.ofEpochMilli(start).toString(),
                    ongoing ? null : Instant.ofEpochMilli(end).toString(),
                    durationMillis,
                    count,
                    cause.message(),
                    cause.diagnosis(),
                    terms);
        }
    }

    /**
     * An entry with its end on the monotonic clock.
     *
     * @param confirmed whether it has lasted long enough to be an incident
     */
    private record Tracked(Entry entry, long endNanos, boolean confirmed) {

        private long startNanos() {
            return endNanos - TimeUnit.MILLISECONDS.toNanos(entry.end() - entry.start());
        }

        private Tracked extend(long nanos, Cause cause, boolean open) {
            long millis = Math.max(0, Duration.ofNanos(nanos - endNanos).toMillis());
            Entry longer = new Entry(
                    entry.kind(), cause, entry.start(), entry.end() + millis, entry.durationMillis() + millis, open);
            return new Tracked(longer, nanos, confirmed);
        }
    }

    private final List<Tracked> ended = new ArrayList<>();
    private List<Tracked> ongoing = new ArrayList<>();
    private boolean updated;
    private final List<Tracked> withheld = new ArrayList<>();
    private @Nullable Long withholdingNanos;

    /** Restores saved entries. One that was open has ended, unless the first check still finds it. */
    public IncidentTracker(List<Entry> saved, Instant now, long nanos) {
        for (Entry entry : saved) {
            long ageMillis = Math.min(Math.max(0, now.toEpochMilli() - entry.end()), MAX_REPORTED_AGE.toMillis());
            append(new Tracked(entry, nanos - TimeUnit.MILLISECONDS.toNanos(ageMillis), true));
        }
    }

    /** Processes a health check, and returns whether more than a duration has changed. */
    public boolean update(List<Condition> conditions, Instant now, long nanos) {
        List<Cause> before = confirmed().map(Entry::cause).toList();
        List<Tracked> continued = new ArrayList<>();
        for (Condition condition : conditions) {
            Tracked known = take(condition, nanos);
            if (known == null) {
                if (condition.explained()) {
                    continue;
                }
                long start = now.toEpochMilli();
                known = new Tracked(
                        new Entry(condition.kind(), condition.cause(), start, start, 0, true), nanos, false);
            }
            // An earlier incident goes on through a restore, but keeps its own cause.
            boolean explained = condition.explained() || (withholdingNanos != null && !isWithheld(known));
            Cause cause = known.entry().cause();
            Entry entry = known.extend(nanos, explained ? cause : cause.orBetter(condition.cause()), true)
                    .entry();
            boolean lasting = !explained
                    && entry.durationMillis() >= condition.minDuration().toMillis();
            continued.add(new Tracked(entry, nanos, known.confirmed() || lasting));
        }
        ongoing.stream()
                .filter(Tracked::confirmed)
                .forEach(over -> end(over.extend(nanos, over.entry().cause(), false)));
        ongoing = continued;
        ended.replaceAll(over ->
                over.entry().open() ? over.extend(over.endNanos(), over.entry().cause(), false) : over);
        updated = true;
        return !before.equals(confirmed().map(Entry::cause).toList());
    }

    /** Discards the member's outage if it is very recent, because its disruption record has become known. */
    public void onMaintenance(String memberName, long nanos) {
        ongoing.removeIf(outage -> outage.confirmed()
                && outage.entry().kind() == IncidentKind.MEMBER_DOWN
                && outage.entry().cause().members().contains(memberName)
                && nanos - outage.startNanos() <= RECORD_DELAY.toNanos());
    }

    /** Keeps what begins from this time on out of the list, and apart from earlier incidents. */
    public void withholdSince(long nanos) {
        withholdingNanos = nanos;
    }

    /** Lists what was withheld, except what was planned and is over. */
    public void endWithholding(boolean planned) {
        withholdingNanos = null;
        if (!planned) {
            withheld.forEach(this::end);
        }
        withheld.clear();
    }

    private boolean isWithheld(Tracked incident) {
        return withholdingNanos != null && incident.startNanos() - withholdingNanos >= 0;
    }

    /** Removes and returns the incident that the condition continues, if any. */
    private @Nullable Tracked take(Condition condition, long nanos) {
        List<Tracked> candidates = updated ? ongoing : ended;
        for (int i = candidates.size() - 1; i >= 0; i--) {
            Tracked candidate = candidates.get(i);
            if (candidate.entry().open()
                    && candidate.entry().isAbout(condition.kind(), condition.cause())
                    && (updated || nanos - candidate.endNanos() <= FLAPPING_WINDOW.toNanos())) {
                return candidates.remove(i);
            }
        }
        return null;
    }

    /** Adds an incident that is already over. */
    public void add(IncidentKind kind, Cause cause, Duration duration, Instant end, long endNanos) {
        long start = end.minus(duration).toEpochMilli();
        end(new Tracked(new Entry(kind, cause, start, end.toEpochMilli(), duration.toMillis(), false), endNanos, true));
    }

    /** Adds the election that has ended the given Raft term. */
    public void addElection(Cause cause, long term, Instant time, long nanos) {
        long millis = time.toEpochMilli();
        end(new Tracked(
                new Entry(IncidentKind.ELECTION, cause, millis, millis, 0, 1, false, List.of(term)), nanos, true));
    }

    private void end(Tracked incident) {
        if (isWithheld(incident) && withheld.size() < MAX_INCIDENTS) {
            withheld.add(incident);
            return;
        }
        Entry entry = incident.entry();
        for (int i = ended.size() - 1; i >= 0; i--) {
            Tracked earlier = ended.get(i);
            if (incident.startNanos() - earlier.endNanos() <= FLAPPING_WINDOW.toNanos()
                    && incident.endNanos() - earlier.endNanos() < MAX_REPORTED_AGE.toNanos()
                    && earlier.entry().isAbout(entry.kind(), entry.cause())
                    && earlier.entry().cause().isLike(entry.cause())) {
                append(new Tracked(ended.remove(i).entry().plus(entry), incident.endNanos(), true));
                return;
            }
        }
        append(incident);
    }

    private void append(Tracked incident) {
        ended.add(incident);
        if (ended.size() > MAX_INCIDENTS) {
            ended.remove(0);
        }
    }

    private Stream<Entry> confirmed() {
        return ongoing.stream()
                .filter(incident -> incident.confirmed() && !isWithheld(incident))
                .map(Tracked::entry);
    }

    /** Returns what to save. */
    public List<Entry> entries() {
        return Stream.concat(ended.stream().map(Tracked::entry), confirmed()).toList();
    }

    /** Returns the incidents, latest first. */
    public List<Incident> list() {
        return Stream.concat(
                        ended.stream().map(over -> over.entry().toView(false)),
                        confirmed().map(entry -> entry.toView(true)))
                .sorted(Comparator.comparing((Incident incident) -> Instant.parse(incident.startedAt()))
                        .reversed())
                .toList();
    }

    /** Returns the incident that the health report mentions, if any. */
    public Optional<LastIncident> last(long nanos) {
        return LastIncident.select(ended.stream()
                .filter(over -> nanos - over.endNanos() < MAX_REPORTED_AGE.toNanos())
                .map(over -> new LastIncident(
                        over.entry().kind(),
                        over.entry().cause().members(),
                        over.entry().durationMillis(),
                        over.entry().count(),
                        Duration.ofNanos(nanos - over.endNanos()).toMillis()))
                .toList());
    }
}
