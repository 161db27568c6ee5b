package io.etcdagent.daemon.etcd.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class QuotaTest {

    private static final long KIB = 1 << 10;

    /** Each answer implies the ones before it, so no gate refuses a size that the advice takes for enough room. */
    @ParameterizedTest
    @CsvSource({
        "50000, 0",
        "50001, 1",
        "80000, 1",
        "80001, 2",
        "90000, 2",
        "90001, 3",
        "94999, 3",
        "95000, 4",
        "98208, 4",
        "98209, 5",
        "99744, 5",
        "99745, 6"
    })
    void answers_growingDatabase_turnInOrder(long sizeKib, int expectedCount) {
        assertEquals(firstTrue(expectedCount), answers(new Quota(100_000 * KIB), sizeKib * KIB));
    }

    @ParameterizedTest
    @ValueSource(longs = {-1, 0})
    void answers_disabledOrUnknown_areNeverFull(long bytes) {
        assertEquals(firstTrue(0), answers(new Quota(bytes), 1L << 40));
    }

    private static List<Boolean> firstTrue(int count) {
        return IntStream.range(0, 6).mapToObj(index -> index < count).toList();
    }

    private static List<Boolean> answers(Quota quota, long size) {
        return List.of(
                quota.isHalfFilledBy(size),
                quota.isNearlyFilledBy(size),
                quota.lacksRoomAt(size),
                quota.isCriticalAt(size),
                quota.mayBeReachedBy(size),
                quota.refusesWritesAt(size));
    }
}
