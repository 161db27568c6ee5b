package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.operation.gates.GateMessages.AWAIT_CATCH_UP;
import static io.etcdagent.daemon.operation.gates.GateMessages.AWAIT_ELECTION;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The gates that verify a member after its start. They are polled and keep state between checks: the first commit index
 * that the leader reported after the start, and the start of the settle period. Not thread-safe.
 */
public final class StartGates {

    /**
     * The state of the cluster before the stop, which the started member is verified against.
     *
     * @param members empty if the members are unknown or the operation changes them
     * @param commitIndex 0 if unknown
     * @param allowLearner whether the member may be a learner; a replacement member must become a voter
     */
    public record StartExpectation(Set<MemberId> members, long commitIndex, boolean allowLearner) {
        public static final StartExpectation NEW_VOTER = new StartExpectation(Set.of(), 0, false);
    }

    private static final Set<GateId> OVERRIDABLE = Set.of(GateId.NO_ALARM, GateId.SETTLED);

    private final ClusterId clusterId;
    private final MemberId memberId;
    private final Optional<String> stoppedInvocationId;
    private final StartExpectation expectation;
    private final Duration settleTime;
    private final Set<GateId> overrides;
    private final Spelling spelling;
    private final LongSupplier nanoClock;

    private @Nullable Long leaderCommitIndex;
    private @Nullable Long passingSinceNanos;

    /**
     * Creates the gates for one start.
     *
     * @param stoppedInvocationId the invocation that was stopped; if empty, the {@code restarted} gate is omitted
     * @param settleTime how long all other gates must pass without interruption
     * @param overrides the soft gates that are treated as passed
     */
    public StartGates(
            ClusterId clusterId,
            MemberId memberId,
            Optional<String> stoppedInvocationId,
            StartExpectation expectation,
            Duration settleTime,
            Set<GateId> overrides,
            Spelling spelling,
            LongSupplier nanoClock) {
        this.clusterId = clusterId;
        this.memberId = memberId;
        this.stoppedInvocationId = stoppedInvocationId;
        this.expectation = expectation;
        this.settleTime = settleTime;
        this.overrides = overrides;
        this.spelling = spelling;
        this.nanoClock = nanoClock;
    }

    /** Evaluates every gate in order on a fresh observation. */
    public List<GateView> check(HealthObservation observation) {
        ClusterView cluster = observation.cluster();
        boolean active = observation.unit().map(UnitState::isActive).orElse(false);
        if (leaderCommitIndex == null && active) {
            leaderCommitIndex = cluster.leaderCommitIndex().orElse(null);
        }
        List<GateView> results = new ArrayList<>();
        results.add(toView(GateId.UNIT_ACTIVE, unitActive(observation)));
        stoppedInvocationId.ifPresent(id -> results.add(toView(GateId.RESTARTED, restarted(id, observation))));
        results.add(toView(GateId.SAME_MEMBER, sameMember(cluster)));
        results.add(toView(GateId.LOCAL_LINEARIZABLE_READ, linearizableRead(cluster)));
        results.add(toView(GateId.APPLIED_CAUGHT_UP, appliedCaughtUp(cluster)));
        if (!expectation.members().isEmpty()) {
            results.add(toView(GateId.SAME_MEMBERS, sameMembers(cluster)));
        }
        if (expectation.commitIndex() > 0) {
            results.add(toView(GateId.DATA_NOT_BEHIND, dataNotBehind(cluster)));
        }
        // NOSPACE is cluster-wide and unrelated to this start. Waiting for it to clear would deadlock, because the
        // alarm cannot be cleared while a member is down for maintenance.
        results.add(toView(GateId.NO_ALARM, StopGates.noAlarm(cluster, Set.of(Alarm.Type.NOSPACE))));
        results.add(toView(GateId.SETTLED, settled(Gate.failed(results))));
        return Gate.pruneCauses(results);
    }

    /**
     * Returns whether the member is up and has caught up, but its membership or data differs from before the stop.
     * Waiting does not resolve such a failure.
     */
    public static boolean isMismatch(List<GateView> failedGates) {
        List<GateView> relevantGates =
                failedGates.stream().filter(gate -> !gate.is(GateId.SETTLED)).toList();
        return !relevantGates.isEmpty()
                && relevantGates.stream()
                        .allMatch(gate -> gate.is(GateId.SAME_MEMBERS) || gate.is(GateId.DATA_NOT_BEHIND));
    }

    /** Returns how much of the settle time is left, or empty if it is not running. */
    public Optional<Duration> remainingSettleTime() {
        return Optional.ofNullable(passingSinceNanos)
                .map(since -> settleTime.minusNanos(nanoClock.getAsLong() - since));
    }

    private GateView toView(GateId gate, GateResult result) {
        return result.toView(gate, !OVERRIDABLE.contains(gate), overrides);
    }

