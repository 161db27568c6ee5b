package io.etcdagent.daemon.cluster.view;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.FailureTolerance;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the quorum without m1, which is the leader. */
class RemainingQuorumTest {

    private static RemainingQuorum others(ClusterFixture fixture) {
        return RemainingQuorum.of(fixture.cluster()).without(id(1));
    }

    private static void assertAnswer(Answer expected, ClusterFixture fixture) {
        assertEquals(expected, others(fixture).answer());
    }

    @Test
    void answer_voterFailsReadWhileAnotherServes_isProvenMissing() {
        assertAnswer(Answer.NO, ClusterFixture.of(3).readFails(3));
        assertAnswer(Answer.YES, ClusterFixture.of(5).readFails(3));
        assertAnswer(Answer.NO, ClusterFixture.of(5).readFails(3).unreachable(4));
    }

    @Test
    void answer_voterMayStillVote_isUnknown() {
        assertAnswer(
                Answer.UNKNOWN, ClusterFixture.of(3).readFails(1).readFails(2).readFails(3));
        assertAnswer(Answer.UNKNOWN, ClusterFixture.of(3).tlsFails(3, TlsFailure.CLIENT_REJECTED));
        assertAnswer(Answer.UNKNOWN, ClusterFixture.of(3).rolledBack(3));
        // m1 could not serve without one of them.
        assertAnswer(Answer.UNKNOWN, ClusterFixture.of(3).readFails(2).readFails(3));
        assertAnswer(
                Answer.UNKNOWN,
                ClusterFixture.of(3).unreachable(2, Liveness.ALIVE).unreachable(3, Liveness.ALIVE));
    }

    @Test
    void answer_lostLink_isProvenOnlyByBothEnds() {
        assertAnswer(Answer.NO, ClusterFixture.of(3).disconnected(2, 3, 2));
        assertAnswer(Answer.UNKNOWN, ClusterFixture.of(3).disconnected(2, 3, 1));
    }

    @Test
    void answer_lostLinkReadFromEtcd_isIgnored() {
        Finding forged = Finding.of(Symptom.DISCONNECTED, id(2), List.of(id(3)), new Detail.ReportingEnds(2))
                .from(new Finding.Source(Optional.of(Duration.ZERO), false, Optional.empty()));

        assertAnswer(Answer.YES, ClusterFixture.of(3).finding(forged));
    }

    @Test
    void answer_fiveVoters_needsOneThatReachesTwoOthers() {
        ClusterFixture chain =
                ClusterFixture.of(5).disconnected(2, 4, 2).disconnected(2, 5, 2).disconnected(3, 5, 2);

        assertAnswer(Answer.YES, chain);
        assertAnswer(Answer.NO, chain.disconnected(3, 4, 2));
    }

    @Test
    void bestLeader_lostLink_prefersConnectedToMoreRecent() {
        ClusterFixture fixture =
                ClusterFixture.of(5).disconnected(2, 3, 1).disconnected(3, 5, 2).applied(4, 1);

        assertEquals(id(4), others(fixture).bestLeader().orElseThrow().member().id());
    }

    @ParameterizedTest
    @CsvSource({"1,1,0", "2,2,0", "3,3,1", "3,2,0", "3,1,0", "4,4,1", "4,3,0", "5,5,2", "5,4,1"})
    void failureTolerance_noLostLink_countsHealthyVotersBeyondQuorum(int voters, int healthy, int expected) {
        ClusterFixture fixture = ClusterFixture.of(voters);
        IntStream.rangeClosed(healthy + 1, voters).forEach(fixture::unreachable);

        assertEquals(
                new FailureTolerance(expected, voters, healthy),
                fixture.findings().failureTolerance());
    }

    @Test
    void failureTolerance_lostLinks_assumesWorstFailures() {
        assertEquals(
                new FailureTolerance(0, 3, 3),
                ClusterFixture.of(3).disconnected(2, 3, 1).findings().failureTolerance());
        ClusterFixture five = ClusterFixture.of(5).disconnected(2, 3, 2);
        assertEquals(2, five.findings().failureTolerance().members());
        assertEquals(1, five.disconnected(2, 4, 2).findings().failureTolerance().members());
    }
}
