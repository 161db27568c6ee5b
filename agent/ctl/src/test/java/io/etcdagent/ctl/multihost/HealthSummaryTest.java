package io.etcdagent.ctl.multihost;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.TestTerminals;
import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.Verdict;
import java.time.InstantSource;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HealthSummaryTest {

    private static final Spelling UNIT = new UnitSpelling("etcd");

    /** Returns the steps for the hosts e1, e2 and so on, each of which is down and has the given plan. */
    private static List<String> join(List<List<Step>> plans) throws CommandException {
        String hosts = IntStream.rangeClosed(1, plans.size())
                .mapToObj(n -> "ssh://e" + n)
                .collect(Collectors.joining(","));
        EtcdAgentCtl ctl = new EtcdAgentCtl(newTerminal(), Map.of("ETCD_AGENTCTL_HOST", hosts), InstantSource.system());
        try {
            Map<AgentHost, HealthReport> reports = new LinkedHashMap<>();
            for (AgentHost host : ctl.hosts()) {
                reports.put(host, report(host.name(), plans.get(reports.size())));
            }
            return HealthSummary.merge(reports, List.of(), ctl).next().stream()
                    .map(NextStep::text)
                    .toList();
        } finally {
            ctl.close();
        }
    }

    private static HealthReport report(String name, List<Step> plan) {
        UnitView unit = new UnitView("etcd", "systemd", "failed", "failed", null, null, 0, "exit-code");
        NodeHealth node = new NodeHealth(name, name, name, Verdict.UNAVAILABLE, List.of(), unit, "", 0, false, "1");
        return new HealthReport(
                        new ClusterHealth("c", Verdict.UNAVAILABLE, List.of(), null), List.of(), node, null, null)
                .withNext(UNIT.spell(plan))
                .withReasons(List.of(Reason.of(DiagnosisId.STOPPED, "Down.").withLocal(true)));
    }

    @Test
    void merge_alternativeForOtherHost_isKeptUnlessThatHostPlansIt() throws CommandException {
        Step start = Steps.START.withPurpose("Unless restored");
        Step other = Steps.START.withPurpose("If {this host} was restored").optional();

        assertEquals(
                List.of(
                        "Unless restored: etcd-agentctl --host ssh://e2 start",
                        "Unless restored: etcd-agentctl --host ssh://e1 start"),
                join(List.of(List.of(start, other.on("e2")), List.of(start, other.on("e1")))));
        assertEquals(
                List.of(
                        "Unless restored: etcd-agentctl --host ssh://e1 start",
                        "If e1 was restored: etcd-agentctl --host ssh://e2 start"),
                join(List.of(List.of(start, other.on("e2")), List.of())));
    }

    @Test
    void merge_otherHostEnablesAndStarts_dropsAlternative() throws CommandException {
        Step start = Step.here("To start it", Control.ENABLE, Operate.START);
        Step other = Steps.START.withPurpose("If {this host} was restored").optional();

        assertEquals(
                List.of("To start it, run on e2", "To start it, run on e1"),
                withoutCommands(join(List.of(List.of(start, other.on("e2")), List.of(start, other.on("e1"))))));
    }

    @Test
    void merge_sequelOfAnsweredQuestion_followsThatHostsPlan() throws CommandException {
        Step start = Steps.START.withPurpose("To start it");
        List<Step> own = List.of(start);
        List<Step> waiting = List.of(
                Step.at(Place.named("e1"), "To find the cause", Show.CAUSE),
                Step.here("Then check", Show.PROGRESS).asSequel());

        assertEquals(List.of("To start it", "Then check"), withoutCommands(join(List.of(own, waiting))));
    }

    @Test
    void merge_bothEndsOfLostLink_advisesRepairAndTransferOnce() throws CommandException {
        Step repair = Step.manual("Repair the network between e1 and e2").sharedAs("repair-link", List.of("e1", "e2"));

        assertEquals(
                List.of("Repair the network between e1 and e2", "To move the leader, run on e2"),
                withoutCommands(join(List.of(List.of(repair, moveLeader("e1")), List.of(repair, moveLeader("e2"))))));
    }

    private static Step moveLeader(String endpoint) {
        Etcdctl command =
                new Etcdctl(List.of(Map.entry("endpoints", endpoint)), null, List.of("move-leader", "3"), List.of());
        return Step.here("To move the leader", command)
                .sharedAs("move-leader", List.of())
                .optional();
    }

    private static List<String> withoutCommands(List<String> steps) {
        return steps.stream().map(text -> text.replaceFirst(": .*", "")).toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"Undo that change", "Restore member-e1-key.pem", "Compare /etc/e2/ca.pem with e10"})
    void merge_manualStepWithoutNameOfItsHost_isPrefixedForEach(String text) throws CommandException {
        List<Step> plan = List.of(Step.manual(text));

        assertEquals(List.of("On e2: " + text, "On e1: " + text), join(List.of(plan, plan)));
    }

    @ParameterizedTest
    @ValueSource(strings = {"To find the cause", "Reworded"})
    void merge_anyWording_dropsAnsweredQuestionAndPutsOneRebuildLast(String text) throws CommandException {
        Step rebuild = Steps.previewRebuild(Place.WHOLE_CLUSTER, text, Optional.empty())
                .onlyIf(NextStep.Condition.QUORUM_LOST);

        assertEquals(
                List.of(text + ": etcd-agentctl --host ssh://e1 health", text + ": etcd-agentctl rebuild --dry-run"),
                join(List.of(
                        List.of(Step.here(text, Show.PROGRESS), Step.at(Place.named("e2"), text, Show.CAUSE), rebuild),
                        List.of(Step.at(Place.named("e1"), text), rebuild))));
    }

    @Test
    void merge_publishedWarning_isKeptOnlyForHostThatWasNotAsked() throws CommandException {
        EtcdAgentCtl ctl = new EtcdAgentCtl(
                newTerminal(), Map.of("ETCD_AGENTCTL_HOST", "ssh://e1,ssh://e2"), InstantSource.system());
        try {
            Reason asked = Reason.of(DiagnosisId.DISK_FREE, "On e2.")
                    .withImpact(Reason.Impact.WARNING)
                    .withMemberIds(List.of("e2"))
                    .withSummary("Slow");
            Reason other = Reason.of(DiagnosisId.DISK_FREE, "On e3.")
                    .withImpact(Reason.Impact.WARNING)
                    .withMemberIds(List.of("e3"))
                    .withSummary("Slow");
            Map<AgentHost, HealthReport> reports = new LinkedHashMap<>();
            ctl.hosts()
                    .forEach(host ->
                            reports.put(host, report(host.name(), List.of()).withReasons(List.of(asked, other))));
            assertEquals(
                    List.of(other), HealthSummary.merge(reports, List.of(), ctl).reasons());
        } finally {
            ctl.close();
        }
    }

    private static Terminal newTerminal() {
        return TestTerminals.nonInteractive(System.out, System.err);
    }
}
