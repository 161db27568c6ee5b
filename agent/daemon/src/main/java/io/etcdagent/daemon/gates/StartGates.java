package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.pass;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * What must hold before a member counts as back. These gates are checked repeatedly after its start. They remember two
 * things between checks: the leader's commit index when it was first read after the start, which the member must reach,
 * and since when all other gates have been open. Not thread-safe.
 */
public final class StartGates {

    /**
     * What the cluster was like before the stop.
     *
     * @param members empty if they are not known, or if the operation changes them
     * @param commitIndex 0 if it is not known
     * @param allowLearner whether the member may come back as a learner; a replacement must end as a voter
     */
    public record StartExpectation(Set<MemberId> members, long commitIndex, boolean allowLearner) {

        /** For a member that is new. */
        public static final StartExpectation NEW_VOTER = new StartExpectation(Set.of(), 0, false);
    }

    private static final Set<GateId> OVERRIDABLE = Set.of(GateId.NO_ALARM, GateId.SETTLED);

    private final ClusterId cluster;
    private final MemberId member;
    private final Optional<String> stoppedRun;
    private final StartExpectation expectation;
    private final Duration settle;
    private final Set<GateId> overrides;
    private final ManualCommands manualCommands;
    private final LongSupplier nanoClock;

    private Optional<Long> leaderCommit = Optional.empty();
    private Optional<Long> wellSince = Optional.empty();

    /**
     * Checks nothing yet.
     *
     * @param cluster the cluster of the member that is to come back
     * @param stoppedRun the invocation of etcd that was stopped, which must not be the current one; empty if none was
     *     stopped or it is unknown, and then the gate {@code restarted} is left out
     * @param settle how long all other gates must stay open
     * @param overrides the soft gates that count as open
     * @param manualCommands the commands with which an operator controls the unit of this node
     */
    public StartGates(
            ClusterId cluster,
            MemberId member,
            Optional<String> stoppedRun,
            StartExpectation expectation,
            Duration settle,
            Set<GateId> overrides,
            ManualCommands manualCommands,
            LongSupplier nanoClock) {
        this.cluster = cluster;
        this.member = member;
        this.stoppedRun = stoppedRun;
        this.expectation = expectation;
        this.settle = settle;
        this.overrides = overrides;
        this.manualCommands = manualCommands;
        this.nanoClock = nanoClock;
    }

    public static Set<GateId> overridable() {
        return OVERRIDABLE;
    }

    /**
     * Checks every gate, always in the same order. Open gates are included.
     *
     * @param context a fresh check of the unit and the members
     */
    public List<GateView> check(HealthObservation context) {
        if (leaderCommit.isEmpty() && context.unit().filter(UnitState::isActive).isPresent()) {
            leaderCommit = context.cluster().leaderCommitIndex();
        }
        List<GateView> results = new ArrayList<>();
        results.add(result(GateId.UNIT_ACTIVE, unitActive(context)));
        stoppedRun.ifPresent(stopped -> results.add(result(GateId.RESTARTED, restarted(stopped, context))));
        results.add(result(GateId.SAME_MEMBER, sameMember(context.cluster())));
        results.add(result(GateId.LOCAL_LINEARIZABLE_READ, linearizableRead(context.cluster())));
        results.add(result(GateId.APPLIED_CAUGHT_UP, appliedCaughtUp(context.cluster())));
        if (!expectation.members().isEmpty()) {
            results.add(result(GateId.SAME_MEMBERS, sameMembers(context.cluster())));
        }
        if (expectation.commitIndex() > 0) {
            results.add(result(GateId.DATA_NOT_BEHIND, dataNotBehind(context.cluster())));
        }
        // NOSPACE concerns the whole cluster, and says nothing about this member. Waiting for its end would take
        // forever, because the alarm can only be cleared once no member is down on purpose.
        results.add(result(GateId.NO_ALARM, StopGates.noAlarm(context.cluster(), Set.of("NOSPACE"))));
        results.add(result(GateId.SETTLED, settled(results.stream().allMatch(GateView::passed))));
        return results;
    }

