package io.etcdagent.daemon.cluster.view;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.Claim;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.Rollback.Verdict;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class RollbackTest {

    private static final MemberId MEMBER = new MemberId(1);
    private static final Marks MARKS =
            Marks.of(MEMBER, new Mark(2, 100, "")).merge(Marks.of(MEMBER, new Claim(new Mark(2, 200, ""), "key")));

    @ParameterizedTest
    @CsvSource({
        "2, 99, PROVEN, 100",
        "1, 300, PROVEN, 100",
        "3, 99, PROVEN, 100",
        "2, 100, CLAIMED, 200",
        "2, 199, CLAIMED, 200",
        "2, 200, NO, 0",
        "3, 201, NO, 0"
    })
    void judge_comparesWithObservedMarkBeforeClaim(long term, long index, Verdict verdict, long expectedIndex) {
        Rollback rollback = Rollback.judge(MEMBER, Optional.of(new Mark(term, index, "")), MARKS);

        assertEquals(verdict, rollback.verdict());
        assertEquals(expectedIndex, rollback.expected().index());
        assertEquals(verdict == Verdict.CLAIMED, rollback.claim().isPresent());
    }

    @Test
    void judge_withoutPositionOrMark_isUnknown() {
        assertEquals(Rollback.UNKNOWN, Rollback.judge(MEMBER, Optional.empty(), MARKS));
        assertEquals(Rollback.UNKNOWN, Rollback.judge(new MemberId(2), Optional.of(new Mark(1, 1, "")), MARKS));
    }
}
