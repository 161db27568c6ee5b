package io.etcdagent.ctl;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A command line, and the answers that it gets.
 *
 * @param line as in a shell, but with single quotes only; DIR is the directory of the test
 * @param typed what the operator types; empty if there is no terminal to ask on
 * @param answers the answers of the agent, of which the last one is repeated; empty if there is no agent
 */
record Scene(String line, Optional<String> typed, List<Script> answers) {

    static final Script REFUSED = problem(409, "urn:x", "A gate refused", "nothing was stopped", List.of(Samples.SHUT));
    static final Script NO_QUORUM = problem(
            503,
            "/problems/unavailable",
            "etcd does not answer",
            "the lock is kept in etcd, which has no quorum",
            List.of());

    private static final Pattern WORD = Pattern.compile("'([^']*)'|(\\S+)");

    static Scene scene(String line, Script... answers) {
        return new Scene(line, Optional.empty(), List.of(answers));
    }

    /** Wrong command lines. There is an agent, but it must not be asked. */
    static Stream<Scene> mistakes(String... lines) {
        return Stream.of(lines).map(line -> scene(line, REFUSED));
    }

    static Script conflict(String detail) {
        return problem(409, "urn:x", "Refused", detail);
    }

    static Script problem(int status, String type, String title, String detail) {
        return problem(status, type, title, detail, List.of());
    }

    private static Script problem(int status, String type, String title, String detail, List<GateView> gates) {
        return FakeAgent.problem(status, Problem.of(type, title, status, detail, gates.isEmpty() ? null : gates));
    }

    Scene typing(String text) {
        return new Scene(line, Optional.of(text), answers);
    }

    String command() {
        return words()[0];
    }

    String[] words() {
        return WORD.matcher(line)
                .results()
                .map(word -> word.group(1) == null ? word.group(2) : word.group(1))
                .toArray(String[]::new);
    }
}
