package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.memberHealth;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Transcripts of failures that occur before an agent has responded. */
final class UsageGoldenTest extends CtlFixture {

    private static final List<String> USAGE_ERRORS = List.of(
            "helth",
            "status",
            "fix",
            "reboot",
            "restart --settle soon -o json",
            "stop --host ssh://e1,ssh://e2",
            "health extra",
            "health -o xml",
            "health --host db1",
            "members -o classic",
            "cancel",
            "lock break",
            "unlock op-7",
            "unlock op-7 --force",
            "unlock op-7 --reason= --force",
            "restart --override no-alarm",
            "restart --if-required -- true",
            "restart --settle soon",
            "restart --timeout -1s",
            "stop --override no-alarm",
            "stop --override no-alarm --reason=",
            "stop --reboot",
            "stop --settle 2s",
            "start --override settled",
            "start --dry-run",
            "reboot-lock",
            "reboot-lock guard",
            "reboot-lock acquire",
            "defragment --override no-alarm",
            "defragment --settle 2s",
            "defragment --cluster",
            "defragment --cluster -y --allow-outage",
            "defragment --cluster -y --override no-alarm --reason test",
            "recover",
            "alarms clear",
            "alarms --dry-run",
            "rolling-restart",
            "rolling-restart -y --members=",
            "rolling-restart -y --members ,",
            "rolling-restart --dry-run --detach",
            "rollout --reason test",
            "rollout watch --reason test",
            "rollout status -y",
            "rollout pause --dry-run",
            "rollout stop",
            "get 'a\\q'",
            "get ''",
            "get /a --raw -o json",
            "get /a --raw --prefix",
            "keys --rev 0",
            "prefixes --depth 33",
            "snapshot DIR/none/x",
            "snapshot DIR",
            "snapshot DIR/etcd.db/x",
            "snapshot DIR/etcd.db",
            "snapshot ''",
            "snapshot -",
            "snapshot status",
            "snapshot status etcd.db",
            "snapshot save etcd.db",
            "snapshot a.db b.db",
            "db check --host db1 --file DIR/etcd.db",
            "completion fish",
            "help helth",
            "help backup lst",
            "version 2",
            "rolling-restart sync",
            "rolling-restart --dry-run --members e1, -- sh -c 'a; b'",
            "rolling-restart --before true --detach",
            "rolling-restart --reboot --detach",
            "rolling-restart --host ssh://e1,ssh://e2 -- sync",
            "restart --host ssh://e1,ssh://e2 -- sync",
            "restart --host ssh://e1,ssh://e2 --allow-outage",
            "upgrade",
            "upgrade -- ./install",
            "upgrade latest -- ./install",
            "upgrade 3.6 -- ./install",
            "upgrade 3.6.17",
            "upgrade 3.6.17 ./install",
            "upgrade 3.6.17 --override preflight -- ./install",
            "upgrade 3.6.17 --host ssh://e1,ssh://e2 -- ./install");

    @Test
    void usageErrors_matchGoldenFileAndSendNoRequest() throws IOException {
        FakeAgent agent = startAgent(ResponseFixtures.REFUSAL);
        Files.createFile(directory.resolve("etcd.db"));
        Transcript transcript = new Transcript("usage-errors");
        for (String commandLine : USAGE_ERRORS) {
            CtlRun run = CtlRun.start(socket(), commandLine.replace("DIR", directory.toString()));
            assertEquals(ExitCode.USAGE.code(), run.awaitExit(), commandLine);
            transcript.add(run);
        }

        assertEquals(List.of(), agent.requests());
        transcript.verify(this::normalize);
    }

    @Test
    void commandWithoutSshHosts_suggestsLineThatGetsAsFarAsSsh() throws IOException {
        // The second member has no agent that could name its host.
        List<MemberHealth> members = List.of(
                memberHealth("1f", "etcd-1").build(),
                memberHealth("2f", "e2.invalid").build());
        AgentView agent = new AgentView("1f", "etcd-1", "e1.invalid", "0.6.0", "", Map.of(), null);
        startAgent(FakeAgent.json(new MembersView("cdf8", members, false, 0, List.of(agent))));
        Transcript transcript = new Transcript("no-ssh-hosts");
        for (String commandLine : List.of(
                "rolling-restart -y --reason 'new kernel' --settle 5s -- sh -c 'apt-get --dry-run upgrade; sync'",
                "rolling-restart --reboot --if-required --dry-run",
                "upgrade v3.6.17 -y --override preflight --reason test --socket DIR/agent.sock -- ./install 3.6.17")) {
            CtlRun run = CtlRun.start(socket(), commandLine.replace("DIR", directory.toString()));
            assertEquals(ExitCode.USAGE.code(), run.awaitExit(), commandLine);
            transcript.add(run);

            String suggested = String.join("\n", run.output()).replaceFirst("(?s).*\\setcd-agentctl ", "");
            assertEquals(
                    ExitCode.UNREACHABLE.code(), assertErrContains("ssh://e1.invalid", ctl(CtlRun.split(suggested))));
        }
        transcript.verify(this::normalize);
    }

    @Test
    void unreachableAgent_matchesGoldenFile() throws IOException {
        Transcript transcript = new Transcript("agent-unreachable");
        transcript.comment("The agent is not running.");
        transcript.add(CtlRun.start(socket(), "health"));
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            server.bind(UnixDomainSocketAddress.of(socket()));
            transcript.comment("The agent hangs.");
            transcript.add(CtlRun.start(socket(), "restart --timeout 200ms"));
        }
        transcript.comment("The agent was killed and left its socket behind.");
        transcript.add(CtlRun.start(socket(), "members"));
        Files.delete(socket());
        startAgent(FakeAgent.raw("SSH-2.0-OpenSSH_9.2\r\n"));
        transcript.comment("Another program is listening on the socket.");
        transcript.add(CtlRun.start(socket(), "health"));
        transcript.verify(this::normalize);
    }

    private String normalize(String text) {
        return text.replace(directory.toString(), "DIR");
    }
}
