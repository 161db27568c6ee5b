package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import java.net.URI;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Everything that a diagnosis is based on, as of one check, and the conditions of failures that depend on it. Makes no
 * requests.
 *
 * @param localConfig etcd's settings; empty if they could not be found out
 * @param disk the member's data; empty if it is not known where that is
 * @param change what changed after etcd exited, so that its log is no longer evidence
 * @param lastOperation the newest operation of this agent
 * @param highWaterMarks how far each member's log certainly reached; without members that were never seen
 * @param skippedChecks what could not be checked, each with the reason
 */
record Evidence(
        NodeIdentity node,
        HealthObservation observation,
        Optional<LocalMember> localConfig,
        Optional<DiskEvidence> disk,
        EtcdLog log,
        Optional<FileChange> change,
        Optional<LastOperation> lastOperation,
        Map<MemberId, Mark> highWaterMarks,
        List<String> skippedChecks) {

    /** Something that is true or false, depending on the unit, the disk and the cluster. */
    @FunctionalInterface
    interface Condition {
        ConditionResult evaluate(Evidence evidence);
    }

    /** Whether a condition holds, and what was seen, in a sentence. It is unknown if nothing could be seen. */
    record ConditionResult(Status status, String message) {
        enum Status {
            MET,
            UNMET,
            UNKNOWN
        }

        static ConditionResult of(boolean met, String message) {
            return new ConditionResult(met ? Status.MET : Status.UNMET, message);
        }

        static ConditionResult met(String message) {
            return of(true, message);
        }

        static ConditionResult unmet(String message) {
            return of(false, message);
        }

        static ConditionResult unknown(String message) {
            return new ConditionResult(Status.UNKNOWN, message);
        }

        /** The outcome of a condition that proves something if it holds, and otherwise says nothing. */
        static ConditionResult proven(Optional<String> message) {
            return message.map(ConditionResult::met).orElseGet(() -> unknown("Nothing of that kind was seen."));
        }

        boolean met() {
            return status == Status.MET;
        }

        boolean unmet() {
            return status == Status.UNMET;
        }
    }

    static Condition not(Condition condition) {
        return evidence -> {
            ConditionResult result = condition.evaluate(evidence);
            return result.status() == ConditionResult.Status.UNKNOWN
                    ? result
                    : ConditionResult.of(result.unmet(), result.message());
        };
    }

    /** The part of etcd's log that is evidence. */
    InvocationLog invocationLog() {
        return change.isPresent() ? new InvocationLog(List.of()) : log.relevantInvocation();
    }

    // --- Who is who ---

    ClusterView cluster() {
        return observation.cluster();
    }

    List<Member> members() {
        return cluster().members().map(MemberList::members).orElse(List.of());
    }

    /**
     * The id that the local member itself reported. If it has never answered this agent, the id is that of the member
     * list's entry with this node's peer URL, or the one in the member's log, if the log belongs to this cluster.
     */
    Optional<MemberId> localId() {
        return cluster()
                .localId()
                .or(() -> findMemberAtLocalPeerUrl().map(Member::id))
                .or(() -> disk.flatMap(diskEvidence -> diskEvidence.walOwner(cluster())));
    }

    private Optional<Member> findMemberAtLocalPeerUrl() {
        return members().stream().filter(this::hasLocalPeerUrl).findFirst();
    }

    boolean hasLocalPeerUrl(Member member) {
        List<URI> localUrls = localConfig.map(LocalMember::peerUrls).orElse(List.of());
        return member.peerUrls().stream().anyMatch(localUrls::contains);
    }

    boolean isLocal(Member member) {
        return localId().equals(Optional.of(member.id()));
    }

    /** The local member's entry in the member list. */
    Optional<Member> localMember() {
        return members().stream().filter(this::isLocal).findFirst();
    }

    /** The local member's name and id, or as much of that as is known. */
    String localLabel() {
        return localId()
                .map(cluster()::label)
                .or(() -> localConfig.map(config -> config.settings().name().value()))
                .orElse("the local member");
    }

    /** Replaces the placeholders in a sentence of the catalogue with the names of this node. */
    String expand(String template) {
        String data = disk.map(diskEvidence -> diskEvidence.directory().toString())
                .orElse("etcd's data directory (see: etcd-agent --check-config)");
        return template.replace("{member}", localLabel())
                .replace("{unit}", node.unitName())
                .replace("{data}", data)
                .replace("{etcdctl}", NextSteps.etcdctl(this))
                .replace("{status}", node.manualCommands().status())
                .replace("{stop}", node.manualCommands().stop())
                .replace("{log}", node.manualCommands().log())
                .replace("{settings}", node.manualCommands().settings());
    }

    // --- The members ---

    /** Most failures need this: while a member is healthy, no line of its log is a diagnosis. */
    ConditionResult notServing() {
        if (observation.unit().filter(state -> !state.isActive()).isPresent()) {
            return ConditionResult.met(describeUnit());
        }
        Optional<Member> local = localMember();
        if (local.isEmpty()) {
            return observation.unit().isEmpty()
                    ? ConditionResult.unknown("Neither the unit nor the member could be checked.")
                    : ConditionResult.met(localLabel() + " has not answered as a member of this cluster.");
        }
        return unhealthy(local.get())
                .map(message -> ConditionResult.met(message + "."))
                .orElseGet(() -> ConditionResult.unmet(
                        localLabel() + " is healthy now: it runs, and serves linearizable reads."));
    }

    private Optional<String> unhealthy(Member member) {
        return cluster().unhealthyReason(member);
    }

    /** Holds if there is something to say about any member. */
    private ConditionResult anyMember(Function<Member, Optional<String>> describer, String noMatchMessage) {
        String descriptions = members().stream()
                .flatMap(member -> describer.apply(member).stream())
                .collect(Collectors.joining("; "));
        if (cluster().members().isEmpty()) {
            return ConditionResult.unknown("No member list is known.");
        }
        return descriptions.isEmpty() ? ConditionResult.unmet(noMatchMessage) : ConditionResult.met(descriptions + ".");
    }

    ConditionResult otherMemberNotServing() {
        return anyMember(
                member -> isLocal(member) ? Optional.empty() : unhealthy(member), "Every other member is healthy now.");
    }

    /**
     * For lines about connections that were rejected, which may be as old as the process. They explain nothing about a
     * member that is down.
     */
    ConditionResult anyRunningMemberNotServing() {
        ConditionResult result = anyMember(
                member -> unhealthy(member).filter(ignored -> cluster().liveness(member) != Liveness.DEAD),
                "Every member that is running is healthy now.");
        return localMember().isEmpty() && !result.met() ? notServing() : result;
    }

    /** For lines about a member with unexpected IDs, which cannot be one that has answered with the expected ones. */
    ConditionResult anyMemberUnidentified() {
        ConditionResult result = anyMember(
                member -> unhealthy(member)
                        .filter(ignored -> cluster().liveness(member) != Liveness.DEAD
                                && !cluster().statusByMember().containsKey(member)),
                "Every member that is running has the expected IDs now.");
        boolean localUnidentified =
                localMember().isEmpty() || ExitEvidence.exitLine(this).isPresent();
        return localUnidentified && !result.met() ? notServing() : result;
    }

    /** Without a quorum, etcd logs symptoms all the time, and its alarms cannot be read. */
    ConditionResult noVoterServes() {
        return ConditionResult.of(
                cluster().members().isPresent() && cluster().servingVoters().isEmpty(), "No voter serves.");
    }

    ConditionResult unstartedMember() {
        return anyMember(
                member -> member.isStarted()
                        ? Optional.empty()
                        : Optional.of("Member " + member.id().hex() + " at " + member.peerUrls()
                                + " was added and has never joined"),
                "Every member on the list has joined.");
    }

    /** Only a member list that a quorum confirms shows who was removed. */
    ConditionResult listed() {
        Optional<MemberId> id = localId();
        if (id.isEmpty() || cluster().members().isEmpty()) {
            return ConditionResult.unknown("The member's id or the member list is not known.");
        }
        if (cluster().isListStale()) {
            return ConditionResult.unknown(
                    "No quorum confirms the member list now, so it does not show who was removed.");
        }
        String successor = findMemberAtLocalPeerUrl()
                .map(member -> "; " + member.label() + " is listed with this node's peer URL")
                .orElse("");
        return localMember().isPresent()
                ? ConditionResult.met(localLabel() + " is on the member list, as a quorum confirms.")
                : ConditionResult.unmet("Member " + id.get().hex() + " is not on the member list, as a quorum confirms"
                        + successor + ".");
    }

    /**
     * The member has run before, so it must have data. This needs no quorum. It does not hold while a new member is
     * waiting to join at this node's peer URL.
     */
    ConditionResult hasJoined() {
        if (localId().isEmpty()) {
            return ConditionResult.unknown("This agent has never seen the member.");
        }
        return findMemberAtLocalPeerUrl().filter(member -> !member.isStarted()).isPresent()
                ? ConditionResult.unmet("This node was added to the cluster and has not joined yet.")
                : ConditionResult.met(localLabel() + " has been a member of this cluster.");
    }

    ConditionResult quorumWithoutMember() {
        List<Member> serving = cluster().servingVoters();
        return serving.isEmpty() || cluster().isListStale()
                ? ConditionResult.unmet("No quorum confirms the member list.")
                : ConditionResult.met(serving.stream().map(Member::label).collect(Collectors.joining(", "))
                        + " form the quorum of cluster "
                        + cluster().members().orElseThrow().clusterId().hex() + ".");
    }

    /** Needs proof: a member that rejects this agent, or that this agent cannot reach, may still serve others. */
    ConditionResult noQuorum() {
        MemberList list = cluster().members().orElse(null);
        if (list == null) {
            return ConditionResult.unknown("Cannot determine the quorum: no member list is available.");
        }
        int voters = list.voters().size();
        int serving = cluster().servingVoters().size();
        if (serving > 0) {
            return ConditionResult.unmet(
                    "The cluster has a quorum: " + serving + " of " + voters + " voters serve linearizable reads.");
        }
        long notDead = list.voters().stream()
                .filter(voter -> cluster().liveness(voter) != Liveness.DEAD)
                .count();
        List<MemberStatus> statuses = List.copyOf(cluster().statusByMember().values());
        boolean leaderless = !statuses.isEmpty()
                && statuses.stream().allMatch(status -> status.leader().isNone());
        return notDead < list.quorum() || leaderless
                ? ConditionResult.met(
                        "A quorum needs " + list.quorum() + " of " + voters + " voters: " + describeVoters(list))
                : ConditionResult.unmet("The members may have a quorum: " + describeVoters(list));
    }

    /** No voter serves this agent, but that does not prove that the quorum is lost. */
    ConditionResult quorumUnknown() {
        return ConditionResult.proven(cluster()
                .members()
                .filter(list ->
                        cluster().servingVoters().isEmpty() && !noQuorum().met())
                .map(this::describeVoters));
    }

    private String describeVoters(MemberList list) {
        return list.voters().stream().map(this::describeVoter).collect(Collectors.joining("; ")) + ".";
    }

    private String describeVoter(Member voter) {
        String state = cluster().unavailableReason(voter).orElse(voter.label() + " is serving");
        return switch (cluster().liveness(voter)) {
            case DEAD -> voter.label() + " is down";
            case ALIVE -> state + " (etcd is running)";
            case UNKNOWN -> state + " (etcd may be running)";
        };
    }

    static Condition alarm(String kind) {
        return evidence -> {
            // Before 3.6, etcd raises CORRUPT for no particular member, with the id 0.
            String raisedBy = evidence.cluster().alarms().stream()
                    .filter(alarm -> alarm.kind().equals(kind))
                    .map(alarm -> alarm.member().isNone()
                            ? "no particular member (etcd does not say which one differs)"
                            : evidence.cluster().label(alarm.member()))
                    .collect(Collectors.joining(", "));
            if (!raisedBy.isEmpty()) {
                return ConditionResult.met("The alarm " + kind + " is active, raised by " + raisedBy + ".");
            }
            return evidence.cluster()
                    .alarmsFailure()
                    .map(reason -> ConditionResult.unknown("The alarms could not be read: " + reason + "."))
                    .orElseGet(() -> ConditionResult.unmet("The alarm " + kind + " is not active now."));
        };
    }

    /** Other members expected a different member here, so this etcd may have run on data that is not its own. */
    ConditionResult peersExpectAnotherId() {
        Pattern mismatch =
                Pattern.compile("streaming request ignored \\(ID mismatch|ignored streaming request; ID mism");
        return invocationLog().lines().stream()
                .filter(line -> mismatch.matcher(line).find())
                .findFirst()
                .map(line -> ConditionResult.met(
                        "Others also expected another member here: " + EtcdLog.truncate(line, 0, 0)))
                .orElseGet(() -> ConditionResult.unmet("No member expected another member here."));
    }

    ConditionResult certificateInvalid() {
        Instant now = observation.observedAt();
        return ConditionResult.proven(localConfig
                .flatMap(LocalMember::serverCertificate)
                .flatMap(served -> served.first()
                        .filter(info -> now.isBefore(info.notBefore()) || now.isAfter(info.notAfter()))
                        .map(info -> served.file() + " is valid from " + info.notBefore() + " until " + info.notAfter()
                                + "; it is " + now + " now.")));
    }

    // --- The unit ---

    /** The state of the unit, in a sentence. */
    String describeUnit() {
        return node.unitName()
                + observation
                        .unit()
                        .map(state -> " is " + state.describe() + ", result " + state.result()
                                + state.describeRestarts()
                                        .map(description -> "; " + description)
                                        .orElse(""))
                        .orElseGet(() -> " is in a state that could not be read: " + observation.unitFailureMessage())
                + ".";
    }

    private ConditionResult testUnit(Predicate<UnitState> predicate) {
        return observation
                .unit()
                .map(state -> ConditionResult.of(predicate.test(state), describeUnit()))
                .orElseGet(() -> ConditionResult.unknown(describeUnit()));
    }

    ConditionResult unitStopped() {
        return testUnit(state ->
                state.activeState() == ActiveState.INACTIVE && state.result().equals("success"));
    }

    ConditionResult unitKilled() {
        return testUnit(state -> !state.isActive()
                && (state.result().equals("oom-kill") || (state.result().equals("signal") && state.exitStatus() == 9)));
    }

    /** The unit is down, and systemd reports this {@code Result} for it. */
    static Condition unitResult(String result) {
        return evidence ->
                evidence.testUnit(state -> !state.isActive() && state.result().equals(result));
    }

    /** The state of the unit could not be read, for one of these reasons. */
    static Condition unitFailure(UnitException.Kind... kinds) {
        return evidence -> ConditionResult.proven(evidence.observation()
                .unitFailure()
                .filter(e -> List.of(kinds).contains(e.kind()))
                .map(e -> e.getMessage() + "."));
    }

    ConditionResult stoppedForMaintenance() {
        return lastOperation
                .filter(LastOperation::keepsMemberDown)
                .map(operation -> ConditionResult.met(
                        "Operation " + operation.operation() + " of this agent stopped it, to keep it down."))
                .orElseGet(() -> ConditionResult.unmet("This agent did not stop it to keep it down."));
    }

    /**
     * Before systemd runs a program, it sets up what the unit asks for. If that fails, the program logs nothing, and
     * the unit ends with an exit status of systemd's own, from 200 on (systemd.exec(5), "Process Exit Codes").
     */
    ConditionResult unitSetupFailed() {
        return ConditionResult.proven(observation
                .unit()
                .filter(state -> !state.isActive() && state.result().equals("exit-code"))
                .map(UnitState::exitStatus)
                .filter(status -> status >= 200 && status < 250)
                .map(status -> "systemd could not set up " + setting(status) + " of " + node.unitName() + " (status "
                        + status + ")."
                        + localConfig
                                .filter(ignored -> status == 200)
                                .map(config -> config.settings().workingDirectory())
                                .map(directory -> " That is " + directory + "; to create it: install -d -o USER "
                                        + directory + ", with the unit's User= or root.")
                                .orElse("")));
    }

    private static String setting(int code) {
        return switch (code) {
            case 200 -> "its working directory, which does not exist or is closed to its user: see WorkingDirectory=";
            case 203 -> "its program, which is missing or may not be executed by its user: see ExecStart=";
            case 209 -> "where its output goes: see StandardOutput=";
            case 216 -> "its group, which does not exist: see Group= and SupplementaryGroups=";
            case 217 -> "its user, who does not exist: see User=";
            default -> "what 'systemctl status' names next to the status: see that setting";
        };
    }
}
