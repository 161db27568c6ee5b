package io.etcdagent.ctl.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.health.diagnosis.EvidenceFixture;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.client.SshTransport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class RemoteStepsTest {

    private static final Spelling UNIT = new UnitSpelling("etcd");
    private static final AgentHost E1 = host("e1");
    private static final AgentHost E2 = host("e2");

    static AgentHost host(String name) {
        String address = "ssh://" + name;
        return new AgentHost(Optional.of(address), name, new SshTransport(address), Duration.ZERO);
    }

    private static String apply(NextStep step, AgentHost... hosts) {
        return NextStep.join(new RemoteSteps(E1, List.of(hosts), "", false).apply(List.of(step)));
    }

    @Test
    void apply_ownCommands_getHostOfTheirTarget() {
        NextStep step = UNIT.here("Then", Operate.STOP, Operate.RECOVER);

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
                apply(UNIT.here("", Operate.START).on("e2"), E1));
    }

    @Test
    void apply_commandNeedsTheHost_saysWhereToRunIt() {
        assertEquals(
                "On e1, run: etcd-agentctl db check --file db",
                apply(UNIT.here("", new ReadDatabase("check", Path.of("db"))), E1));
        assertEquals(
                "On e1, run: systemctl stop etcd --job-mode=ignore-requirements && etcd-agentctl recover",
                apply(UNIT.here("", Control.STOP, Operate.RECOVER), E1));
    }

    @Test
    void apply_rebuildOfWholeCluster_getsWholeList() {
        assertEquals(
                "Run: etcd-agentctl --host ssh://e1,ssh://e2 rebuild --dry-run",
                apply(UNIT.spell(Steps.previewRebuild(Place.wholeClusterOr("e2"), "", Optional.empty())), E1, E2));
    }

    @Test
    void command_listIsInVariable_namesHostsOnlyIfTheyAreNeeded() {
        RemoteSteps steps = new RemoteSteps(E1, List.of(E1, E2), "", true);

        assertEquals("etcd-agentctl history", steps.command(List.of(E1, E2), "history"));
        assertEquals("etcd-agentctl --host ssh://e2 start", steps.command(List.of(E2), "start"));
        assertEquals(
                "etcd-agentctl --host ssh://e1,ssh://e2 restart -- true",
                steps.command(List.of(E1, E2), "restart -- true"));
    }

    private static String printPlan(EvidenceFixture evidence) {
        List<AgentHost> hosts = List.of(host("m1"), host("m2"), host("m3"));
        return NextStep.join(new RemoteSteps(hosts.get(0), hosts, "", false).apply(evidence.steps()));
    }

    @Test
    void apply_corruptAlarm_doesNotBlameHostThatAnswers() {
        String text = printPlan(EvidenceFixture.of(3).cluster(cluster -> cluster.alarm(3, "CORRUPT")));

        assertTrue(text.contains("recover"), text);
        assertFalse(text.contains("--host") || text.contains("on m1: systemctl stop"), text);
    }

    @Test
    void apply_memberHasWritesThatClusterLacks_rebuildsFromThatMember() {
        String text = printPlan(EvidenceFixture.crashLooping(3, 1)
                .cluster(cluster -> cluster.lostWrites("Lost."))
                .uniqueWrites(UniqueWrites.Level.CERTAIN));

        assertTrue(text.contains("--host ssh://m1 rebuild --dry-run"), text);
    }

    @Test
    void apply_stepNeedsList_isNeverForOneHost() {
        NextStep start = UNIT.spell(Steps.START_ALL.withPurpose("Back"));

        assertEquals("Back: etcd-agentctl --host ssh://e1,ssh://e2 start", apply(start, E1, E2));
        assertEquals("Back: etcd-agentctl --host ALL_HOSTS start", apply(start, E1));
    }

    @Test
    void apply_stepWithoutActions_staysAsItIs() {
        NextStep spelled = UNIT.here("If the old host returns, run there", Operate.LEAVE);
        NextStep leave = new NextStep(
                spelled.purpose(), spelled.command(), spelled.target(), spelled.condition(), null, null, null, null);

        assertEquals(leave.text(), apply(leave, E1));
    }
}
