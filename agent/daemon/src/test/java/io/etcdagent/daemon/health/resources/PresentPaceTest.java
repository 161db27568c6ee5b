package io.etcdagent.daemon.health.resources;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.health.resources.DatabaseHistory.Sample;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PresentPaceTest {

    private static final long MIB = NodeFixture.MIB;
    private static final long QUOTA = 2048 * MIB;
    private static final int NEVER = Integer.MAX_VALUE;

    /** A database with values of 1 KiB that is measured four times a minute. It is compacted as by Kubernetes. */
    private static final class Database {

        private final int compactionMinutes;
        private DatabaseHistory history = DatabaseHistory.EMPTY;
        private long quarters;
        private long keys = 20_000;
        private long revision = keys;
        private long compactRevision;
        private long nextCompactRevision;
        private long fileBytes;
        private long overwrites;
        private long tinyKeysPerQuarter;
        private long tinyOverwritesPerQuarter;
        private long tinyKeys;
        private long compactedOverwrites;
        private long nextCompactedOverwrites;

        Database(int compactionMinutes) {
            this.compactionMinutes = compactionMinutes;
        }

        /** Writes so many MiB per minute, and returns after how many minutes the first warning came. */
        int write(int minutes, int newMib, int overwrittenMib) {
            int warnedAfter = NEVER;
            for (int quarter = 1; quarter <= 4 * minutes; quarter++) {
                keys += 256L * newMib;
                overwrites += 256L * overwrittenMib;
                tinyKeys += tinyKeysPerQuarter;
                revision += 256L * (newMib + overwrittenMib) + tinyKeysPerQuarter + tinyOverwritesPerQuarter;
                fileBytes = Math.max(fileBytes, usedBytes());
                if (++quarters % (4L * compactionMinutes) == 0) {
                    compactRevision = nextCompactRevision;
                    compactedOverwrites = nextCompactedOverwrites;
                    nextCompactRevision = revision;
                    nextCompactedOverwrites = overwrites;
                }
                history = history.with(
                        new Sample(nanos(), fileBytes, usedBytes(), keys + tinyKeys, revision, compactRevision));
                if (timeLeft().isPresent()) {
                    warnedAfter = Math.min(warnedAfter, (quarter + 3) / 4);
                }
            }
            return warnedAfter;
        }

        /** Deletes a prefix each minute, which takes one revision. */
        void deleteKeysFor(int minutes) {
            for (int minute = 0; minute < minutes; minute++) {
                keys -= 100_000;
                revision++;
                write(1, 0, 1);
            }
        }

        private long usedBytes() {
            return 1024 * (keys + overwrites - compactedOverwrites);
        }

        long nanos() {
            return Duration.ofSeconds(15 * quarters).toNanos();
        }

        Optional<Duration> timeLeft() {
            return new PresentPace(history).timeUntil(QUOTA);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "5, 0, 240, 0",
        "5, 1, 10, 1",
        "5, 40, 10, 40",
        "60, 5, 20, 5",
        "100000, 0, 8, 0",
        "100000, 0, 0, 8",
        "60, 1, 0, 100"
    })
    void timeUntil_quotaWithinHours_warnsWithinFourMinutes(
            int compactionMinutes, int usualMib, int newMib, int overwrittenMib) {
        Database database = new Database(compactionMinutes);
        database.write(182, 0, usualMib);

        assertTrue(database.write(8, newMib, overwrittenMib) <= 4);
    }

    @Test
    void timeUntil_newKeysOnTopOfOverwrites_keepsWarningUntilTheyEnd() {
        Database database = new Database(5);
        database.write(30, 0, 10);
        database.write(4, 20, 10);
        for (int minute = 4; minute < 40; minute++) {
            database.write(1, 20, 10);
            assertEquals(96 - minute, (double) database.timeLeft().orElseThrow().toMinutes(), 15);
        }

        database.write(10, 0, 10);

        assertEquals(Optional.empty(), database.timeLeft());
    }

    @Test
    void timeUntil_newKeysBeginTogetherWithOverwrites_warnsAfterSeveralCompactions() {
        Database database = new Database(5);
        database.write(31, 0, 1);

        assertEquals(21, database.write(30, 10, 40), 3);
    }

    /** Most writes create a key, but nearly all bytes are overwrites. */
    @Test
    void timeUntil_smallNewKeysBesideLargeOverwrites_staysSilent() {
        Database database = new Database(5);
        database.tinyKeysPerQuarter = 20_000;
        database.write(20, 0, 1);

        assertEquals(NEVER, database.write(60, 0, 20));
    }

    @ParameterizedTest
    @CsvSource({"0, 0, 2", "0, 0, 100", "0, 1, 50", "13, 0, 100", "31, 2, 60"})
    void timeUntil_compactedEveryFiveMinutes_staysSilent(int quietMinutes, int newMib, int overwrittenMib) {
        Database database = new Database(5);
        database.write(quietMinutes, 0, 1);

        assertEquals(NEVER, database.write(120, newMib, overwrittenMib));
    }

    @Test
    void timeUntil_hourlyCompactionAndDefragmentation_staysSilent() {
        Database database = new Database(60);
        database.write(180, 0, 8);
        database.fileBytes = 0;

        assertEquals(NEVER, database.write(180, 0, 8));
    }

    /** Keys that no longer vanish are no new keys. */
    @ParameterizedTest
    @CsvSource({"1, 0", "4, 0", "1, 750", "4, 750"})
    void timeUntil_overwritesAfterMassDeletion_staysSilent(int minutesOfDeletion, long tinyKeysPerQuarter) {
        Database database = new Database(5);
        database.tinyKeysPerQuarter = tinyKeysPerQuarter;
        database.write(1, 400, 0);
        database.write(30, 0, 1);
        database.deleteKeysFor(minutesOfDeletion);

        assertEquals(NEVER, database.write(30, 0, 20));
    }

    @Test
    void timeUntil_newKeysAfterMassDeletion_warnsWithinFourMinutes() {
        Database database = new Database(5);
        database.write(1, 400, 0);
        database.write(30, 0, 10);
        database.deleteKeysFor(1);

        assertTrue(database.write(8, 40, 0) <= 4);
    }

    /** The present load has taken the place of the burst, so it is not on top of it. */
    @ParameterizedTest
    @CsvSource({"3, 20000, 10", "3, 20000, 750", "10, 6000, 100", "40, 50000, 1"})
    void timeUntil_overwritesAndFewNewKeysAfterBurstOfSmallWrites_staysSilent(
            int minutesOfBurst, long writesPerQuarter, long tinyKeysPerQuarter) {
        Database database = databaseAfterBurst(minutesOfBurst, writesPerQuarter);
        database.tinyKeysPerQuarter = tinyKeysPerQuarter;

        assertEquals(NEVER, database.write(30, 0, 20));
    }

    @ParameterizedTest
    @CsvSource({"3, 0", "3, 1", "40, 1"})
    void timeUntil_newKeysAfterBurstOfSmallWrites_warnsWithinFourMinutes(int minutesOfBurst, int overwrittenMib) {
        assertTrue(databaseAfterBurst(minutesOfBurst, 50_000).write(8, 40, overwrittenMib) <= 4);
    }

    private static Database databaseAfterBurst(int minutes, long writesPerQuarter) {
        Database database = new Database(5);
        database.write(30, 0, 1);
        database.tinyOverwritesPerQuarter = writesPerQuarter;
        database.write(minutes, 0, 1);
        database.tinyOverwritesPerQuarter = 0;
        return database;
    }

    @Test
    void timeUntil_shortBulkLoad_staysSilent() {
        Database database = new Database(100_000);
        database.write(30, 0, 0);

        assertEquals(NEVER, Math.min(database.write(1, 700, 0), database.write(10, 0, 0)));
    }

    @ParameterizedTest
    @CsvSource({"5, 62, 7", "60, 150, 90"})
    void timeSince_compactedRevision_isTheAgeOfTheOldestWrite(int compactionMinutes, int minutes, int expected) {
        Database database = new Database(compactionMinutes);
        database.write(minutes, 0, 1);

        Duration age = database.history
                .timeSince(database.compactRevision, database.nanos())
                .orElseThrow();

        assertEquals(expected, age.toSeconds() / 60.0, expected / 10.0);
    }

    @Test
    void timeSince_beforeTheAgentStarted_isUnknown() {
        Database database = new Database(100_000);
        database.write(30, 0, 1);

        assertTrue(database.history.timeSince(0, database.nanos()).isEmpty());
    }
}
