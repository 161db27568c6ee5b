package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Behaviour that depends on the terminal, or that all commands share. {@link GoldenTest} checks what each command
 * prints.
 */
@Timeout(600)
class CtlTest extends CtlFixture {

    private static final RolloutView ROLLING = Samples.rollout(
            RolloutState.RUNNING,
            "",
            Samples.member(1, RolloutMemberState.RUNNING, Phase.STOP, "stopping etcd"),
            Samples.member(2, RolloutMemberState.PENDING, null, ""));
    private static final RolloutView ROLLED = Samples.rollout(
            RolloutState.SUCCEEDED,
            "",
            Samples.member(1, RolloutMemberState.SUCCEEDED, Phase.CLEANUP, ""),
            Samples.member(2, RolloutMemberState.SUCCEEDED, Phase.CLEANUP, ""));

    @Test
    void theTimeoutIsTheOperators() throws IOException {
        agent((request, connection) -> connection.awaitClose());
        assertEquals(6, assertComplains("request timed out", ctl("health", "--timeout", "200ms")));
    }

    @Test
    void coloursAreForTerminalsAndChangeNothingElse() throws IOException {
        agent(FakeAgent.json(Samples.health(Verdict.HEALTHY, Samples.LEADER)));
        String plain = ctl("health").out();
        colours = true;
        String coloured = ctl("health").out();
        assertTrue(coloured.startsWith("cluster cdf818194e3a8c32 is \u001b[32mhealthy\u001b[m\n"), coloured);
        assertEquals(plain, coloured.replaceAll("\u001b\\[[0-9]*m", ""));
    }

    @Test
    void rawBytesAreNotForATerminal() throws IOException {
        FakeAgent agent = agent(Scene.REFUSED);
        shows = true;
        assertEquals(2, assertComplains("--raw does not print to a terminal", ctl("get", "a", "--raw")));
        assertEquals(List.of(), agent.requests());
    }

    /** How much is printed before the failure depends on timing. */
    @Test
    void whatWasCutOffIsAFailureWhateverWasPrinted() throws IOException {
        InspectLine head = InspectLine.of(new InspectHeader("cdf8", "7c37", 41, false));
        InspectLine key = InspectLine.of(new KeyView("L2E=", 5, 17, 3, null, 1L, "eA=="));
        agent(
                FakeAgent.truncatedLines(head, key),
                FakeAgent.lines(head, key, DataScenes.end("compacted", "the revision is gone")),
                FakeAgent.lines(head, key, DataScenes.end("unavailable", "no quorum")),
                FakeAgent.lines(head, key, DataScenes.end("busy", "try again")),
                FakeAgent.lines(head, key, DataScenes.end("denied-by-etcd", "etcd does not let the agent")));
        assertEquals(6, assertComplains("connection closed before the response was complete", ctl("keys")));
        assertEquals(1, assertComplains("the revision is gone", ctl("keys")));
        assertEquals(4, assertComplains("no quorum", ctl("keys")));
        assertEquals(1, assertComplains("try again", ctl("keys")));
        assertEquals(3, assertComplains("etcd does not let the agent", ctl("keys")));
    }

    @Test
    void aRolloutIsDrawnInPlace() throws IOException {
        shows = true;
        agent(FakeAgent.json(202, ROLLING), FakeAgent.lines(ROLLING, ROLLED));
        String out = ctl("rolling-restart", "-y").out();
        assertTrue(out.contains("\u001b[3A\r\u001b[J"), out);
        assertTrue(out.contains("  .  etcd-2  2f  pending\n"), out);
        assertTrue(out.contains("  +  etcd-1  1f  succeeded  12.0s\n"), out);
        assertTrue(out.endsWith("\u001b[?7hrolling restart succeeded: 2 of 2 members restarted\n"), out);
    }

    @Test
    void anUnknownCommandIsAnsweredWithAHintToTheRightOne() {
        assertEquals(2, assertComplains("--help", ctl()));
        assertEquals(2, assertComplains("health", ctl("helth")));
    }

    @Test
    void helpAndCompletionKnowEveryCommand() {
        Result help = ctl("--help");
        assertEquals(0, assertPrints("6 no agent", help));
        assertTrue(help.out().lines().count() <= 55, help.out());
        assertTrue(help.out().lines().allMatch(line -> line.length() <= 80), help.out());
        Result completion = ctl("completion");
        assertEquals(0, completion.code());
        for (String name : Main.COMMANDS.keySet()) {
            assertPrints("  " + name + " ", help);
            assertPrints(" " + name, completion);
            Result command = ctl(name, "--help");
            assertEquals(0, assertPrints("Examples:", command));
            assertPrints("Usage: etcd-agentctl " + name, command);
            assertFalse(command.out().contains("--cacert"), "explained once, in the top-level help");
        }
    }
}
