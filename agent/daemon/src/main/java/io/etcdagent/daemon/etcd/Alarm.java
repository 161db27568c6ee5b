package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.api.AlarmMember;
import java.util.List;

/**
 * An active cluster alarm.
 *
 * @param kind {@code NOSPACE}, {@code CORRUPT}, or the numeric value of an unrecognized alarm type
 */
public record Alarm(MemberId member, String kind) {

    /** The names of etcd's {@code AlarmType} values, by number. jetcd's generated enum lacks {@code CORRUPT}. */
    private static final List<String> KINDS = List.of("NONE", "NOSPACE", "CORRUPT");

    static Alarm of(AlarmMember alarm) {
        int number = alarm.getAlarmValue();
        return new Alarm(
                new MemberId(alarm.getMemberID()),
                number >= 0 && number < KINDS.size() ? KINDS.get(number) : Integer.toString(number));
    }

    /** Returns the {@code AlarmType} value. */
    int number() {
        return KINDS.contains(kind) ? KINDS.indexOf(kind) : Integer.parseInt(kind);
    }
}
