package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank.Harm;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.UnfinishedRun;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Says who is down on purpose, and as part of what. Performs no I/O. */
public final class PlannedWork {
    private PlannedWork() {}

    /**
     * Describes the disruption record. It blocks all other restarts, and so degrades a cluster of healthy members.
     *
     * @param staleAfter how long a cached "no disruption record" remains valid while reads fail
     */
    public static Optional<Concern> describe(
            CachedDisruption cached, Optional<RolloutView> rollout, Findings findings, Duration staleAfter) {
        if (cached.state() instanceof CachedDisruption.State.Present present) {
            return Optional.of(describe(present.stored().disruption(), rollout, findings, describeFailure(cached)));
        }
        String message;
        if (cached.state() instanceof CachedDisruption.State.Unsupported unsupported) {
            message = Notice.of("A member may be down for maintenance.")
                    .withDetail(unsupported.reason())
                    .text();
        } else if (cached.failure().isPresent() && cached.age().compareTo(staleAfter) > 0) {
            message = "Cannot determine whether a member is down for maintenance.";
        } else {
            return Optional.empty();
        }
        return Optional.of(Concern.of(
                        DiagnosisId.MAINTENANCE,
                        Harm.IMPAIRMENT,
                        Notice.of(message).withDetails(describeFailure(cached)).text())
                .consequenceIf(findings.view().quorum() != Quorum.SERVING));
    }

    private static List<String> describeFailure(CachedDisruption cached) {
        if (cached.failure().isEmpty() || cached.state() instanceof CachedDisruption.State.NeverRead) {
            return cached.failure().stream().toList();
        }
        String age = Durations.format(cached.age().truncatedTo(ChronoUnit.SECONDS));
        return List.of(
                cached.failure().get(),
                cached.state() instanceof CachedDisruption.State.Absent
                        ? "There was no disruption record " + age + " ago."
                        : "The disruption record was last read " + age + " ago.");
    }

    private static Concern describe(
            Disruption record, Optional<RolloutView> active, Findings findings, List<String> caveats) {
        ClusterView view = findings.view();
        MemberId id = MemberId.parse(record.memberId());
        Optional<Member> member = view.find(id);
        Optional<RolloutView> rollout = active.filter(found -> found.state() == RolloutState.RUNNING
                && found.membersInState(RolloutMemberState.RUNNING).stream()
                        .anyMatch(turn -> turn.id().equals(record.memberId())));
        String context = rollout.map(RolloutView::describeProgress).orElseGet(record::describeOrigin);
        String state = describeState(record, member, findings);
        return Concern.of(
                        DiagnosisId.MAINTENANCE,
                        member.stream().allMatch(view::isServing)
                                        && !record.kind().createsNewMember()
                                ? Harm.IMPAIRMENT
                                : Harm.OUTAGE,
                        Notice.of(record.memberName() + " " + state + " (" + context + ").")
                                .withDetails(caveats)
                                .text())
                .about(Stream.concat(Stream.of(id), findNewMembers(record, view))
                        .distinct()
                        .toList())
                .withSteps(
                        rollout.isPresent()
                                ? List.of(NextStep.here("To follow it", Show.ROLLOUT_PROGRESS))
                                : List.of());
    }

    /** Returns the member that a recovery or a join has added. At first, the record has another ID. */
    private static Stream<MemberId> findNewMembers(Disruption record, ClusterView view) {
        return view.allMembers().stream()
                .filter(member -> record.kind().createsNewMember()
                        && (!member.isStarted() || member.name().equals(record.memberName())))
                .map(Member::id);
    }

    /** Says what has become of the member. The record says only what was intended. */
    private static String describeState(Disruption record, Optional<Member> member, Findings findings) {
        return switch (record.state()) {
            case STOPPED, STOPPED_FOR_COMMAND ->
                record.findLiveOwnerTask()
                        .map(task -> "is under maintenance while " + record.requestedBy() + " runs " + task)
                        .orElseGet(() -> describeStop(member, findings));
            case RESTARTING ->
                member.filter(findings.view()::isServing).isPresent() ? "is restarting" : record.describeState();
            case IDLE,
                    PREPARING,
                    DEFRAGMENTING,
                    STARTING,
                    HELD_DOWN,
                    STOPPING,
                    STOP_FAILED,
                    STOPPED_FOR_REBOOT,
                    STOPPED_FOR_REBUILD,
                    GUARDED_RESTART,
                    REBOOTING,
                    PREPARING_CHANGE,
                    CHANGING_MEMBERS -> record.describeState();
        };
    }

    private static String describeStop(Optional<Member> member, Findings findings) {
        if (member.filter(found -> findings.view().liveness(found) == Liveness.ALIVE)
                .isPresent()) {
            return "runs again, but is still marked for maintenance";
        }
        boolean failed =
                member.stream().flatMap(findings::about).anyMatch(finding -> finding.is(Symptom.Category.FAULT));
        return failed ? "is still marked for maintenance" : "is stopped for maintenance";
    }

    /** Warns of the hosts that a client has not got to. That blocks nothing. */
    public static List<Concern> describeUnfinished(List<UnfinishedRun> runs) {
        return runs.stream()
                .filter(UnfinishedRun::needsOperator)
                .map(run -> Concern.of(DiagnosisId.ROLLOUT_UNFINISHED, Harm.NONE, run.describe())
                        .withSteps(run.steps()))
                .toList();
    }

    /** Warns of a rollout that waits for the operator. */
    public static Optional<Concern> describePause(RolloutView rollout) {
        return rollout.state() == RolloutState.PAUSED
                ? Optional.of(Concern.of(
                                DiagnosisId.ROLLOUT_PAUSED,
                                Harm.NONE,
                                "A rollout is paused (" + rollout.describeProgress() + ").")
                        .withSteps(List.of(NextStep.here("To see why", Show.ROLLOUT))))
                : Optional.empty();
    }
}
