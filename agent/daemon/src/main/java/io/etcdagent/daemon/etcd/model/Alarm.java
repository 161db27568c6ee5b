package io.etcdagent.daemon.etcd.model;

import io.etcd.jetcd.api.AlarmMember;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;

/**
 * An active cluster alarm.
 *
 * @param kind {@code NOSPACE}, {@code CORRUPT}, or the numeric value of an unrecognized alarm type
 */
public record Alarm(MemberId member, String kind) {

    /** The alarms that etcd acts on. A client can raise others. */
    public enum Type {
        NOSPACE,
        CORRUPT
    }

    /** The names of etcd's {@code AlarmType} values, by number. jetcd's generated enum lacks {@code CORRUPT}. */
    private static final List<String> KINDS = List.of("NONE", "NOSPACE", "CORRUPT");

    /** The most alarms kept per type. Each member can raise one, and no realistic cluster has this many members. */
    public static final int MAX_PER_TYPE = 10;

    /**
     * Caps the number of alarms that the agent processes, because any etcd client can raise any number of them. Each
     * type has its own limit, so that many alarms of one type cannot hide those of another. All unrecognized types
     * share one limit.
     *
     * @return the alarms in a stable order, because etcd's order varies between calls and could be mistaken for a
     *     change
     */
    public static List<Alarm> limit(List<Alarm> alarms) {
        Comparator<Alarm> order = Comparator.comparing(Alarm::member).thenComparing(Alarm::kind);
        return groupByType(alarms).stream()
                .flatMap(group -> group.stream().sorted(order).limit(MAX_PER_TYPE))
                .sorted(order)
                .toList();
    }

    /** Returns whether a list returned by {@link #limit} may have been truncated. */
    public static boolean mayBeIncomplete(List<Alarm> alarms) {
        return groupByType(alarms).stream().anyMatch(group -> group.size() >= MAX_PER_TYPE);
    }

    private static Collection<List<Alarm>> groupByType(List<Alarm> alarms) {
        return alarms.stream()
                .collect(Collectors.groupingBy(alarm -> KINDS.indexOf(alarm.kind())))
                .values();
    }

    public static Alarm of(AlarmMember alarm) {
        int number = alarm.getAlarmValue();
        return new Alarm(
                new MemberId(alarm.getMemberID()),
                number >= 0 && number < KINDS.size() ? KINDS.get(number) : Integer.toString(number));
    }

    /** Returns whether etcd rejects puts and new leases during this alarm. It ignores alarms of other types. */
    public boolean blocksWrites() {
        return KINDS.indexOf(kind) > 0;
    }

    /** Returns a sentence about a new alarm that {@link #blocksWrites}. */
    public static String describeRaised(String member, String kind) {
        return member + " has raised the alarm " + kind + ", so the whole cluster refuses writes.";
    }

    /** Returns the {@code AlarmType} value. */
    public int number() {
        return KINDS.contains(kind) ? KINDS.indexOf(kind) : Integer.parseInt(kind);
    }

    public boolean is(Type type) {
        return kind.equals(type.name());
    }

    public boolean isNoSpace() {
        return is(Type.NOSPACE);
    }
}