    /**
     * Whether the member is up and has caught up, but the cluster is not the one that it left. Waiting does not change
     * that.
     */
    public static boolean isMismatch(List<GateView> failed) {
        List<GateView> relevant =
                failed.stream().filter(gate -> !gate.is(GateId.SETTLED)).toList();
        return !relevant.isEmpty()
                && relevant.stream().allMatch(gate -> gate.is(GateId.SAME_MEMBERS) || gate.is(GateId.DATA_NOT_BEHIND));
    }

    /** A member that was started with force-new-cluster has the same IDs as before, and is alone. */
    private GateResult sameMembers(ClusterView cluster) {
        Set<MemberId> current = cluster.members().stream()
                .flatMap(list -> list.members().stream())
                .map(Member::id)
                .collect(Collectors.toSet());
        if (expectation.members().equals(current)) {
            return pass("The cluster has " + current.size() + " members.");
        }
        return fail(
                "The members have changed from " + ids(expectation.members()) + " to " + ids(current) + ".",
                "If nobody changed them, the cluster has split. On each host, run: etcd-agentctl diagnose");
    }

    private static List<String> ids(Set<MemberId> members) {
        return members.stream().map(MemberId::hex).sorted().toList();
    }

    /** Catching up with the leader proves nothing if the member is the leader, or if all members were set back. */
    private GateResult dataNotBehind(ClusterView cluster) {
        String remedy = "Run: etcd-agentctl diagnose";
        if (cluster.rolledBack().containsKey(member)) {
            return fail(cluster.rolledBack().get(member) + ".", remedy);
        }
        long applied =
                cluster.status(member).map(MemberStatus::raftAppliedIndex).orElse(0L);
        String evidence = "Applied index " + applied + "; the commit index before the stop was "
                + expectation.commitIndex() + ".";
        return applied >= expectation.commitIndex() ? pass(evidence) : fail(evidence, remedy);
    }

    private GateView result(GateId gate, GateResult finding) {
        return finding.toView(gate, !OVERRIDABLE.contains(gate), overrides);
    }

    /** The supervisor reports that etcd is active. With {@code Type=notify}, etcd has then joined its peers. */
    private GateResult unitActive(HealthObservation context) {
        String remedy = "See why: " + manualCommands.status() + "; " + manualCommands.log();
        if (context.unit().isEmpty()) {
            return fail(StopGates.unitUnread(context), remedy);
        }
        UnitState unit = context.unit().get();
        String history =
                unit.describeRestarts().map(description -> "; " + description).orElse("") + ".";
        String state = "The etcd unit is " + unit.describe();
        return unit.isActive()
                ? pass(state + history)
                : fail(state + ", result " + unit.result() + ", exit status " + unit.exitStatus() + history, remedy);
    }

    /** etcd runs in another invocation than the one that was stopped, so the restart really happened. */
    private GateResult restarted(String stopped, HealthObservation context) {
        String remedy = "See what the unit did: " + manualCommands.status() + "; " + manualCommands.log();
        Optional<String> run = context.unit().flatMap(UnitState::invocationId);
        if (run.isEmpty()) {
            return fail("The invocation ID of etcd is not known.", remedy);
        }
        return run.get().equals(stopped)
                ? fail("etcd still runs in invocation " + stopped + ", which should have been stopped.", remedy)
                : pass("etcd runs in invocation " + run.get() + "; before the restart it was " + stopped + ".");
    }

