package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/alarms}. */
@Json
public record AlarmsView(List<AlarmView> alarms) {

    /**
     * An active cluster alarm.
     *
     * @param memberId the member for which etcd raised the alarm
     * @param memberName the member name, or empty if no member has this ID
     * @param alarm {@code NOSPACE}, {@code CORRUPT}, or the numeric value of an unrecognized alarm
     * @param remedy the suggested action
     */
    @Json
    public record AlarmView(String memberId, String memberName, String alarm, String description, String remedy) {}
}
