package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Membership;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The conditions and plans of some rows of the {@link RepairPlanner}. This class has what several groups of rows share.
 */
abstract class Rows {

    final Assessment state;
    final GatePreview gates;
    final ClusterView target;

    /** What is wrong with {@link #target}. */
    final Findings findings;

    private final Supervisor supervisor;

    Rows(Assessment state, GatePreview gates) {
        this.state = state;
        this.gates = gates;
        this.target = state.target();
        this.findings = state.targetFindings();
        this.supervisor = state.host().node().spelling().supervisor();
    }

    boolean isServing() {
        return state.process() == ProcessState.SERVING;
    }

    boolean isDown() {
        return state.process() == ProcessState.DOWN || state.process() == ProcessState.CRASH_LOOP;
    }

    Optional<Disruption> otherRecord() {
        return state.disruption().filter(record -> !state.isOwn(record));
    }

    /** Advises waiting for the operation, or diagnosing the voters that are down, for which it may be waiting. */
    Plan await() {
        Plan wait = Plan.of(RepairAction.WAIT, Steps.AWAIT_AGENT);
        List<Member> down = otherVoters(voter -> voter.isStarted() && !target.isServing(voter));
        return down.isEmpty() || target.quorum() != Quorum.SERVING
                ? wait
                : askHosts("The agent may be waiting for other members. To find the cause", down);
    }

    /**
     * Plans the remedy for a symptom, or for a change on the host at the other end, if that could explain it. That host
     * has a plan of its own, unless it points here.
     */
    Plan fix(Finding symptom) {
        Finding finding = findings.stream()
                .filter(other ->
                        other.symptom() == Symptom.CHANGED && other.isReported() && symptom.involves(other.member()))
                .filter(other -> findings.localChange().isEmpty() && symptom.action() == RepairAction.NONE)
                .filter(other -> other.couldExplain(symptom))
                .findFirst()
                .orElse(symptom);
        boolean elsewhere = finding.symptom() == Symptom.DOWN
                || finding.symptom() == Symptom.CHANGED
                || finding.symptom() == Symptom.DIVERGED;
        Plan plan = Plan.of(
                elsewhere ? RepairAction.DIAGNOSE : RepairAction.FIX_MANUALLY,
                FindingSteps.of(
                        finding, state.findings(), supervisor, state.host().config()));
        return finding.symptom() == Symptom.CHANGED ? plan.suspectingChange() : plan;
    }

    /** Returns the first finding in rank that explains why one of the members is unhealthy. */
    Optional<Finding> findCause(List<Member> members) {
        return findings.stream()
                .filter(finding -> members.stream().anyMatch(member -> finding.explainsOutageOf(member, target)))
                .findFirst();
    }

    static Step startUnit(String purpose) {
        return Step.here(purpose, Control.START);
    }

    Plan readLog() {
        return Plan.manualFix(Step.here(
                (state.starting() ? "etcd is still starting." : "The cause was not found.") + " To read its log",
                Control.LOG));
    }

    boolean hasRemedy(Urgency urgency) {
        return state.remedy().filter(remedy -> remedy.urgency() == urgency).isPresent();
    }

    boolean hasAlarm(Alarm.Type type) {
        return target.alarms().stream().anyMatch(alarm -> alarm.is(type));
    }

    /**
     * Returns whether this host certainly has unique writes, in undamaged data. Keeping them begins with an outage,
     * which is in vain if the rebuild then rejects the data.
     */
    boolean canKeepUniqueWrites() {
        return state.uniqueWrites().level() == Level.CERTAIN && state.data() != Data.DAMAGED;
    }

    /** Advises keeping the local writes, which may be the only copy. The step that discards them comes last. */
    Plan keepLocalWritesOr(Step discard) {
        return Plan.of(RepairAction.CHOOSE_CLUSTER, keepLocalWrites()).or(discard);
    }