    /** Passes if the unit is active. With {@code Type=notify}, that means that etcd has joined its peers. */
    private GateResult unitActive(HealthObservation observation) {
        if (observation.unit().isEmpty()) {
            return fail(StopGates.describeUnitError(observation), showUnitStatus(), showLog());
        }
        UnitState unit = observation.unit().get();
        String restarts =
                unit.describeRestarts(observation.isInRestartLoop())
                                .map(description -> "; " + description)
                                .orElse("") + ".";
        String state = unit.describe("The etcd unit");
        // systemd also reports 0 if etcd has not exited, or has never run because an earlier command failed.
        String exit = unit.exitStatus() == 0 ? "" : ", exit status " + unit.exitStatus();
        return unit.isActive() ? pass(state + restarts) : fail(state + exit + restarts, showUnitStatus(), showLog());
    }

    /** Passes if the unit has a new invocation ID, which proves that etcd was restarted. */
    private GateResult restarted(String stoppedId, HealthObservation observation) {
        String currentId = observation.unit().flatMap(UnitState::invocationId).orElse(null);
        if (currentId == null) {
            return fail("Cannot determine the invocation ID of etcd.", showUnitStatus(), showLog())
                    .withCause(GateId.UNIT_ACTIVE);
        }
        return currentId.equals(stoppedId)
                ? fail(
                        "etcd still has invocation ID " + stoppedId + ", so it was not restarted.",
                        showUnitStatus(),
                        showLog())
                : pass("The invocation ID changed from " + stoppedId + " to " + currentId + ".");
    }

    /** Detects an etcd that started with an empty data directory or with the data of another member. */
    private GateResult sameMember(ClusterView cluster) {
        if (cluster.clusterMismatch().isPresent()) {
            ClusterMismatch mismatch = cluster.clusterMismatch().get();
            return failWrongMember(describe(mismatch.member(), mismatch.actualCluster()));
        }
        MemberId localId = cluster.localId().orElse(null);
        if (localId != null && !localId.equals(memberId)) {
            return failWrongMember("member " + localId.hex());
        }
        MemberStatus status = cluster.status(memberId).orElse(null);
        if (localId == null || status == null) {
            return failUnreachable(cluster).withCause(GateId.UNIT_ACTIVE);
        }
        String actual = describe(status.memberId(), status.clusterId());
        return status.memberId().equals(memberId) && status.clusterId().equals(clusterId)
                ? pass("etcd is still " + actual + ".")
                : failWrongMember(actual);
    }

    private GateResult failWrongMember(String actual) {
        return fail(
                "Expected " + describe(memberId, clusterId) + ", found " + actual + ".",
                spelling.here("To check the data directory and the initial cluster", Control.SETTINGS),
                NextStep.here("To compare with the member list", Show.MEMBERS));
    }

    private static String describe(MemberId member, ClusterId cluster) {
        return "member " + member.hex() + " of cluster " + cluster.hex();
    }

    /**
     * Passes if a linearizable read succeeds, which proves that the member is connected to a quorum. A learner cannot
     * serve such reads and is verified by its applied index instead.
     */
    private GateResult linearizableRead(ClusterView cluster) {
        Optional<MemberStatus> status = cluster.status(memberId);
        if (status.isEmpty()) {
            return failUnreachable(cluster).withCause(GateId.SAME_MEMBER);
        }
        MemberObservation local = cluster.observation(memberId).orElseThrow();
        String label = local.member().label();
        if (local.readFailure().isPresent()) {
            return fail(
                    "A linearizable read on " + label + " failed: "
                            + local.readFailure().get() + ".",
                    showLog());
        }
        if (local.member().learner() || status.get().learner()) {
            return expectation.allowLearner() && !status.get().leader().isNone()
                    ? pass(label + " is a learner and follows the leader.")
                    : fail(label + " is a learner and cannot serve linearizable reads.", showLog());
        }
        return local.isHealthy()
                ? pass("A linearizable read on " + label + " succeeded.")
                : fail(label + " has not joined the cluster yet.", showLog());
    }

    /** Passes once the member has applied the first commit index that the leader reported after the start. */
    private GateResult appliedCaughtUp(ClusterView cluster) {
        Optional<MemberStatus> status = cluster.status(memberId);
        if (status.isEmpty()) {
            return failUnreachable(cluster).withCause(GateId.SAME_MEMBER);
        }
        // 0 means that the field was not sent, because a working leader has committed at least one entry.
        long target = leaderCommitIndex == null ? 0 : leaderCommitIndex;
        if (target <= 0) {
            return fail("No leader has reported a commit index since the start.", AWAIT_ELECTION)
                    .withCause(GateId.UNIT_ACTIVE);
        }
        long appliedIndex = status.get().raftAppliedIndex();
        return appliedIndex >= target
                ? pass("Applied index " + appliedIndex + " has reached the leader's commit index " + target + ".")
                : fail(
                        "Applied index " + appliedIndex + " is " + (target - appliedIndex)
                                + " behind the leader's commit index " + target + ".",
                        AWAIT_CATCH_UP);
    }

