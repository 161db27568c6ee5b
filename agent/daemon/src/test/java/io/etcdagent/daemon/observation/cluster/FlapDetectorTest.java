package io.etcdagent.daemon.observation.cluster;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.observation.cluster.Connectivity.Flapping;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Tests flap detection with m1 as the local member. A sample has one character per member: '+' (connected), '?' (no
 * leader) or '-' (no response).
 */
class FlapDetectorTest {

    private final FlapDetector detector = new FlapDetector();
    private final Map<MemberId, String> startTimes = new HashMap<>(Map.of(id(1), "0", id(2), "0", id(3), "0"));
    private long nanos;
    private long term = 2;

    private void addSamples(String samples) {
        for (String sample : samples.split(" ", -1)) {
            Map<MemberId, MemberStatus> statuses = new HashMap<>();
            for (int number = 1; number <= 3; number++) {
                char state = sample.charAt(number - 1);
                if (state != '-') {
                    MemberId leader = state == '+' ? id(2) : MemberId.NONE;
                    statuses.put(
                            id(number),
                            new MemberStatus(
                                    ClusterFixture.CLUSTER_ID,
                                    id(number),
                                    "3.5.16",
                                    leader,
                                    false,
                                    term,
                                    9,
                                    9,
                                    0,
                                    0,
                                    List.of(),
                                    false));
                }
            }
            nanos += Duration.ofSeconds(1).toNanos();
            detector.update(Set.of(id(1), id(2), id(3)), id(1), statuses, () -> startTimes, nanos);
        }
    }

    private Map<MemberId, Flapping> repeat(int times, String samples) {
        for (int i = 0; i < times; i++) {
            addSamples(samples);
        }
        return detector.flapping(nanos);
    }

    @Test
    void flapping_followerOutages_isReportedFromThirdOutage() {
        assertEquals(Map.of(), repeat(2, "++- ++- +++"));
        assertEquals(Map.of(id(3), new Flapping(3, false)), repeat(1, "++- ++- +++"));
    }

    @Test
    void flapping_termRisesWithEachOutage_causesElections() {
        for (int i = 0; i < 3; i++) {
            term += 5;
            addSamples("++- ++- ??? ?++ +++");
        }
        assertEquals(Map.of(id(3), new Flapping(3, true)), detector.flapping(nanos));
    }

    @Test
    void flapping_onlyPeerLinkFails_reportsMemberWithoutLeader() {
        assertEquals(Set.of(id(3)), repeat(3, "++? ++? +++").keySet());
    }

    @Test
    void flapping_localLinkFails_reportsOnlyLocalMember() {
        assertEquals(Set.of(id(1)), repeat(3, "+-- +-- ?-- ?-- ++- ++- +++").keySet());
    }

    @Test
    void flapping_onlyRemainingPeerFails_doesNotReportLocalMember() {
        assertEquals(Map.of(), repeat(4, "++- ++- ?-- ?-- ++-"));
    }

    @Test
    void flapping_elections_reportsNoMember() {
        assertEquals(Map.of(), repeat(5, "??? ??? ++? +++"));
    }

    @Test
    void flapping_repeatedRestarts_reportsNoMember() {
        for (int i = 1; i <= 5; i++) {
            startTimes.put(id(3), Integer.toString(i));
            assertEquals(Map.of(), repeat(1, "++- ++- +++"));
        }
    }

    @Test
    void flapping_startTimeUnavailable_reportsNoMember() {
        startTimes.remove(id(3));
        assertEquals(Map.of(), repeat(5, "++- ++- +++"));
    }

    @Test
    void flapping_afterStablePeriod_isCleared() {
        assertEquals(Set.of(id(3)), repeat(3, "++- ++- +++").keySet());
        assertEquals(Map.of(), detector.flapping(nanos + FlapDetector.STABLE_PERIOD.toNanos() + 1));
    }

    @Test
    void flapping_rareOutages_reportsNoMember() {
        for (int i = 0; i < 5; i++) {
            nanos += FlapDetector.WINDOW.dividedBy(2).toNanos();
            assertEquals(Map.of(), repeat(1, "++- ++- +++"));
        }
    }
}
