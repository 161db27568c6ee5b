package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import java.util.Collection;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Next steps and formatting shared by the gates. Clients print identical steps only once. */
public final class GateMessages {

    public static final NextStep CHECK_CONFIG = NextStep.here("To check the configuration", ControlAgent.CHECK_CONFIG);
    public static final NextStep SHOW_ALARMS = NextStep.here("To inspect the alarms", Show.ALARMS);
    static final NextStep SHOW_LOCK = NextStep.here("To inspect the restart lock", Show.LOCK);

    public static final NextStep AWAIT_ELECTION = NextStep.here("Wait for the election. Then", Show.MEMBERS);
    static final NextStep AWAIT_CATCH_UP = NextStep.here("To follow the progress", Show.MEMBERS);

    private GateMessages() {}

    /** Returns the step that asks the members' own agents for the cause. */
    public static NextStep askHosts(List<Member> members) {
        return NextStep.at(Place.named(members.stream().map(Member::hostName).toList()), "", Show.CAUSE);
    }

    public static <T> String join(Collection<T> items, Function<T, String> formatter) {
        return items.stream().map(formatter).collect(Collectors.joining(", "));
    }

    /** Joins sentences that have no final period. */
    public static String joinSentences(List<String> sentences) {
        return String.join(". ", sentences) + ".";
    }
}
