package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The active alarms, on which all members agree. */
@Json
public record AlarmsView(List<AlarmView> alarms) {

    /**
     * An active alarm of the cluster.
     *
     * @param memberId the member that etcd names for the alarm
     * @param memberName the member's name; empty if no member has that id
     * @param alarm {@code NOSPACE}, {@code CORRUPT}, or the number of an alarm that the agent does not know
     * @param description what it means, in a sentence for an operator
     * @param remedy what to do next
     */
    @Json
    public record AlarmView(String memberId, String memberName, String alarm, String description, String remedy) {}
}
