package io.etcdagent.daemon.decision.advice;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.Data;
import io.etcdagent.daemon.decision.assessment.Assessment.Intent;
import io.etcdagent.daemon.decision.assessment.Assessment.Membership;
import io.etcdagent.daemon.decision.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.decision.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.decision.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.NodeIdentity;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.RemainingQuorum;
import io.etcdagent.daemon.observation.cluster.RemainingQuorum.Answer;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.UnlockRequest;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Selects the next action for an assessment. It only advises, and performs no I/O.
 *
 * <p>The first row that applies wins. Whatever would make the gates refuse an action has an earlier row, so a
 * combination of faults is resolved one step at a time.
 */
public final class RepairPlanner {

    private record Row(Predicate<RepairPlanner> condition, Function<RepairPlanner, Plan> plan) {}

    private static final Plan AWAIT =
            Plan.of(RepairAction.WAIT, new NextStep("Wait for the agent. To see its progress", "etcd-agentctl health"));

    private static final List<Row> TABLE = List.of(
            new Row(RepairPlanner::isOperating, planner -> AWAIT),
            new Row(RepairPlanner::needsUnit, RepairPlanner::repairWithoutAgent),
            new Row(planner -> planner.state.cluster().isSplit(), RepairPlanner::chooseCluster),
            new Row(RepairPlanner::runsRestoredCluster, RepairPlanner::acceptRestore),
            new Row(planner -> planner.hasRemedy(Urgency.BLOCKING), RepairPlanner::fixHost),
            new Row(
                    RepairPlanner::hasLocalFault,
                    planner -> planner.fix(planner.state.cluster().localFault().orElseThrow())),
            new Row(
                    RepairPlanner::hasSlowLeader,
                    planner -> planner.fix(planner.target.slowLeader().orElseThrow())),
            new Row(RepairPlanner::needsExamination, RepairPlanner::examine),
            new Row(planner -> planner.state.process() == ProcessState.UNKNOWN, RepairPlanner::checkUnit),
            new Row(
                    planner -> planner.applyPeerUrl().isPresent(),
                    planner -> planner.applyPeerUrl().orElseThrow()),
            new Row(RepairPlanner::canStart, RepairPlanner::start),
            new Row(RepairPlanner::mayBootstrap, RepairPlanner::stopRestartLoop),
            new Row(planner -> planner.target.members().isEmpty(), RepairPlanner::findCluster),
            new Row(
                    planner -> planner.target.quorum() == Quorum.UNKNOWN && planner.hasRemedy(Urgency.MINOR),
                    RepairPlanner::fixHost),
            new Row(planner -> planner.target.quorum() != Quorum.SERVING, RepairPlanner::restoreQuorum),
            // From here on, the target cluster has a quorum.
            new Row(
                    planner -> planner.needsJoin()
                            && !planner.state.refusingPeers().isEmpty(),
                    RepairPlanner::repairPeers),
            new Row(planner -> planner.hasAlarm("CORRUPT"), RepairPlanner::resolveCorruption),
            new Row(planner -> planner.hasAlarm("NOSPACE"), RepairPlanner::freeSpace),
            new Row(RepairPlanner::hasLostWrites, RepairPlanner::resolveLostWrites),
            new Row(planner -> planner.otherRecord().isPresent(), RepairPlanner::awaitOtherHost),
            new Row(planner -> planner.joiningMember().isPresent(), RepairPlanner::resolveJoiningMember),
            new Row(RepairPlanner::canReplace, RepairPlanner::replace),
            new Row(RepairPlanner::isUnderMaintenance, RepairPlanner::endMaintenance),
            new Row(planner -> !planner.unhealthyOthers().isEmpty(), RepairPlanner::repairOthers),
            new Row(
                    planner -> planner.firstProblem().isPresent(),
                    planner -> planner.fix(planner.firstProblem().orElseThrow())),
            new Row(planner -> planner.hasRemedy(Urgency.MINOR), RepairPlanner::fixHost),
            new Row(planner -> !planner.isServing(), RepairPlanner::readLog));

    private final Assessment state;
    private final ClusterView target;
    private final ManualCommands commands;

    private RepairPlanner(Assessment state) {
        this.state = state;
        this.target = state.target();
        this.commands = state.host().node().manualCommands();
    }

