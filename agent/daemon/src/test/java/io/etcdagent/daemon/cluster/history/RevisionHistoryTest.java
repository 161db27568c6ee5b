package io.etcdagent.daemon.cluster.history;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class RevisionHistoryTest {

    private static final RevisionHistory.Pair PAIR = new RevisionHistory.Pair(new MemberId(1), new MemberId(2));

    private final RevisionHistory history = new RevisionHistory();

    private void add(long firstIndex, long firstRevision, long secondIndex, long secondRevision) {
        history.add(List.of(status(1, firstIndex, firstRevision), status(2, secondIndex, secondRevision)));
    }

    private static MemberStatus status(long id, long index, long revision) {
        return ClusterFixture.status(new MemberId(id))
                .leader(new MemberId(1))
                .raftIndex(index)
                .raftAppliedIndex(index)
                .revision(revision)
                .build();
    }

    @Test
    void differences_atRest_needOneRepeatedSample() {
        add(100, 66, 100, 49);
        assertEquals(Map.of(), history.differences());

        add(100, 66, 100, 49);
        assertEquals(Map.of(PAIR, true), history.differences());
    }

    @ParameterizedTest
    @ValueSource(ints = {-500, -3, 0, 3})
    void differences_underWrites_areFoundWithoutEqualIndexes(int lead) {
        for (int index = 1000; index <= 3000; index += 1000) {
            add(index, index - 50, index + lead, index + lead - 67);
        }

        assertEquals(Map.of(PAIR, true), history.differences());
    }

    /** Leases, compactions and failed transactions take an entry but no revision. */
    @ParameterizedTest
    @ValueSource(ints = {0, 150, 400})
    void differences_laggingFollower_areNotSuspected(int revisionsBehind) {
        for (int index = 1000; index <= 9000; index += 1000) {
            add(index, index / 2, index - 400, index / 2 - revisionsBehind);
        }

        assertEquals(Map.of(), history.differences());
    }

    @Test
    void differences_statusesThatAreNotAtomic_areNotSuspected() {
        int index = 0;
        for (int error : new int[] {1, 1, 0, 1, 1, -2, 1, 1}) {
            index += 1000;
            add(index, index + error, index, index);
            assertEquals(Map.of(), history.differences());
        }
    }
}
