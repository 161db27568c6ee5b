package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/**
 * What breaks on simulated hosts, and how that looks to an agent. A real etcd could not be made to do this at the right
 * moment.
 */
class SimulatedHostTest {

    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final List<String> HOSTS = List.of("host1", "host2", "host3");

    /** Three hosts, and a process on the first. */
    private static final class World {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final EtcdConnections connections;

        private World(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.etcd = new SimulatedEtcd(scheduler, HOSTS);
            this.connections = etcd.connections("host1", scheduler.process("agent"));
        }

        private EtcdConnection at(String host) {
            return connections.get(etcd.endpoint(host));
        }

        private void let(Duration pass) {
            scheduler.sleep(pass, "lets time pass");
        }

        private String leader() {
            return etcd.leader().orElseThrow();
        }
    }

    private interface Story {
        void tell(World world) throws Exception;
    }

    private static void simulate(Story story) {
        for (long seed = 0; seed < 20; seed++) {
            Scheduler.run(seed, scheduler -> story.tell(new World(scheduler)));
        }
    }

    private static Kind kindOf(Executable call) {
        return assertThrows(EtcdException.class, call).kind();
    }

    @Test
    void anotherLeadsSomeTimeAfterTheLeaderWasKilled() {
        simulate(world -> {
            String first = world.leader();
            String other = HOSTS.stream()
                    .filter(host -> !host.equals(first))
                    .findFirst()
                    .orElseThrow();
            MemberStatus before = world.at(other).status(CALL);
            world.etcd.kill(first);
            assertEquals(Kind.TIMEOUT, kindOf(() -> world.at(other).linearizableRead(Duration.ofMillis(500))));
            world.at(other).linearizableRead(CALL);
            MemberStatus after = world.at(other).status(CALL);
            assertNotEquals(before.leader(), after.leader());
            assertTrue(after.raftTerm() > before.raftTerm());
            assertEquals(Kind.UNREACHABLE, kindOf(() -> world.at(first).status(CALL)));
        });
    }

    @Test
    void withoutAQuorumAMemberStillTellsItsStatus() {
        simulate(world -> {
            world.etcd.stop("host2");
            world.etcd.stop("host3");
            world.let(MINUTE);
            assertEquals(Kind.TIMEOUT, kindOf(() -> world.at("host1").revision(CALL)));
            MemberStatus alone = world.at("host1").status(CALL);
            assertEquals(MemberId.NONE, alone.leader());
            assertEquals(3, world.at("host1").members(CALL).members().size());

            world.etcd.stop("host1");
            world.etcd.start("host1");
            world.let(MINUTE);
            assertEquals(Kind.TIMEOUT, kindOf(() -> world.at("host1").status(CALL)));
            world.etcd.start("host2");
            world.let(MINUTE);
            world.at("host1").linearizableRead(CALL);
        });
    }

    @Test
    void whoIsCutOffIsNotHeardAndKnowsNoLeader() {
        simulate(world -> {
            world.etcd.isolate("host3");
            world.let(MINUTE);
            assertEquals(Kind.TIMEOUT, kindOf(() -> world.at("host3").status(CALL)));
            world.at("host1").linearizableRead(CALL);
            EtcdConnection there = world.etcd
                    .connections("host3", world.scheduler.process("other"))
                    .get(world.etcd.endpoint("host3"));
            assertTrue(there.status(CALL).leader().isNone());
            assertEquals(Kind.TIMEOUT, kindOf(() -> there.linearizableRead(CALL)));
            world.etcd.mendLinks();
            world.let(MINUTE);
            there.linearizableRead(CALL);
        });
    }

    @Test
    void aLeaseEndsWhenNobodyProlongsItAndLaterWhenTheLeaderChanges() {
        simulate(world -> {
            LeaseId kept = world.at("host2").grantLease(Duration.ofSeconds(30), CALL);
            LeaseId left = world.at("host2").grantLease(Duration.ofSeconds(30), CALL);
            world.at("host1").commit(Transaction.begin().put("/left", "", left).put("/kept", "", kept), CALL);
            world.let(Duration.ofSeconds(25));
            assertEquals(Duration.ofSeconds(30), world.at("host3").keepAlive(kept, CALL));
            world.let(Duration.ofSeconds(10));
            assertEquals(Kind.NOT_FOUND, kindOf(() -> world.at("host3").keepAlive(left, CALL)));
            assertEquals(1, world.at("host1").list("/", CALL).size());
            world.etcd.changeLeader();
            world.let(Duration.ofSeconds(25));
            assertTrue(world.at("host1").get("/kept", CALL).isPresent());
            world.let(Duration.ofSeconds(10));
            assertEquals(List.of(), world.etcd.stored("/"));
        });
    }

    @Test
    void anAnswerCanGetLostBeforeTheDeedOrAfterIt() {
        int[] done = {0};
        simulate(world -> {
            world.etcd.loseCalls(1);
            assertEquals(
                    Kind.TIMEOUT,
                    kindOf(() -> world.at("host1").commit(Transaction.begin().put("/a", ""), CALL)));
            done[0] += world.etcd.stored("/a").size();
        });
        assertTrue(done[0] > 0 && done[0] < 20, "done " + done[0]);
    }

    @Test
    void whoCrashesTakesNothingBackThatWasSentAndSendsNothingMore() {
        simulate(world -> {
            SimulatedTime sender = world.scheduler.process("sender");
            EtcdConnection etcd = world.etcd.connections("host2", sender).get(world.etcd.endpoint("host2"));
            sender.start("writes", () -> {
                try {
                    write("/a", etcd);
                } finally {
                    write("/b", etcd);
                }
            });
            // Less time than any request takes to arrive.
            world.let(Duration.ofNanos(100_000));
            sender.crash();
            assertEquals(List.of(), world.etcd.stored("/"));
            world.let(Duration.ofSeconds(1));
            assertEquals(
                    List.of("/a"),
                    world.etcd.stored("/").stream().map(KeyValue::key).toList());
        });
    }

    private static void write(String key, EtcdConnection etcd) {
        try {
            etcd.commit(Transaction.begin().put(key, ""), CALL);
        } catch (EtcdException e) {
            throw new IllegalStateException(e);
        }
    }
}