    List<Step> keepLocalWrites() {
        return List.of(
                Step.here("To keep {this member}'s writes and lose the cluster's later ones", Control.STOP)
                        .on(hosts(target.servingVoters()))
                        .optional(),
                Steps.previewRebuild(
                                Place.HERE, "To rebuild from {this member} once those are stopped", Optional.empty())
                        .asSequel());
    }

    boolean needsReplacement() {
        return state.needsNewData()
                || state.data() == Data.SUSPECT
                || state.uniqueWrites().level() == Level.CERTAIN
                || target.mayLackLocalWrites()
                || state.cluster().successor().isPresent();
    }

    boolean needsJoin() {
        return state.cluster().successor().isPresent()
                || state.data() == Data.OTHER_CLUSTER
                || state.membership() == Membership.NONE;
    }

    /** Says what a step gives up, if anything. The action is its purpose as a verb, such as "join the cluster". */
    Step withConsent(Step step, String action) {
        if (state.uniqueWrites().level() != Level.NONE) {
            String writes = state.uniqueWrites().level() == Level.CERTAIN ? "the writes" : "any writes";
            return step.withPurpose("To give up " + writes + " that only {this host} has, and " + action)
                    .onlyIf(Condition.LOSS_ACCEPTED);
        }
        return state.needsNewData()
                ? step
                : step.withPurpose("To " + action + ", but only if nothing else repairs it")
                        .onlyIf(Condition.LOSS_ACCEPTED);
    }

    static Step saveDeletedData(String purpose) {
        return Step.here(purpose, Call.of(Call.Kind.BACK_UP), Control.STOP);
    }

    /**
     * Returns whether an unstarted member's peer URL leads to this host, whose etcd has another one. Advice to ask that
     * member's host would lead back here.
     */
    boolean hasUnusablePeerUrl(Member member) {
        List<URI> own = state.host().config().map(LocalMember::peerUrls).orElse(List.of());
        if (member.isStarted()
                || own.isEmpty()
                || EtcdSettings.isLoopbackOrWildcard(own)
                || !Collections.disjoint(own, member.peerUrls())) {
            return false;
        }
        return EtcdSettings.isLoopbackOrWildcard(member.peerUrls())
                || member.peerUrls().stream()
                        .map(UrlHost::of)
                        .anyMatch(own.stream().map(UrlHost::of).toList()::contains);
    }

    boolean isAbsent(Member member) {
        return target.absences().containsKey(member.id());
    }

    Step removeWithEtcdctl(String purpose, Member member) {
        return Steps.etcdctl(purpose, state, "member", "remove", member.id().hex());
    }

    Step onServingHost(Step step) {
        return isServing() ? step : step.on(target.servingVoters().get(0).hostName());
    }

    /** Moves a step to a host of the successor cluster, if any, because an agent acts only on its own cluster. */
    Step onTargetHost(Step step) {
        return state.cluster().successor().isPresent() ? onServingHost(step) : step;
    }

    List<Member> otherVoters() {
        return state.otherMembers().stream().filter(member -> !member.learner()).toList();
    }

    List<Member> otherVoters(Predicate<Member> condition) {
        return otherVoters().stream().filter(condition).toList();
    }

    /** Names the ports of the members, which their hosts must be able to reach. */
    String describePorts() {
        List<String> ports = state.otherMembers().stream()
                .flatMap(member -> Stream.concat(member.clientUrls().stream(), member.peerUrls().stream()))
                .map(UrlHost::port)
                .filter(port -> port > 0)
                .distinct()
                .sorted()
                .map(String::valueOf)
                .toList();
        return ports.isEmpty()
                ? "etcd's ports"
                : (ports.size() == 1 ? "TCP port " : "TCP ports ") + Place.joinWords(ports);
    }

    int quorumSize() {
        return target.members().orElseThrow().quorum();
    }

    static Plan askHosts(String purpose, List<Member> members) {
        return Plan.of(
                RepairAction.DIAGNOSE, Step.FIND_CAUSE.withPurpose(purpose).on(hosts(members)));
    }

    static List<String> hosts(List<Member> members) {
        return members.stream().map(Member::hostName).sorted().toList();
    }
}
