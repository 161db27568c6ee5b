package io.etcdagent.testkit;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.testkit.Outage.Cause;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/** Stops and kills real members. Any outage that the test does not declare must be attributed to an agent. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("ci")
final class OutageObserverIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private LocalCluster cluster;

    @BeforeAll
    void startMembers() {
        cluster = LocalCluster.plain(3);
    }

    @AfterAll
    void stopMembers() {
        cluster.close();
    }

    @Test
    void outages_classifiesStopExpectedKillAndCrash() {
        EtcdProcess member = cluster.member(0);
        try (OutageObserver observer = OutageObserver.forMembers(cluster.members())) {
            assertEquals(List.of(), observer.outages());
            member.stop();
            assertEquals(
                    List.of(Optional.empty()),
                    observer.outages().stream().map(Outage::end).toList());
            restart(observer, member);
            observer.expectKill(member.name());
            member.kill();
            restart(observer, member);
            member.kill();
            restart(observer, member);

            assertEquals(
                    List.of(Cause.AGENT, Cause.TEST, Cause.UNEXPLAINED),
                    observer.outages().stream().map(Outage::cause).toList());
            assertEquals(List.of(member.name(), member.name()), observer.stoppedMembers());
            assertEquals(List.of(), observer.overlappingPlannedOutages());
        }
    }

    @Test
    void outages_twoMembersDown_detectsOverlap() {
        EtcdProcess first = cluster.member(0);
        EtcdProcess second = cluster.member(1);
        try (OutageObserver observer = OutageObserver.forMembers(cluster.members())) {
            observer.expectKill(first.name());
            first.kill();
            second.stop();
            restart(observer, first, second);
            assertEquals(1, observer.stopsDuringOtherOutages().size());
            assertEquals(List.of(), observer.overlappingPlannedOutages());

            first.stop();
            second.stop();
            restart(observer, first, second);
            assertEquals(
                    1,
                    observer.overlappingPlannedOutages().size(),
                    observer.outages().toString());
        }
    }

    /**
     * Restarts members and waits until their outages have ended. A member becomes healthy slightly before it logs that
     * it serves clients.
     */
    private void restart(OutageObserver observer, EtcdProcess... members) {
        List.of(members).forEach(EtcdProcess::start);
        cluster.awaitHealthy(TIMEOUT);
        Await.until(
                "all outages have ended",
                TIMEOUT,
                observer::outages,
                outages -> outages.stream().allMatch(outage -> outage.end().isPresent()));
    }
}
