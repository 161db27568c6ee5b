package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.backup.BackupSchedule.Situation;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.LongFunction;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the schedule of one host. All times are in seconds. */
class BackupScheduleTest {

    private static final long INTERVAL = 1000;
    private static final long NEVER = -1;
    private static final OptionalInt NONE = OptionalInt.empty();

    @ParameterizedTest
    @CsvSource({"0, 3, 1000", "1, 3, 1050", "2, 3, 1100", "1, 300, 1400", "1, 9000000000000000, 2000"})
    void turn_followsRankAndOutlastsLastBackup(int rank, long duration, long expected) {
        assertEquals(expected, firstTurn(now -> situation(now, duration, INTERVAL, OptionalInt.of(rank), NONE)));
    }

    @Test
    void turn_rankImprovesDuringWait_isNotBroughtForward() {
        assertEquals(1050, firstTurn(now -> situation(now, 3, INTERVAL, OptionalInt.of(now < 1010 ? 1 : 0), NONE)));
    }

    @Test
    void turn_hostBecomesCandidateLate_waitsOneMoreTurn() {
        assertEquals(1110, firstTurn(now -> situation(now, 3, INTERVAL, now < 1060 ? NONE : OptionalInt.of(0), NONE)));
    }

    @Test
    void turn_recordStaysOld_waitsForOwnBackupToAge() {
        assertEquals(INTERVAL, firstTurn(now -> situation(now + 5 * INTERVAL, 3, now, OptionalInt.of(2), NONE)));
    }

    @Test
    void turn_recordStaysNew_comesOnlyForHostsInRotation() {
        OptionalInt first = OptionalInt.of(0);
        OptionalInt second = OptionalInt.of(1);
        assertEquals(4 * INTERVAL, firstTurn(now -> situation(0, 3, now, first, first)));
        assertEquals(5 * INTERVAL, firstTurn(now -> situation(0, 3, now, second, second)));
        assertEquals(NEVER, firstTurn(now -> situation(0, 3, now, OptionalInt.of(2), NONE)));
    }

    private static long firstTurn(LongFunction<Situation> situationAt) {
        BackupSchedule schedule = BackupSchedule.INITIAL;
        for (long now = 0; now < 10 * INTERVAL; now++) {
            Situation situation = situationAt.apply(now);
            schedule = schedule.advance(Duration.ofSeconds(1), situation);
            if (schedule.isLocalTurn(situation)) {
                return now;
            }
        }
        return NEVER;
    }

    private static Situation situation(
            long recordedAge, long duration, long ownAge, OptionalInt rank, OptionalInt rotationRank) {
        return new Situation(
                Duration.ofSeconds(INTERVAL),
                Optional.of(Duration.ofSeconds(recordedAge)),
                Duration.ofSeconds(duration),
                Optional.of(Duration.ofSeconds(ownAge)),
                rank,
                rotationRank);
    }
}