    /**
     * The member that came up is the one that went down, in the same cluster: etcd did not start with an empty data
     * directory, or with that of another member.
     */
    private GateResult sameMember(ClusterView observation) {
        if (observation.clusterMismatch().isPresent()) {
            return mismatch(inWords(
                    observation.clusterMismatch().get().member(),
                    observation.clusterMismatch().get().actualCluster()));
        }
        if (observation.localId().filter(local -> !local.equals(member)).isPresent()) {
            return mismatch("member " + observation.localId().get().hex());
        }
        Optional<MemberStatus> status = observation.status(member);
        if (observation.localId().isEmpty() || status.isEmpty()) {
            return noAnswer(observation);
        }
        String found = inWords(status.get().memberId(), status.get().clusterId());
        return found.equals(inWords(member, cluster)) ? pass("It is " + found + ", as before.") : mismatch(found);
    }

    private GateResult mismatch(String found) {
        return fail(
                "Expected " + inWords(member, cluster) + ", found " + found + ".",
                "Compare the unit's data directory and initial cluster with the member list: "
                        + manualCommands.settings() + "; etcdctl member list -w table");
    }

    private static String inWords(MemberId member, ClusterId cluster) {
        return "member " + member.hex() + " of cluster " + cluster.hex();
    }

    /** The member serves linearizable reads, so it is connected to the quorum and takes part. A learner serves none; it is judged by its applied index. */
    private GateResult linearizableRead(ClusterView observation) {
        Optional<MemberStatus> status = observation.status(member);
        if (status.isEmpty()) {
            return noAnswer(observation);
        }
        MemberObservation local = observation.observation(member).orElseThrow();
        String label = local.member().label();
        if (local.readFailure().isPresent()) {
            return fail(
                    "A linearizable read through " + label + " failed: "
                            + local.readFailure().get(),
                    whereToLook());
        }
        if (local.member().learner() || status.get().learner()) {
            return expectation.allowLearner() && !status.get().leader().isNone()
                    ? pass(label + " is a learner, and follows the leader.")
                    : fail(label + " is a learner, which does not serve linearizable reads.", whereToLook());
        }
        return local.isHealthy()
                ? pass("A linearizable read through " + label + " succeeded.")
                : fail(label + " has not joined the cluster yet.", whereToLook());
    }

    /** The member has applied everything that the leader had committed when it was first asked after the start. */
    private GateResult appliedCaughtUp(ClusterView observation) {
        Optional<MemberStatus> status = observation.status(member);
        if (status.isEmpty()) {
            return noAnswer(observation);
        }
        // 0 means that the field was not sent: a working leader has committed something.
        long commit = leaderCommit.orElse(0L);
        if (commit <= 0) {
            return fail(
                    "No leader has reported its commit index since the start.",
                    "Wait for the election to end, then check again: " + StopGates.LOOK_AT_STATUS);
        }
        long applied = status.get().raftAppliedIndex();
        String evidence = "Applied " + applied + ", the leader had committed " + commit;
        return applied >= commit
                ? pass(evidence + ".")
                : fail(
                        evidence + ": " + (commit - applied) + " to go.",
                        "Wait until it has caught up: " + StopGates.LOOK_AT_STATUS);
    }

    /** All other gates have stayed open without interruption for the requested time. */
    private GateResult settled(boolean othersOpen) {
        long context = nanoClock.getAsLong();
        wellSince = othersOpen ? wellSince.or(() -> Optional.of(context)) : Optional.empty();
        Duration well = Duration.ofNanos(context - wellSince.orElse(context));
        String evidence =
                "All other gates have been open for " + well.toMillis() + " ms of " + settle.toMillis() + " ms.";
        return well.compareTo(settle) >= 0
                ? pass(evidence)
                : fail(evidence, "Wait, or see which gate keeps closing: etcd-agentctl operations");
    }

    private GateResult noAnswer(ClusterView observation) {
        return fail(
                "The local member " + member.hex() + " does not answer: "
                        + observation
                                .observation(member)
                                .map(local -> local.statusFailure().orElse("it has not joined yet"))
                                .orElse("it is not on any known member list"),
                whereToLook());
    }

    private String whereToLook() {
        return "See why: etcd-agentctl health; " + manualCommands.log();
    }
}
