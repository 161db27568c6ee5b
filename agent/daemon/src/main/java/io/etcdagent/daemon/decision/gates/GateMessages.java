package io.etcdagent.daemon.decision.gates;

import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.protocol.NextStep;
import java.util.Collection;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Next steps and formatting shared by the gates. Clients print identical steps only once. */
final class GateMessages {

    static final NextStep CHECK_HEALTH = new NextStep("To check the members", "etcd-agentctl health");
    static final NextStep CHECK_CONFIG = new NextStep("To check the configuration", "etcd-agent --check-config");
    static final NextStep SHOW_ALARMS = new NextStep("To inspect the alarms", "etcd-agentctl alarms");
    static final NextStep SHOW_LOCK = new NextStep("To inspect the restart lock", "etcd-agentctl lock");

    static final String MEMBERS_COMMAND = "etcd-agentctl members";
    static final NextStep AWAIT_ELECTION = new NextStep("Wait for the election, then run", MEMBERS_COMMAND);
    static final NextStep AWAIT_CATCH_UP = new NextStep("To follow the progress", MEMBERS_COMMAND);

    private GateMessages() {}

    /** Returns a step that runs the command on the hosts of the given members. */
    static NextStep runOn(List<Member> members, String command) {
        return NextStep.run(command).on(members.stream().map(Member::hostName).toList());
    }

    static String labels(List<Member> members) {
        return join(members, Member::label);
    }

    static <T> String join(Collection<T> items, Function<T, String> formatter) {
        return items.stream().map(formatter).collect(Collectors.joining(", "));
    }

    /** Joins sentences that have no final period. */
    static String joinSentences(List<String> sentences) {
        return String.join(". ", sentences) + ".";
    }
}