    /** Returns the plan, which has no steps if there is nothing to do. */
    public static Plan plan(Assessment state) {
        RepairPlanner planner = new RepairPlanner(state);
        Plan plan = TABLE.stream()
                .filter(row -> row.condition().test(planner))
                .findFirst()
                .map(row -> row.plan().apply(planner))
                .orElseGet(() -> Plan.of(RepairAction.NONE));
        return state.examined() && planner.hasRemedy(Urgency.BEFORE_RETRY)
                ? planner.fixHost().or(plan.steps())
                : plan;
    }

    // This host

    private boolean isServing() {
        return state.process() == ProcessState.SERVING;
    }

    private boolean isOperating() {
        // A rebuilt cluster inherits that alarm, and its verification waits until the operator has disarmed it.
        return state.intent() == Intent.OPERATING
                && !(isServing() && otherVoters().isEmpty() && hasAlarm("CORRUPT"));
    }

    /** Returns whether the later rows would stop or start an etcd that has no unit. */
    private boolean needsUnit() {
        if (!state.host().node().unitKind().equals(NodeIdentity.NO_UNIT)) {
            return false;
        }
        boolean fixable = state.process() != ProcessState.UNKNOWN
                && (hasRemedy(Urgency.BLOCKING) || hasLocalFault() || hasSlowLeader());
        return state.cluster().isSplit()
                || (!fixable && !runsRestoredCluster() && (!isServing() || needsReplacement()));
    }

