package io.etcdagent.daemon.health.resources;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.util.function.LongUnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Evaluates the compaction and quota checks on typical histories of a database with a 2 GiB quota. */
class DatabaseGrowthTest {

    private static final long MIB = NodeFixture.MIB;

    private static long neverCompacted(long minute) {
        return 0;
    }

    private static long compactedHourly(long minute) {
        return 1 + minute / 60;
    }

    /** Grows by 1 MiB per hour, like the database of a small Patroni cluster. */
    private static long slowGrowth(long minute) {
        return 20 * MIB + minute * MIB / 60;
    }

    private static CheckState state(
            Check check, int hours, LongUnaryOperator usedBytes, LongUnaryOperator compactRevision) {
        return new NodeFixture()
                .history(hours, usedBytes, compactRevision)
                .view(check)
                .state();
    }

    @Test
    void compaction_neverCompacted_warnsAfterThreeHours() {
        assertEquals(
                CheckState.OK,
                state(Check.COMPACTION, 2, DatabaseGrowthTest::slowGrowth, DatabaseGrowthTest::neverCompacted));
        assertEquals(
                CheckState.WARNING,
                state(Check.COMPACTION, 4, DatabaseGrowthTest::slowGrowth, DatabaseGrowthTest::neverCompacted));
    }

    @Test
    void compaction_noLongerCompacted_warnsAfterThreshold() {
        LongUnaryOperator compactedForTenHours = minute -> 1 + Math.min(minute / 60, 10);

        assertEquals(CheckState.OK, state(Check.COMPACTION, 34, DatabaseGrowthTest::slowGrowth, compactedForTenHours));
        assertEquals(
                CheckState.WARNING, state(Check.COMPACTION, 36, DatabaseGrowthTest::slowGrowth, compactedForTenHours));
        assertEquals(
                CheckState.WARNING, state(Check.COMPACTION, 72, DatabaseGrowthTest::slowGrowth, compactedForTenHours));
    }

    @Test
    void compaction_idleDatabase_passes() {
        assertEquals(
                CheckState.OK,
                state(Check.COMPACTION, 30, minute -> 20 * MIB + minute, DatabaseGrowthTest::neverCompacted));
    }

    @Test
    void compaction_automaticWithLongRetention_passes() {
        NodeFixture node = new NodeFixture()
                .history(30, DatabaseGrowthTest::slowGrowth, DatabaseGrowthTest::neverCompacted)
                .withAutoCompaction();

        assertEquals(CheckState.OK, node.view(Check.COMPACTION).state());
    }

    @ParameterizedTest
    @CsvSource({"3.4.23, WARNING", "3.5.36, WARNING", "3.6.0, OK"})
    void compaction_configFileWithoutMode_dependsOnVersion(String version, CheckState expected) {
        NodeFixture node = new NodeFixture()
                .history(30, DatabaseGrowthTest::slowGrowth, DatabaseGrowthTest::neverCompacted)
                .withRetentionButNoMode(version);

        assertEquals(expected, node.view(Check.COMPACTION).state());
    }

    @Test
    void compaction_warning_namesSettingAndEstimate() {
        CheckView view = new NodeFixture()
                .history(12, DatabaseGrowthTest::slowGrowth, DatabaseGrowthTest::neverCompacted)
                .view(Check.COMPACTION);

        // 2016 MiB remain, which takes 84 days. Sampling makes the estimate slightly imprecise.
        assertTrue(view.message().matches(".* reached in 8[2-6] d\\."), view::message);
        assertTrue(NextStep.join(view.next()).contains("auto-compaction-retention"), view::toString);
    }

    @Test
    void quotaUsage_steadyGrowth_warnsOneDayAhead() {
        assertEquals(
                CheckState.OK,
                state(Check.QUOTA_USAGE, 6, minute -> minute * MIB, DatabaseGrowthTest::compactedHourly));
        assertEquals(
                CheckState.WARNING,
                state(Check.QUOTA_USAGE, 12, minute -> minute * MIB, DatabaseGrowthTest::compactedHourly));
    }

    @Test
    void quotaUsage_bulkLoad_isNotExtrapolated() {
        for (int hour = 1; hour < 6; hour++) {
            long loadMinute = hour * 60L;
            LongUnaryOperator usedBytes = minute -> minute < loadMinute ? 20 * MIB : 1000 * MIB;

            assertEquals(CheckState.OK, state(Check.QUOTA_USAGE, 6, usedBytes, DatabaseGrowthTest::compactedHourly));
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {6, 12, 24})
    void quotaUsage_infrequentCompactions_isNotExtrapolated(int periodHours) {
        long periodMinutes = periodHours * 60L;
        for (int hours = periodHours; hours <= 60; hours++) {
            assertEquals(
                    CheckState.OK,
                    state(
                            Check.QUOTA_USAGE,
                            hours,
                            minute -> minute % periodMinutes * 1400 * MIB / periodMinutes,
                            minute -> 1 + minute / periodMinutes),
                    hours + " h");
        }
    }

    @Test
    void quotaUsage_growthBetweenCompactions_isNotExtrapolated() {
        for (int hours = 1; hours <= 8; hours++) {
            assertEquals(
                    CheckState.OK,
                    state(
                            Check.QUOTA_USAGE,
                            hours,
                            minute -> (minute + 1) % 60 * 15 * MIB,
                            DatabaseGrowthTest::compactedHourly));
        }
    }
}