    /** Detects force-new-cluster, which keeps the member and cluster IDs but drops all other members. */
    private GateResult sameMembers(ClusterView cluster) {
        Set<MemberId> currentMembers =
                cluster.allMembers().stream().map(Member::id).collect(Collectors.toSet());
        if (expectation.members().equals(currentMembers)) {
            return pass("The membership is unchanged.");
        }
        return fail(
                "The members have changed from " + toHex(expectation.members()) + " to " + toHex(currentMembers)
                        + ". Unless this was intended, the cluster has split.",
                NextStep.findCause(),
                NextStep.at(Place.OTHER_HOSTS, "", Show.CAUSE));
    }

    private static List<String> toHex(Set<MemberId> members) {
        return members.stream().map(MemberId::hex).sorted().toList();
    }

    /**
     * Passes if the member's data is at least as recent as before the stop. Catching up with the leader does not prove
     * this if the member is the leader or all members were rolled back.
     */
    private GateResult dataNotBehind(ClusterView cluster) {
        String rollback = cluster.rolledBackMembers().get(memberId);
        if (rollback != null) {
            return fail(rollback + ".", NextStep.findCause());
        }
        Optional<MemberStatus> status = cluster.status(memberId);
        if (status.isEmpty()) {
            return failUnreachable(cluster).withCause(GateId.SAME_MEMBER);
        }
        long appliedIndex = status.get().raftAppliedIndex();
        String evidence = "The applied index is " + appliedIndex + "; the commit index before the stop was "
                + expectation.commitIndex() + ".";
        return appliedIndex >= expectation.commitIndex() ? pass(evidence) : fail(evidence, NextStep.findCause());
    }

    /** Passes once all other gates have passed without interruption for the settle time. */
    private GateResult settled(List<GateView> failedGates) {
        long now = nanoClock.getAsLong();
        if (!failedGates.isEmpty()) {
            passingSinceNanos = null;
        } else if (passingSinceNanos == null) {
            passingSinceNanos = now;
        }
        Duration elapsed = passingSinceNanos == null ? Duration.ZERO : Duration.ofNanos(now - passingSinceNanos);
        String evidence = "All other gates have passed for " + elapsed.toMillis() + " ms (required: "
                + settleTime.toMillis() + " ms).";
        if (elapsed.compareTo(settleTime) >= 0) {
            return pass(evidence);
        }
        GateResult result = fail(evidence, NextStep.here("To see which gate keeps failing", Show.OPERATIONS));
        return failedGates.isEmpty()
                ? result
                : result.withCause(GateId.find(failedGates.get(0).name()).orElseThrow());
    }

    private GateResult failUnreachable(ClusterView cluster) {
        String reason = cluster.observation(memberId)
                .map(local -> local.statusFailure().orElse("it has not joined yet"))
                .orElse("it is not in the member list");
        return fail("The local member " + memberId.hex() + " is unreachable: " + reason + ".", showLog());
    }

    private NextStep showUnitStatus() {
        return spelling.here("To check the unit", Control.STATUS);
    }

    private NextStep showLog() {
        return spelling.here("To read etcd's log", Control.LOG);
    }

    /**
     * Checks another's start of a member whose owner lives. The owner's command may yet restart etcd, after that start has
     * let the next member go down.
     */
    public static GateView noLiveOwner(
            String owner, String task, ClusterView cluster, Set<GateId> overrides, Spelling spelling) {
        GateResult result = cluster.quorum() == Quorum.LOST
                ? pass("The quorum needs this member.")
                : fail(
                                owner + " is still running " + task + ", and starts the member afterward.",
                                spelling.spell(Steps.AWAIT_OWNER))
                        .withRetry(RetryOption.override(GateId.NO_LIVE_OWNER));
        return result.toView(GateId.NO_LIVE_OWNER, /* hard= */ false, overrides);
    }

    /** Checks the start of a member that was stopped for a rebuild on the host of {@code source}. */
    public static GateView notRebuilt(String source, ClusterView cluster, Set<GateId> overrides, Spelling spelling) {
        // No retry option: pasting the override could give two clusters.
        GateResult result = StartSafety.mayReturnAfterRebuildStop(cluster)
                ? pass("The old cluster serves.")
                : fail(
                        "This member was stopped for a restore or rebuild on " + source
                                + ", which may already have a new cluster.",
                        "Override this gate only if " + source
                                + " still has its old data and no operation, or is lost for good.",
                        cluster.otherClusters().isEmpty() ? spelling.spell(Steps.START_ALL) : NextStep.findCause());
        return result.toView(GateId.NOT_REBUILT, false, overrides);
    }
}
