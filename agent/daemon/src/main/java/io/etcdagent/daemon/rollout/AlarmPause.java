package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Pauses a rollout that an alarm has interrupted, such as the one that a step has caused with too small a quota. etcd
 * then refuses to store the step's result, so the rollout would seem to run forever. Each agent therefore shows the pause
 * at once, and stores it when the alarm is gone.
 */
final class AlarmPause {
    /**
     * A pause that could not be stored yet.
     *
     * @param revision that of the rollout when the alarm was seen. Any later write replaces the pause
     */
    private record Pause(long revision, Notice cause, String since) {}

    private final Supplier<ClusterView> latestView;
    private final ClusterObserver observer;
    private final Time time;
    private volatile @Nullable Pause pause;

    AlarmPause(Supplier<ClusterView> latestView, ClusterObserver observer, Time time) {
        this.latestView = latestView;
        this.observer = observer;
        this.time = time;
    }

    /** Returns the paused rollout that must be stored before anything else is done, if any. May probe the members. */
    Optional<Rollout> findDue(Rollout rollout) {
        if (rollout.isRunning()
                && findPause(rollout).isEmpty()
                && describeAlarm(latestView.get()).isPresent()) {
            // The latest check may predate the clearing of the alarm.
            pause = describeAlarm(observer.observeCluster())
                    .map(cause -> new Pause(rollout.view().revision(), cause, time.timestamp()))
                    .orElse(null);
        }
        return findKnown(rollout);
    }

    /** Like {@link #findDue}, without looking for a new alarm. */
    Optional<Rollout> findKnown(Rollout rollout) {
        return findPause(rollout).map(due -> rollout.pauseAutomatically(due.cause(), due.since()));
    }

    /** Returns the rollout as clients see it. A step that was running has no result to wait for. Does not block. */
    Rollout show(Rollout rollout) {
        Pause due = findPause(rollout).orElse(null);
        if (due == null) {
            return rollout;
        }
        Rollout paused = rollout.pauseAutomatically(due.cause(), due.since());
        for (RolloutMemberView member : rollout.view().membersInState(RolloutMemberState.RUNNING)) {
            paused = paused.withMember(Rollout.withState(
                    member, RolloutMemberState.FAILED, Notice.of("Writes have stopped during its turn."), due.since()));
        }
        return paused;
    }

    private Optional<Pause> findPause(Rollout rollout) {
        return Optional.ofNullable(pause)
                .filter(known -> known.revision() == rollout.view().revision());
    }

    private static Optional<Notice> describeAlarm(ClusterView cluster) {
        return cluster.alarms().stream()
                .filter(Alarm::blocksWrites)
                .findFirst()
                .map(alarm -> Notice.of(Alarm.describeRaised(cluster.label(alarm.member()), alarm.kind())));
    }
}
