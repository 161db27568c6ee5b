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
import java.util.stream.Stream;

/**
 * Everything that a diagnosis is based on, as of one check, and the conditions of failures that depend on it. Makes no
 * requests.
 *
 * @param configured etcd's settings; empty if they could not be found out
 * @param disk the member's data; empty if it is not known where that is
 * @param change what changed after etcd exited, so that its log is no longer evidence
 * @param lastOperation the newest operation of this agent
 * @param highWater how far each member's log certainly reached; without members that were never seen
 * @param unseen what could not be checked, each with the reason
 */
record Evidence(
        NodeIdentity node,
        HealthObservation check,
        Optional<LocalMember> configured,
        Optional<DiskEvidence> disk,
        EtcdLog log,
        Optional<FileChange> change,
        Optional<LastOperation> lastOperation,
        Map<MemberId, Mark> highWater,
        List<String> unseen) {

    /** Something that is true or false, depending on the unit, the disk and the cluster. */
    @FunctionalInterface
    interface Condition {
        Outcome outcome(Evidence evidence);
    }

    /** Whether a condition holds, and what was seen, in a sentence. It is unknown if nothing could be seen. */
    record Outcome(State state, String words) {
        enum State {
            HOLDS,
            FAILS,
            UNKNOWN
        }

        static Outcome of(boolean holds, String words) {
            return new Outcome(holds ? State.HOLDS : State.FAILS, words);
        }

        static Outcome holds(String words) {
            return of(true, words);
        }

        static Outcome fails(String words) {
            return of(false, words);
        }

        static Outcome unknown(String words) {
            return new Outcome(State.UNKNOWN, words);
        }

        /** The outcome of a condition that proves something if it holds, and otherwise says nothing. */
        static Outcome proof(Optional<String> words) {
            return words.map(Outcome::holds).orElseGet(() -> unknown("Nothing of that kind was seen."));
        }

        boolean holds() {
            return state == State.HOLDS;
        }

        boolean fails() {
            return state == State.FAILS;
        }
    }

    static Condition not(Condition condition) {
        return evidence -> {
            Outcome outcome = condition.outcome(evidence);
            return outcome.state() == Outcome.State.UNKNOWN ? outcome : Outcome.of(outcome.fails(), outcome.words());
        };
    }

    /** The part of etcd's log that is evidence. */
    EtcdRun run() {
        return change.isPresent() ? new EtcdRun(List.of()) : log.relevantRun();
    }

    // --- Who is who ---

    ClusterView cluster() {
        return check.cluster();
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
                .or(() -> atOwnPeerUrl().map(Member::id))
                .or(() -> disk.flatMap(found -> found.walOwner(cluster())));
    }

    private Optional<Member> atOwnPeerUrl() {
        return members().stream().filter(this::isAtOwnPeerUrl).findFirst();
    }

    boolean isAtOwnPeerUrl(Member member) {
        List<URI> own = configured.map(LocalMember::peerUrls).orElse(List.of());
        return member.peerUrls().stream().anyMatch(own::contains);
    }

    boolean isLocal(Member member) {
        return localId().equals(Optional.of(member.id()));
    }

    /** The local member's entry in the member list. */
    Optional<Member> localMember() {
        return members().stream().filter(this::isLocal).findFirst();
    }

    /** The local member's name and id, or as much of that as is known. */
    String local() {
        return localId()
                .map(cluster()::label)
                .or(() -> configured.map(found -> found.settings().name().value()))
                .orElse("the local member");
    }

    /** Replaces the placeholders in a sentence of the catalogue with the names of this node. */
    String named(String sentence) {
        String data = disk.map(found -> found.directory().toString())
                .orElse("etcd's data directory (see: etcd-agent --check-config)");
        return sentence.replace("{member}", local())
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
    Outcome notServing() {
        if (check.unit().filter(state -> !state.isActive()).isPresent()) {
            return Outcome.holds(unitWords());
        }
        Optional<Member> local = localMember();
        if (local.isEmpty()) {
            return check.unit().isEmpty()
                    ? Outcome.unknown("Neither the unit nor the member could be checked.")
                    : Outcome.holds(local() + " has not answered as a member of this cluster.");
        }
        return unhealthy(local.get())
                .map(words -> Outcome.holds(words + "."))
                .orElseGet(() -> Outcome.fails(local() + " is healthy now: it runs, and serves linearizable reads."));
    }

    private Optional<String> unhealthy(Member member) {
        return cluster().unhealthyReason(member);
    }

    /** Holds if there is something to say about any member. */
    private Outcome any(Function<Member, Optional<String>> words, String none) {
        String told = members().stream()
                .flatMap(member -> words.apply(member).stream())
                .collect(Collectors.joining("; "));
        if (cluster().members().isEmpty()) {
            return Outcome.unknown("No member list is known.");
        }
        return told.isEmpty() ? Outcome.fails(none) : Outcome.holds(told + ".");
    }

    Outcome otherMemberNotServing() {
        return any(
                member -> isLocal(member) ? Optional.empty() : unhealthy(member), "Every other member is healthy now.");
    }

    /**
     * For lines about connections that were rejected, which may be as old as the process. They explain nothing about a
     * member that is down.
     */
    Outcome anyRunningMemberNotServing() {
        Outcome found = any(
                member -> unhealthy(member).filter(any -> cluster().liveness(member) != Liveness.DEAD),
                "Every member that is running is healthy now.");
        return localMember().isEmpty() && !found.holds() ? notServing() : found;
    }

    /** For lines about a member with unexpected IDs, which cannot be one that has answered with the expected ones. */
    Outcome anyMemberUnidentified() {
        Outcome found = any(
                member -> unhealthy(member)
                        .filter(any -> cluster().liveness(member) != Liveness.DEAD
                                && !cluster().statusByMember().containsKey(member)),
                "Every member that is running has the expected IDs now.");
        boolean localUnidentified =
                localMember().isEmpty() || ExitEvidence.line(this).isPresent();
        return localUnidentified && !found.holds() ? notServing() : found;
    }

    /** Without a quorum, etcd logs symptoms all the time, and its alarms cannot be read. */
    Outcome noVoterServes() {
        return Outcome.of(
                cluster().members().isPresent() && cluster().servingVoters().isEmpty(), "No voter serves.");
    }

    Outcome unstartedMember() {
        return any(
                member -> member.started()
                        ? Optional.empty()
                        : Optional.of("Member " + member.id().hex() + " at " + member.peerUrls()
                                + " was added and has never joined"),
                "Every member on the list has joined.");
    }

    /** Only a member list that a quorum confirms shows who was removed. */
    Outcome listed() {
        Optional<MemberId> id = localId();
        if (id.isEmpty() || cluster().members().isEmpty()) {
            return Outcome.unknown("The member's id or the member list is not known.");
        }
        if (cluster().isListStale()) {
            return Outcome.unknown("No quorum confirms the member list now, so it does not show who was removed.");
        }
        String successor = atOwnPeerUrl()
                .map(member -> "; " + member.label() + " is listed with this node's peer URL")
                .orElse("");
        return localMember().isPresent()
                ? Outcome.holds(local() + " is on the member list, as a quorum confirms.")
                : Outcome.fails("Member " + id.get().hex() + " is not on the member list, as a quorum confirms"
                        + successor + ".");
    }

    /**
     * The member has run before, so it must have data. This needs no quorum. It does not hold while a new member is
     * waiting to join at this node's peer URL.
     */
    Outcome hasJoined() {
        if (localId().isEmpty()) {
            return Outcome.unknown("This agent has never seen the member.");
        }
        return atOwnPeerUrl().filter(member -> !member.started()).isPresent()
                ? Outcome.fails("This node was added to the cluster and has not joined yet.")
                : Outcome.holds(local() + " has been a member of this cluster.");
    }

    Outcome quorumWithoutMember() {
        List<Member> serving = cluster().servingVoters();
        return serving.isEmpty() || cluster().isListStale()
                ? Outcome.fails("No quorum confirms the member list.")
                : Outcome.holds(serving.stream().map(Member::label).collect(Collectors.joining(", "))
                        + " form the quorum of cluster "
                        + cluster().members().orElseThrow().clusterId().hex() + ".");
    }

    /** Needs proof: a member that rejects this agent, or that this agent cannot reach, may still serve others. */
    Outcome noQuorum() {
        MemberList list = cluster().members().orElse(null);
        if (list == null) {
            return Outcome.unknown("Cannot determine the quorum: no member list is available.");
        }
        int voters = list.voters().size();
        int serving = cluster().servingVoters().size();
        if (serving > 0) {
            return Outcome.fails(
                    "The cluster has a quorum: " + serving + " of " + voters + " voters serve linearizable reads.");
        }
        long notDead = list.voters().stream()
                .filter(voter -> cluster().liveness(voter) != Liveness.DEAD)
                .count();
        List<MemberStatus> statuses = List.copyOf(cluster().statusByMember().values());
        boolean leaderless = !statuses.isEmpty()
                && statuses.stream().allMatch(status -> status.leader().isNone());
        return notDead < list.quorum() || leaderless
                ? Outcome.holds("A quorum needs " + list.quorum() + " of " + voters + " voters: " + voterStates(list))
                : Outcome.fails("The members may have a quorum: " + voterStates(list));
    }

    /** No voter serves this agent, but that does not prove that the quorum is lost. */
    Outcome quorumUnknown() {
        return Outcome.proof(cluster()
                .members()
                .filter(list ->
                        cluster().servingVoters().isEmpty() && !noQuorum().holds())
                .map(this::voterStates));
    }

    private String voterStates(MemberList list) {
        return list.voters().stream().map(this::voterState).collect(Collectors.joining("; ")) + ".";
    }

    private String voterState(Member voter) {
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
                return Outcome.holds("The alarm " + kind + " is active, raised by " + raisedBy + ".");
            }
            return evidence.cluster()
                    .alarmsFailure()
                    .map(why -> Outcome.unknown("The alarms could not be read: " + why + "."))
                    .orElseGet(() -> Outcome.fails("The alarm " + kind + " is not active now."));
        };
    }

    /** Other members expected a different member here, so this etcd may have run on data that is not its own. */
    Outcome calledByAnotherId() {
        Pattern mismatch =
                Pattern.compile("streaming request ignored \\(ID mismatch|ignored streaming request; ID mism");
        return run().lines().stream()
                .filter(line -> mismatch.matcher(line).find())
                .findFirst()
                .map(line -> Outcome.holds("Others also expected another member here: " + EtcdLog.cut(line, 0, 0)))
                .orElseGet(() -> Outcome.fails("No member expected another member here."));
    }

    Outcome certificateNotValid() {
        Instant now = check.observedAt();
        return Outcome.proof(configured
                .flatMap(LocalMember::served)
                .flatMap(served -> served.first()
                        .filter(facts -> now.isBefore(facts.notBefore()) || now.isAfter(facts.notAfter()))
                        .map(facts -> served.file() + " is valid from " + facts.notBefore() + " until "
                                + facts.notAfter() + "; it is " + now + " now.")));
    }

    // --- The unit ---

    /** The state of the unit, in a sentence. */
    String unitWords() {
        return node.unitName()
                + check.unit()
                        .map(state -> " is " + state.describe() + ", result " + state.result()
                                + (state.restartSummary().isEmpty() ? "" : "; " + state.restartSummary()))
                        .orElseGet(() -> " is in a state that could not be read: "
                                + check.unitFailure().orElse("no reason was given"))
                + ".";
    }

    private Outcome unit(Predicate<UnitState> which) {
        return check.unit()
                .map(state -> Outcome.of(which.test(state), unitWords()))
                .orElseGet(() -> Outcome.unknown(unitWords()));
    }

    Outcome unitStopped() {
        return unit(state ->
                state.activeState() == ActiveState.INACTIVE && state.result().equals("success"));
    }

    Outcome unitKilled() {
        return unit(state -> !state.isActive()
                && (state.result().equals("oom-kill") || (state.result().equals("signal") && state.exitStatus() == 9)));
    }

    /** The unit is down, and systemd reports this {@code Result} for it. */
    static Condition unitResult(String result) {
        return evidence ->
                evidence.unit(state -> !state.isActive() && state.result().equals(result));
    }

    /** The state of the unit could not be read, for one of these reasons. */
    static Condition unitFailure(String... reasons) {
        return evidence -> Outcome.proof(evidence.check()
                .unitFailure()
                .filter(words -> Stream.of(reasons).anyMatch(words::contains))
                .map(words -> words + "."));
    }

    Outcome stoppedOnPurpose() {
        return lastOperation
                .filter(LastOperation::keepsMemberDown)
                .map(work ->
                        Outcome.holds("Operation " + work.operation() + " of this agent stopped it, to keep it down."))
                .orElseGet(() -> Outcome.fails("This agent did not stop it to keep it down."));
    }

    /**
     * Before systemd runs a program, it sets up what the unit asks for. If that fails, the program logs nothing, and
     * the unit ends with an exit status of systemd's own, from 200 on (systemd.exec(5), "Process Exit Codes").
     */
    Outcome unitNotSetUp() {
        return Outcome.proof(check.unit()
                .filter(state -> !state.isActive() && state.result().equals("exit-code"))
                .map(UnitState::exitStatus)
                .filter(status -> status >= 200 && status < 250)
                .map(status -> "systemd could not set up " + setting(status) + " of " + node.unitName() + " (status "
                        + status + ")."
                        + configured
                                .filter(any -> status == 200)
                                .map(found -> found.settings().workingDirectory())
                                .map(directory -> " That is " + directory + "; to create it: install -d -o USER "
                                        + directory + ", with the unit's User= or root.")
                                .orElse("")));
    }

    private static String setting(int status) {
        return switch (status) {
            case 200 -> "its working directory, which does not exist or is closed to its user: see WorkingDirectory=";
            case 203 -> "its program, which is missing or may not be executed by its user: see ExecStart=";
            case 209 -> "where its output goes: see StandardOutput=";
            case 216 -> "its group, which does not exist: see Group= and SupplementaryGroups=";
            case 217 -> "its user, who does not exist: see User=";
            default -> "what 'systemctl status' names next to the status: see that setting";
        };
    }
}