    private Plan repairWithoutAgent() {
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                new NextStep("The agent cannot repair an etcd without a unit. To read its log", commands.log()));
    }

    private boolean hasRemedy(Urgency urgency) {
        return state.remedy().filter(remedy -> remedy.urgency() == urgency).isPresent();
    }

    private Plan fixHost() {
        return new Plan(RepairAction.FIX_MANUALLY, state.remedy().orElseThrow().steps());
    }

    /** A new member would have the same host and the same network. A start, however, does no harm. */
    private boolean hasLocalFault() {
        return state.cluster().localFault().isPresent()
                && state.cluster().successor().isEmpty()
                && (state.process() == ProcessState.RUNNING || (!isServing() && needsReplacement()));
    }

    private boolean hasSlowLeader() {
        return target.slowLeader().isPresent()
                && !target.observations().stream().allMatch(MemberObservation::isHealthy);
    }

    private Optional<Finding> firstProblem() {
        return target.findings().stream()
                .filter(finding -> finding.symptom() != Symptom.DOWN && !finding.is(Symptom.Category.WARNING))
                .findFirst();
    }

    private Plan fix(Finding finding) {
        RepairAction action = FindingSteps.of(finding.action()).isPresent() ? finding.action() : RepairAction.DIAGNOSE;
        return new Plan(
                finding.symptom() == Symptom.DOWN ? action : RepairAction.FIX_MANUALLY,
                FindingSteps.of(finding, state.cluster(), commands, state.host().config()));
    }

    private Optional<Finding> findCause(Member member) {
        return target.findings().stream()
                .filter(finding -> finding.explainsOutageOf(member, target))
                .findFirst();
    }

    private boolean needsExamination() {
        return !state.examined() && !isServing();
    }

    /** A safe start is not advised if the member could not serve with its data. */
    private boolean canStart() {
        return (state.process() == ProcessState.DOWN || state.process() == ProcessState.CRASH_LOOP)
                && state.start().safe()
                && !state.needsNewData()
                && state.data() != Data.SUSPECT
                && !hasAlarm("CORRUPT");
    }

    private Plan start() {
        if (state.intent() == Intent.KEEP_RUNNING) {
            // An interrupted membership change waits for a quorum, which may need this member.
            return target.quorum() == Quorum.SERVING || state.process() != ProcessState.DOWN
                    ? AWAIT
                    : startUnlessRestored(startUnit("To start etcd"));
        }
        // The agent operates only on a member that it has seen.
        return startUnlessRestored(
                state.cluster().localMember().isPresent() ? Steps.START : startUnit("To start etcd"));
    }

    /** A restore of the whole host also restores the agent's mark, so without a quorum only the operator can know of it. */
    private Plan startUnlessRestored(NextStep start) {
        List<Member> stopped = otherVoters().stream()
                .filter(voter -> target.liveness(voter) != Liveness.ALIVE)
                .toList();
        if (stopped.isEmpty() || !target.couldElectLeaderWithoutWrites()) {
            return Plan.of(RepairAction.START, start);
        }
        return Plan.of(
                RepairAction.START,
                start.withPurpose("Unless this host was restored from a snapshot, start the member"),
                Steps.START
                        .withPurpose(
                                "If this host was restored, its vote could erase writes. To start the others first")
                        .on(hosts(stopped))
                        .optional());
    }

    private NextStep startUnit(String purpose) {
        return new NextStep(purpose, "systemctl start --no-block " + ShellWords.quote(commands.unit()));
    }

    /** Only a running peer keeps a member without data from bootstrapping a new cluster, and a rebuild stops it. */
    private boolean mayBootstrap() {
        return state.process() == ProcessState.CRASH_LOOP
                && state.data() == Data.ABSENT
                && target.quorum() != Quorum.SERVING;
    }

    private Plan stopRestartLoop() {
        return Plan.of(
                RepairAction.STOP,
                new NextStep("To stop the restart loop, which could bootstrap an empty cluster", commands.stop()));
    }

    private Plan examine() {
        Optional<Finding> diagnosed =
                state.member().flatMap(this::findCause).filter(finding -> finding.action() != RepairAction.NONE);
        if (diagnosed.isPresent()) {
            return fix(diagnosed.get());
        }
        NextStep step = NextStep.diagnose();
        return Plan.of(
                RepairAction.DIAGNOSE,
                state.intent() == Intent.KEEP_STOPPED
                        ? step.withPurpose("To check whether etcd can be started")
                        : step);
    }

    private Plan checkUnit() {
        return Plan.of(RepairAction.FIX_MANUALLY, new NextStep("To check the unit", commands.status()));
    }

    private Plan readLog() {
        return Plan.of(
                RepairAction.FIX_MANUALLY, new NextStep("etcd may still be starting. To read its log", commands.log()));
    }

    private Optional<Plan> applyPeerUrl() {
        return PeerUrlPlanner.plan(state);
    }

    // Other clusters

    private Plan chooseCluster() {
        List<Member> serving = target.servingVoters();
        if (isServing() && state.peerUrlChange().isPresent() && applyPeerUrl().isPresent()) {
            // No host could join this member at its listed address.
            return applyPeerUrl().orElseThrow();
        }
        // The old cluster still lists the hosts that have moved to a rebuilt one.
        List<String> otherHosts = target.otherClusters().stream()
                .flatMap(other -> Stream.concat(
                        target.observations().stream()
                                .filter(known -> known.endpoint().equals(Optional.of(other.endpoint())))
                                .map(MemberObservation::member),
                        other.members().members().stream()
                                .filter(member -> member.clientUrls().contains(other.endpoint())))
                        .findFirst()
                        .stream())
                .map(Member::hostName)
                .filter(host -> !hosts(serving).contains(host))
                .distinct()
                .toList();
        List<NextStep> steps = new ArrayList<>();
        if (!serving.isEmpty()) {
            // A join needs a healthy cluster, which cannot be repaired during a split.
            List<Member> unhealthy = target.members().orElseThrow().members().stream()
                    .filter(member -> !target.isHealthy(member))
                    .toList();
            boolean ready = target.alarms().isEmpty()
                    && unhealthy.size() <= 1
                    && otherHosts.containsAll(hosts(unhealthy))
                    && state.disruption().stream()
                            .allMatch(record -> serving.stream().noneMatch(voter -> isFor(record, voter)));
            NextStep keep = (ready ? Steps.join(serving) : NextStep.run(commands.stop()))
                    .withPurpose("To keep the cluster of " + Member.labels(serving) + " and lose the other's writes");
            steps.add(target.clusterMismatch().isPresent() ? keep : keep.on(otherHosts));
        }
        for (OtherCluster other : target.distinctOtherClusters()) {
            if (!other.joinable()) {
                steps.add(diagnosePeerUrl(other));
                continue;
            }
            NextStep keep = Steps.join(other.endpoint())
                    .withPurpose("To keep " + other.describe() + (steps.isEmpty() ? "" : " instead"));
            steps.add(serving.isEmpty() ? keep : keep.on(hosts(serving)));
        }
        steps.replaceAll(step -> step.onlyIf(Condition.LOSS_ACCEPTED));
        return new Plan(RepairAction.CHOOSE_CLUSTER, steps)
                .or(NextStep.manual(
                                "If the clusters are unrelated, correct ETCD_INITIAL_CLUSTER and restart etcd-agent")
                        .optional());
    }

    private Plan repairPeers() {
        return diagnose("A join needs peer URLs that accept connections. To find the cause", state.refusingPeers());
    }

    private static NextStep diagnosePeerUrl(OtherCluster other) {
        return NextStep.diagnose()
                .withPurpose("No host can join " + other.describe()
                        + ", whose peer URLs refuse connections. To find the cause")
                .on(hosts(other.members().voters()));
    }

    private boolean runsRestoredCluster() {
        return state.cluster().replacementCluster().isPresent();
    }

    private Plan acceptRestore() {
        if (state.cluster().replacementCluster().orElseThrow().alarms().stream().anyMatch(Alarm::isNoSpace)) {
            // A snapshot includes the alarms, and the agent clears them only in its own cluster.
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Steps.etcdctl("Raise the quota, or compact and defragment. Then", state, "alarm disarm"));
        }
        return Plan.of(
                RepairAction.ACCEPT_ROLLBACK,
                Steps.ACCEPT_ROLLBACK.withPurpose("If the cluster was intentionally restored or recreated"),
                new NextStep("Otherwise, stop etcd on this host", commands.stop()).optional());
    }

    // No quorum

    private Plan findCluster() {
        Plan plan = Plan.of(RepairAction.JOIN, Steps.join(List.of()).optional());
        if (state.host().rebuildSource().isPresent()) {
            return plan.or(rebuild("If no member is left"));
        }
        return state.data() == Data.SUSPECT
                ? plan
                : plan.or(
                        startUnit("Only if you intend to create a new cluster").optional());
    }

    private Plan restoreQuorum() {
        if (!target.otherClusters().isEmpty()) {
            OtherCluster other = target.otherClusters().get(0);
            return Plan.of(
                    RepairAction.JOIN,
                    Steps.join(other.endpoint())
                            .withPurpose("If " + other.describe() + " has replaced this one")
                            .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> silent = otherVoters().stream()
                .filter(voter -> target.status(voter.id()).isEmpty())
                .toList();
        Plan plan;
        if (needsReplacement() && otherVoters().size() < quorumSize() && silent.isEmpty()) {
            // Only its own host can tell whether a running member still has its files.
            plan = (otherVoters().isEmpty()
                            ? Plan.of(RepairAction.REBUILD)
                            : diagnose("To check the remaining data", otherVoters()))
                    .or(rebuild("There is no quorum without this member"));
        } else if (otherVoters().isEmpty()) {
            plan = readLog();
        } else {
            plan = (silent.isEmpty()
                            ? Plan.of(
                                    RepairAction.FIX_MANUALLY,
                                    NextStep.manual(
                                            "Check the network between the hosts and the firewall rules for the peer port"))
                            : diagnose("To bring back the other members, which loses no data", silent))
                    .or(rebuild("Only if a majority of the members is permanently lost"));
        }
        return (state.data() == Data.OTHER_CLUSTER || state.data() == Data.ROLLED_BACK)
                        && state.process() == ProcessState.DOWN
                ? plan.or(startUnit("If all members were restored from the same snapshot, run on each host instead")
                        .optional())
                : plan;
    }

    /**
     * Selects the source that loses least: the responding member with the highest commit index, or else the best source
     * on this host. Ties go to the lowest ID, so that all hosts name the same one.
     */
    private List<NextStep> rebuild(String condition) {
        boolean responds =
                state.member().filter(target.statusByMember()::containsKey).isPresent();
        if (responds && state.data() == Data.ABSENT) {
            return List.of(saveDeletedData(condition + ". To save the data of the running etcd for a rebuild")
                    .onlyIf(Condition.QUORUM_LOST));
        }
        Optional<Member> latest = target.statusByMember().entrySet().stream()
                .min(Comparator.comparing((Map.Entry<Member, MemberStatus> entry) ->
                                -entry.getValue().raftIndex())
                        .thenComparing(entry -> entry.getKey().id()))
                .map(Map.Entry::getKey)
                .filter(state.otherMembers()::contains);
        List<NextStep> steps = new ArrayList<>();
        latest.ifPresent(
                member -> steps.add(Steps.rebuild(condition + ". To rebuild from the latest data", Optional.empty())
                        .on(member.hostName())));
        // That comparison covers neither a backup nor a local member that does not respond.

        state.host()
                .rebuildSource()
                .filter(source ->
                        latest.isEmpty() || !responds || source.backup().isPresent())
                .ifPresent(source -> steps.add(Steps.rebuild(
                        (latest.isEmpty() ? condition + ". To" : "If that shows a lower revision,") + " rebuild from "
                                + (source.backup().isPresent() ? "a backup" : "this member's data")
                                + " at revision " + source.revision(),
                        source.backup())));
        if (steps.isEmpty()) {
            return List.of(Steps.rebuild(
                            "If no member has usable data, copy a backup to this host and run",
                            Optional.of(Path.of("FILE")))
                    .optional());
        }
        List<Member> running = target.members().stream()
                .flatMap(list -> list.voters().stream())
                .filter(voter -> target.liveness(voter) == Liveness.ALIVE)
                .toList();
        if (!running.isEmpty() && running.size() >= quorumSize()) {
            // A rebuild is refused while a majority of the voters is running.
            steps.add(
                    0,
                    new NextStep("Only if the running members cannot form a quorum", commands.stop())
                            .on(hosts(running)));
        }
        return steps.stream().map(step -> step.onlyIf(Condition.QUORUM_LOST)).toList();
    }

    // Alarms and lost writes

    private boolean hasAlarm(String kind) {
        return target.alarms().stream().anyMatch(alarm -> alarm.kind().equals(kind));
    }

    private Plan resolveCorruption() {
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                Steps.etcdctl("Compare the members", state, "endpoint hashkv"),
                new NextStep("If one member differs from the majority, run on its host", commands.stop()).optional(),
                Steps.etcdctl("When the hashes of all running members match", state, "alarm disarm")
                        .optional(),
                Steps.RECOVER
                        .withPurpose("Then, on the host of the stopped member")
                        .optional(),
                Steps.rebuild(
                                "If there is no majority, stop all members except the one to keep, and run on its host",
                                Optional.empty())
                        .optional());
    }

    /** Clearing the alarm requires every listed member, and the agent cannot take the lock that a removal needs. */
    private Plan freeSpace() {
        if (!isServing() && state.member().isPresent()) {
            return needsReplacement()
                    ? Plan.of(
                            RepairAction.REMOVE,
                            withConsent(remove(
                                    "NOSPACE blocks the replacement while this member is listed. To remove it",
                                    state.member().get())))
                    : readLog();
        }
        if (joiningMember().filter(member -> !target.isServing(member)).isPresent()) {
            return resolveJoiningMember();
        }
        if (!state.otherMembers().stream().allMatch(target::isServing)) {
            return repairOthers();
        }
        if (otherRecord().isPresent()) {
            return awaitOtherHost();
        }
        return isUnderMaintenance()
                ? endMaintenance()
                : Plan.of(RepairAction.CLEAR_ALARM, onServingHost(Steps.CLEAR_ALARM));
    }

    /** Also true if the rolled-back voters cannot be replaced, because the quorum depends on them. */
    private boolean hasLostWrites() {
        List<Member> serving = target.servingVoters();
        long intact = serving.stream().filter(target::isHealthy).count();
        return target.dataLoss().cluster().isPresent() || (intact < serving.size() && intact < quorumSize());
    }

    private Plan resolveLostWrites() {
        NextStep accept = onTargetHost(Steps.ACCEPT_ROLLBACK);
        if (canKeepUniqueWrites()) {
            return keepLocalWritesOr(accept.withPurpose("To give them up and continue with the restored data instead"));
        }
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (target.mayLackLocalWrites() && state.data() == Data.USABLE)) {
            return Plan.of(RepairAction.CHOOSE_CLUSTER, accept).or(keepLocalWrites());
        }
        List<Member> down =
                otherVoters().stream().filter(voter -> !target.isServing(voter)).toList();
        return down.isEmpty()
                ? Plan.of(RepairAction.ACCEPT_ROLLBACK, accept)
                : diagnose("To see whether the missing writes still exist", down)
                        .or(accept);
    }

    /** Keeping them begins with an outage, which is in vain if the rebuild then rejects the data. */
    private boolean canKeepUniqueWrites() {
        return state.uniqueWrites().level() == Level.CERTAIN && state.data() != Data.DAMAGED;
    }

    /** This host may have the only copy of acknowledged writes, so the step that gives them up comes last. */
    private Plan keepLocalWritesOr(NextStep discard) {
        return new Plan(RepairAction.CHOOSE_CLUSTER, keepLocalWrites()).or(discard);
    }

    private List<NextStep> keepLocalWrites() {
        return List.of(
                new NextStep("To keep this member's writes, and lose the cluster's later ones", commands.stop())
                        .on(hosts(target.servingVoters()))
                        .optional(),
                Steps.rebuild("Once those members are stopped, run on this host", Optional.empty())
                        .optional());
    }

    // The disruption record

    /** Host names need not be unique, so they count only for a record whose member is not listed for another host. */
    private Optional<Disruption> otherRecord() {
        return state.disruption()
                .filter(record -> state.otherMembers().stream().anyMatch(member -> isFor(record, member))
                        || (state.member()
                                        .filter(member -> isFor(record, member))
                                        .isEmpty()
                                && !record.host().equals(state.host().node().host())));
    }

    private static boolean isFor(Disruption record, Member member) {
        return record.memberId().equals(member.id().hex());
    }

    private Plan awaitOtherHost() {
        Disruption record = otherRecord().orElseThrow();
        Optional<Member> member = state.otherMembers().stream()
                .filter(other -> isFor(record, other))
                .findFirst();
        Plan plan = Plan.of(
                RepairAction.DIAGNOSE,
                NextStep.diagnose()
                        .withPurpose("To see how to end the maintenance")
                        .on(record.host()));
        if (member.filter(other -> target.liveness(other) != Liveness.UNKNOWN && !isAbsent(other))
                .isPresent()) {
            return plan;
        }
        return plan.or(onTargetHost(UnlockRequest.forceStep(record.operation(), record.host())));
    }

    private boolean isUnderMaintenance() {
        return isServing()
                ? state.disruption().isPresent() || state.intent() != Intent.NONE
                : state.disruption().isPresent() && state.member().isEmpty();
    }

    private Plan endMaintenance() {
        boolean awaitsReboot = state.disruption()
                .filter(record -> record.kind() == OperationKind.REBOOT_LOCK)
                .isPresent();
        // The record of a reboot would block the repair of the others, and its release leaves etcd running.
        if (isServing() && state.needsNewData() && (canReplace() || !awaitsReboot || state.data() != Data.ABSENT)) {
            return canReplace() ? replace() : repairOthers();
        }
        return switch (state.intent()) {
            case KEEP_STOPPED ->
                Plan.of(
                        RepairAction.START,
                        awaitsReboot ? Steps.RELEASE_REBOOT_LOCK : Steps.START.withPurpose("To end the maintenance"));
            case OPERATING, KEEP_RUNNING -> AWAIT;
            case NONE ->
                AWAIT.or(state.disruption()
                        .map(record -> UnlockRequest.forceStep(record.operation(), record.host()))
                        .orElseThrow());
        };
    }

    // Replacing the local member

    private boolean needsReplacement() {
        return state.needsNewData()
                || state.data() == Data.SUSPECT
                || state.uniqueWrites().level() == Level.CERTAIN
                || target.mayLackLocalWrites()
                || state.cluster().successor().isPresent();
    }

    private boolean needsJoin() {
        return state.cluster().successor().isPresent()
                || state.data() == Data.OTHER_CLUSTER
                || state.membership() == Membership.NONE;
    }

    /** A recovery needs a quorum of the other voters. A join needs all of them. */
    private boolean canReplace() {
        return needsReplacement()
                && (unhealthyOthers().isEmpty()
                        || (!needsJoin() && otherVotersQuorum().answer() == Answer.YES));
    }

    private Plan replace() {
        if (isServing()) {
            return stopServingMember();
        }
        if (state.membership() == Membership.AMBIGUOUS) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    state.peerUrlChange()
                            .map(change -> PeerUrlPlanner.updateMemberList(state, change))
                            .orElseGet(() -> new NextStep(
                                    "Correct ETCD_NAME or ETCD_INITIAL_ADVERTISE_PEER_URLS to match",
                                    "etcd-agentctl members")));
        }
        NextStep join = state.cluster()
                .successor()
                .map(other -> Steps.join(other.endpoint()))
                .orElseGet(() -> Steps.join(target.servingVoters()));
        if (state.membership() == Membership.NONE) {
            return Plan.of(RepairAction.JOIN, join.optional());
        }
        Plan plan = needsJoin()
                ? Plan.of(RepairAction.JOIN, withConsent(join))
                : Plan.of(RepairAction.RECOVER, withConsent(Steps.RECOVER));
        // Unlike a removal or a successor, a rollback of the others that no agent has noticed was nobody's decision.
        if (canKeepUniqueWrites() && state.membership() == Membership.LISTED && !needsJoin()) {
            return keepLocalWritesOr(withConsent(Steps.RECOVER));
        }
        // Reinstalled hosts bootstrap an empty cluster, which looks like a successor.
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (state.uniqueWrites().level() == Level.POSSIBLE
                        && state.cluster().successor().isPresent())) {
            return plan.or(keepLocalWrites());
        }
        return state.membership() == Membership.REMOVED && !needsJoin()
                ? plan.or(Steps.LEAVE.withPurpose("If the removal was intended"))
                : plan;
    }

    private NextStep withConsent(NextStep step) {
        if (state.uniqueWrites().level() != Level.NONE) {
            String verb = state.uniqueWrites().level() == Level.CERTAIN ? "has" : "may have";
            return step.withPurpose("This host " + verb + " writes that the cluster lacks. " + step.purpose())
                    .onlyIf(Condition.LOSS_ACCEPTED);
        }
        return state.needsNewData()
                ? step
                : step.withPurpose("Only if this member cannot be repaired, replace it")
                        .onlyIf(Condition.LOSS_ACCEPTED);
    }

    /** A running etcd keeps deleted files open, and serves their data until it stops. */
    private Plan stopServingMember() {
        if (otherVoters().isEmpty()) {
            return Plan.of(
                    RepairAction.STOP,
                    state.data() == Data.ROLLED_BACK
                            ? new NextStep(
                                            "To rebuild the cluster from the restored data, stop etcd first",
                                            commands.stop())
                                    .onlyIf(Condition.QUORUM_LOST)
                            : saveDeletedData(
                                            "If the files were deleted, the running etcd has the only copy. To save it and stop etcd")
                                    .onlyIf(Condition.LOSS_ACCEPTED));
        }
        if (otherVoters().size() < quorumSize() && target.alarms().isEmpty()) {
            // Unlike a stop, a removal also reduces the size of the quorum.
            return Plan.of(
                    RepairAction.REMOVE,
                    new NextStep(
                            "To replace the member without losing the quorum",
                            Steps.LEAVE.command() + " && "
                                    + Steps.join(otherVoters()).command()));
        }
        // The agent's own stop is refused during a maintenance, and while any other voter is unhealthy.
        String stop = state.intent() == Intent.NONE
                        && unhealthyOthers().isEmpty()
                        && target.alarms().isEmpty()
                        && target.findings().stream().noneMatch(Finding::isOutboundFailure)
                        && otherVoters().stream().noneMatch(target::isFlapping)
                ? "etcd-agentctl stop"
                : commands.stop();
        Plan plan = Plan.of(
                RepairAction.STOP, new NextStep(Steps.RECOVER.purpose(), stop + " && " + Steps.RECOVER.command()));
        return state.data() == Data.ROLLED_BACK
                ? plan.or(Steps.ACCEPT_ROLLBACK.withPurpose("If the restore was intended"))
                : plan;
    }

    private NextStep saveDeletedData(String purpose) {
        return new NextStep(purpose, "etcd-agentctl backup now && " + commands.stop());
    }

    // Other members

    /** etcd allows one learner at a time, and an unstarted voter raises the quorum without being able to vote. */
    private Optional<Member> joiningMember() {
        return Stream.concat(
                        state.otherMembers().stream(),
                        state
                                .member()
                                .filter(local ->
                                        isServing() && state.disruption().isEmpty() && !needsReplacement())
                                .stream())
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !target.isStandby(member) || mustJoinAsLearner())
                .findFirst();
    }

    private boolean mustJoinAsLearner() {
        return needsReplacement() && (needsJoin() || !otherVotersQuorum().toleratesUnstartedVoter());
    }

    private Plan resolveJoiningMember() {
        Member member = joiningMember().orElseThrow();
        if (target.isServing(member)) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Steps.etcdctl(
                            "To promote " + member.label(),
                            state,
                            "member promote " + member.id().hex()),
                    Steps.LEAVE.withPurpose("To remove it instead").on(member.hostName()));
        }
        return diagnose("To finish the join of " + member.label(), List.of(member))
                .or(remove("If its host is lost or was never set up", member).onlyIf(Condition.HOST_LOST));
    }

    private List<Member> unhealthyOthers() {
        return state.otherMembers().stream()
                .filter(member -> !target.isHealthy(member))
                .toList();
    }

    /** A removal is offered only after a long absence, or while NOSPACE blocks all writes. */
    private Plan repairOthers() {
        List<Member> unexplained = unhealthyOthers().stream()
                .filter(member -> findCause(member).isEmpty())
                .toList();
        Plan plan = unhealthyOthers().stream()
                .flatMap(member -> findCause(member).stream())
                .findFirst()
                .map(this::fix)
                .map(fix -> unexplained.isEmpty()
                        ? fix
                        : fix.or(diagnose("To find the cause", unexplained).steps()))
                .orElseGet(() -> diagnose("To find the cause", unhealthyOthers()));
        if (needsJoin() && state.member().isPresent() && !isServing()) {
            // A join replaces only its own host's member, and needs all others.
            NextStep step = state.process() == ProcessState.DOWN
                    ? remove(
                            "If that host must join too, first remove this host's member",
                            state.member().get())
                    : new NextStep("If that host must join too, first stop etcd here", commands.stop());
            plan = plan.or(step.onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> lost = unhealthyOthers().stream()
                .filter(member ->
                        isAbsent(member) || (hasAlarm("NOSPACE") && target.liveness(member) != Liveness.ALIVE))
                .toList();
        if (lost.size() == 1 && target.alarms().isEmpty() && unhealthyOthers().size() == 1 && isServing()) {
            // If the host is up, it may have been reinstalled, so that its own agent does not know this cluster.
            Member member = lost.get(0);
            NextStep replace = Steps.replace(target, member);
            plan = plan.or(
                    target.liveness(member) == Liveness.DEAD
                            ? replace.withPurpose("If that host was reinstalled")
                                    .on(member.hostName())
                            : replace.on(NextStep.Scope.NEW_HOST));
        }
        return plan.or(lost.stream()
                .map(member -> remove("To remove " + member.label() + " if its host is permanently lost", member)
                        .onlyIf(Condition.HOST_LOST))
                .toList());
    }

    private boolean isAbsent(Member member) {
        return target.absences().containsKey(member.id());
    }

    private NextStep remove(String purpose, Member member) {
        return hasAlarm("NOSPACE")
                ? Steps.etcdctl(purpose, state, "member remove " + member.id().hex())
                : onServingHost(Steps.remove(purpose, member.id()));
    }

    private NextStep onServingHost(NextStep step) {
        return isServing() ? step : step.on(target.servingVoters().get(0).hostName());
    }

    /** An agent acts only on its own cluster, so a step for a successor must run on one of that cluster's hosts. */
    private NextStep onTargetHost(NextStep step) {
        return state.cluster().successor().isPresent() ? onServingHost(step) : step;
    }

    private List<Member> otherVoters() {
        return state.otherMembers().stream().filter(member -> !member.learner()).toList();
    }

    private RemainingQuorum otherVotersQuorum() {
        return new RemainingQuorum(target, otherVoters(), quorumSize());
    }

    private int quorumSize() {
        return target.members().orElseThrow().quorum();
    }

    private static Plan diagnose(String purpose, List<Member> members) {
        return Plan.of(
                RepairAction.DIAGNOSE, NextStep.diagnose().withPurpose(purpose).on(hosts(members)));
    }

    private static List<String> hosts(List<Member> members) {
        return members.stream().map(Member::hostName).sorted().toList();
    }
}
