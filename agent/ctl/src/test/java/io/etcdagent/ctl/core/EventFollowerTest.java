package io.etcdagent.ctl.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.TestTerminals;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.UnixSocketTransport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EventFollowerTest {

    @TempDir
    private Path directory;

    @Test
    void follow_agentStaysUnreachable_failsAfterTimeout() {
        AgentHost host = new AgentHost(
                Optional.empty(), "", new UnixSocketTransport(directory.resolve("none")), Duration.ofSeconds(10));
        AgentClient agent = host.client();
        Terminal terminal = TestTerminals.nonInteractive(System.out, System.err);
        List<String> statusMessages = new ArrayList<>();
        EventFollower<RolloutView> follower = new EventFollower<>(
                () -> agent.followRollout(EtcdAgentCtl.IDLE_TIMEOUT),
                RolloutView::isIdle,
                statusMessages::add,
                Duration.ZERO,
                new RemoteSteps(host, List.of(), "", false));

        CommandException e = assertThrows(
                CommandException.class,
                () -> follower.follow(terminal, () -> Notice.of("Interrupted."), rollout -> {}));

        assertEquals(ExitCode.UNREACHABLE, e.failure().exitCode());
        assertEquals(1, statusMessages.size(), statusMessages.toString());
    }
}
