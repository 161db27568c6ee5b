package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.UnixSocketTransport;
import java.io.BufferedReader;
import java.io.StringReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EventFollowerTest {

    @TempDir
    private Path directory;

    @Test
    void anAgentThatStaysAwayIsGivenUpInTheEnd() {
        AgentClient agent = new AgentClient(new UnixSocketTransport(directory.resolve("none")), Duration.ofSeconds(10));
        Terminal terminal =
                new Terminal(System.out, System.err, new BufferedReader(new StringReader("")), false, false, false);
        List<String> notes = new ArrayList<>();
        EventFollower<RolloutView> follower = new EventFollower<>(
                () -> agent.followRollout(EtcdAgentCtl.IDLE_TIMEOUT), RolloutView::isIdle, notes::add, Duration.ZERO);

        CommandException given =
                assertThrows(CommandException.class, () -> follower.follow(terminal, "", rollout -> {}));

        assertEquals(ExitCode.UNREACHABLE, given.exitCode());
        assertEquals(1, notes.size(), notes.toString());
    }
}
