package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.SshTransport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class RemoteStepsTest {

    private static final AgentHost E1 = host("e1");
    private static final AgentHost E2 = host("e2");

    static AgentHost host(String name) {
        String address = "ssh://" + name;
        return new AgentHost(Optional.of(address), name, new AgentClient(new SshTransport(address), Duration.ZERO));
    }

    private static String apply(NextStep step, AgentHost... hosts) {
        return NextStep.join(new RemoteSteps(E1, List.of(hosts), "").apply(List.of(step)));
    }

    @Test
    void apply_ownCommands_getHostOfTheirTarget() {
        NextStep step = new NextStep("Then", "etcd-agentctl stop && etcd-agentctl recover");

        assertEquals(
                "Then: etcd-agentctl --host ssh://e1 stop && etcd-agentctl --host ssh://e1 recover",
                apply(step, E1, E2));
        assertEquals(
                "Then: etcd-agentctl --host ssh://e2 stop && etcd-agentctl --host ssh://e2 recover",
                apply(step.on("e2"), E1, E2));
    }

    @Test
    void apply_targetIsNotListed_guessesNoAddress() {
        assertEquals(
                "On e2, run: etcd-agentctl start",
                apply(NextStep.run("etcd-agentctl start").on("e2"), E1));
    }

    @Test
    void apply_commandNeedsTheHost_saysWhereToRunIt() {
        assertEquals("On e1, run: etcd-agentctl db check", apply(NextStep.run("etcd-agentctl db check"), E1));
        assertEquals(
                "On e1, run: systemctl stop etcd && etcd-agentctl recover",
                apply(NextStep.run("systemctl stop etcd && etcd-agentctl recover"), E1));
    }

    @Test
    void apply_rebuild_getsWholeList() {
        assertEquals(
                "Run: etcd-agentctl --host ssh://e1,ssh://e2 rebuild --dry-run",
                apply(NextStep.run("etcd-agentctl rebuild --dry-run").on("e2"), E1, E2));
    }
}
