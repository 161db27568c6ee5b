package io.etcdagent.daemon.backup;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Decides when this host takes a scheduled backup. It needs no write to etcd, so backups go on under a NOSPACE alarm.
 *
 * <p>Once the recorded backup is an interval old, the hosts take turns in the order of their rank. A turn is longer than
 * a backup, so the first host normally records its backup before the second one's turn. If nothing gets recorded,
 * every host takes one backup per interval.
 *
 * @param waited how long this host has been waiting for its turn, or empty if it is not waiting
 * @param rank the highest rank during that wait, so that an election moves no host into a turn that has begun
 * @param late whether the wait began after the backup was due. Another host may be at work, so it takes one more turn
 * @param timeInRotation how long this host has been in the rotation since its last backup
 */
record BackupSchedule(Optional<Duration> waited, int rank, boolean late, Duration timeInRotation) {

    /** The schedule of an agent that has just started. */
    static final BackupSchedule INITIAL = new BackupSchedule(Optional.empty(), 0, true, Duration.ZERO);

    private static final Duration MIN_TURN = Duration.ofSeconds(50);

    /** The number of intervals without a backup after which a host in the rotation ignores the recorded backup. */
    private static final int MAX_MISSED_INTERVALS = 4;

    /**
     * What this host knows at one moment.
     *
     * @param recordedAge the age of the backup that is recorded in etcd, if any
     * @param recordedDuration how long that backup took, or zero
     * @param ownAge the age of the newest backup on this host, if any
     * @param rank this host's position among the candidates, or empty if it cannot take a backup
     * @param rotationRank its position among the hosts that normally alternate, or empty if it is not one of them
     */
    record Situation(
            Duration interval,
            Optional<Duration> recordedAge,
            Duration recordedDuration,
            Optional<Duration> ownAge,
            OptionalInt rank,
            OptionalInt rotationRank) {

        /** Returns the time until the recorded backup is an interval old, or zero if it is or if there is none. */
        Duration timeUntilDue() {
            return timeUntilExpired(recordedAge);
        }

        private Duration timeUntilExpired(Optional<Duration> age) {
            return max(Duration.ZERO, interval.minus(age.orElse(interval)));
        }

        /** Returns the length of a turn. It is limited to the interval, because the recorded duration may be forged. */
        private Duration turn() {
            Duration withMargin = recordedDuration.plus(recordedDuration.dividedBy(3));
            return Collections.min(List.of(interval, max(MIN_TURN, withMargin)));
        }
    }

    /** Returns the schedule after {@code elapsed} has passed and has led to the given situation. */
    BackupSchedule advance(Duration elapsed, Situation now) {
        Duration inRotation = now.rotationRank().isPresent() ? timeInRotation.plus(elapsed) : timeInRotation;
        boolean due = now.timeUntilDue().isZero();
        if (!due || now.rank().isEmpty()) {
            return new BackupSchedule(Optional.empty(), 0, due, inRotation);
        }
        return new BackupSchedule(
                Optional.of(waited.map(elapsed::plus).orElse(Duration.ZERO)),
                Math.max(rank, now.rank().getAsInt()),
                late,
                inRotation);
    }

    /** Returns the schedule after this host has taken a backup, whether or not it was a scheduled one. */
    BackupSchedule afterBackup() {
        return new BackupSchedule(waited, rank, late, Duration.ZERO);
    }

    /** Returns whether this host should take a backup now. */
    boolean isLocalTurn(Situation now) {
        Duration delay = now.turn().multipliedBy(late ? rank + 1L : rank);
        boolean hasWaited = waited.filter(time -> time.compareTo(delay) >= 0).isPresent();
        return (hasWaited && now.timeUntilExpired(now.ownAge()).isZero()) || hasMissedIntervals(now);
    }

    /** Ignores the recorded backup, so that a forged record cannot prevent backups. */
    private boolean hasMissedIntervals(Situation now) {
        // Adding the rank keeps the followers from taking their backups at the same time.
        return now.rotationRank().stream()
                .mapToObj(position -> now.interval().multipliedBy((long) MAX_MISSED_INTERVALS + position))
                .anyMatch(limit -> timeInRotation.compareTo(limit) > 0);
    }

    private static Duration max(Duration first, Duration second) {
        return Collections.max(List.of(first, second));
    }
}
