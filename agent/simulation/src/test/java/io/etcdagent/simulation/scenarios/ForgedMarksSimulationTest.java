package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Simulates an etcd client that forges high-water records and rollback acceptances. */
@Tag("ci")
class ForgedMarksSimulationTest {

    private static final Duration SETTLE_TIME = Duration.ofSeconds(30);
    private static final String PREFIX = SimulatedAgent.KEYS.highWaterMarks();
    private static final Mark LOW_MARK = new Mark(1, 1, "");
    private static final Mark HIGH_MARK = new Mark(1, 9_000_000_000L, "");

    private static final class Cluster {

        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final List<SimulatedHost> hosts;
        private final SimulatedHost victim;
        private final String clusterId;
        private final String victimId;
        private final EtcdConnection forger;

        private Cluster(Scheduler scheduler) {
            this.scheduler = scheduler;
            etcd = new SimulatedEtcd(scheduler);
            hosts = SimulatedHost.createCluster(scheduler, etcd, List.of("host1", "host2", "host3"));
            settle();
            victim = hosts.get(2);
            clusterId = victim.data().orElseThrow().clusterId().hex();
            victimId = victim.data().orElseThrow().memberId().hex();
            forger = etcd.connections("host1", scheduler.newProcess("forger")).get(etcd.endpoint("host1"));
        }

        private void settle() {
            scheduler.sleep(SETTLE_TIME, "settle");
        }

        private void commit(Transaction transaction) {
            assertDoesNotThrow(() -> forger.commit(transaction, SETTLE_TIME));
            settle();
        }

        private void forgeRecord(
                String memberId, Mark mark, List<Loss> rollbacks, @Nullable Loss lostWrites, long generation) {
            PersistedState record = new PersistedState(
                    clusterId,
                    memberId,
                    null,
                    mark,
                    LOW_MARK,
                    rollbacks,
                    lostWrites,
                    generation == 0 ? null : acceptance(generation));
            commit(Transaction.begin()
                    .put(PREFIX + memberId, VersionedJson.write(StoredFormat.HIGH_WATER_RECORD, record)));
        }

        private Loss loss(Mark expected) {
            return new Loss(victimId, victim.name(), expected, LOW_MARK, victim.name(), null);
        }

        private Acceptance acceptance(long generation) {
            return new Acceptance(generation, clusterId, clusterId, List.of(), "uid=0", "forged");
        }

        private long generationInYears(int years) {
            return victim.agent()
                    .orElseThrow()
                    .time()
                    .now()
                    .plus(Duration.ofDays(365L * years))
                    .toEpochMilli();
        }

        private void acceptRollback() {
            assertDoesNotThrow(() -> hosts.get(0)
                    .call(api -> api.rollbackAcceptor()
                            .accept("uid=0", "test", List.of(hosts.get(0).name()))));
            settle();
        }

        private HealthReport health() {
            return assertDoesNotThrow(() -> victim.call(api -> api.health().health()))
                    .orElseThrow();
        }

        private Reason cause() {
            return assertDoesNotThrow(() -> victim.call(api -> api.health().diagnosis()))
                    .orElseThrow()
                    .reasons()
                    .get(0);
        }
    }

    /** Returns the commands other than the diagnosis, which every degraded report suggests. */
    private static List<String> commands(List<NextStep> steps) {
        return steps.stream()
                .map(NextStep::command)
                .filter(Objects::nonNull)
                .filter(command -> !command.equals(NextStep.findCause().command()))
                .toList();
    }

    @ParameterizedTest
    @CsvSource({"1, 9000000000, false", "1, 9000000000, true", "9000, 1, true", "1, -1, false"})
    @Tag("sample")
    void diagnose_claimBeyondCluster_doesNotRecommendRecovery(long term, long index, boolean statesRollback) {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.victim.unit().stopManually();
            cluster.settle();
            Mark mark = new Mark(term, index, "");
            cluster.forgeRecord(
                    cluster.victimId,
                    statesRollback ? LOW_MARK : mark,
                    statesRollback ? List.of(cluster.loss(mark)) : List.of(),
                    null,
                    0);

            Reason cause = cluster.cause();

            assertEquals(RecoveryAdvice.OPERATOR_DECISION, cause.recovery());
            List<String> commands = commands(cluster.victim.diagnosis().next());
            assertTrue(commands.stream().noneMatch(command -> command.contains("recover")), commands::toString);
            String key = PREFIX + cluster.victimId;
            assertTrue(commands.stream().anyMatch(command -> command.endsWith(" del " + key)), commands::toString);
            cluster.commit(Transaction.begin().delete(key));
            assertEquals(DiagnosisId.STOPPED.wireName(), cluster.cause().id());
        });
    }

    /** The agent's own mark is restored with the host, so the record in etcd is the only evidence. */
    @Test
    void diagnose_wholeHostRestored_recommendsRecovery() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedHost.DiskImage image = cluster.victim.saveDiskImage();
            Transaction write = Transaction.begin().put("/app", "value");
            for (int i = 0; i < 100; i++) {
                assertDoesNotThrow(() -> cluster.forger.commit(write, SETTLE_TIME));
            }
            scheduler.sleep(Duration.ofMinutes(5), "the mark is published");
            cluster.victim.restoreDiskImage(image);
            assertTrue(scheduler.waitUntil(cluster.victim::isPoweredOn, Duration.ofMinutes(5), "the host boots"));
            scheduler.sleep(Duration.ofMinutes(3), "the agent examines the member");

            Reason cause = cluster.cause();

            assertEquals(DiagnosisId.ROLLED_BACK.wireName(), cause.id());
            assertEquals(RecoveryAdvice.RECOMMENDED, cause.recovery());
            assertTrue(cause.details().toString().contains(PREFIX + cluster.victimId), cause::toString);
        });
    }

    @Test
    void health_manyInvalidKeys_advisesDeletingOnlyThose() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            Transaction transaction = Transaction.begin();
            for (int i = 0; i < 20; i++) {
                transaction = transaction.put(PREFIX + "invalid" + i, "x");
            }
            cluster.commit(transaction);

            List<String> commands = commands(cluster.health().next());

            assertNotEquals(List.of(), commands);
            assertTrue(
                    commands.stream().allMatch(command -> command.contains(" del " + PREFIX + "invalid")),
                    commands::toString);
        });
    }

    /** The record belongs to no member, so no agent overwrites it. */
    @Test
    void acceptRollback_recordWithHighestValidGeneration_clearsItsClaim() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.forgeRecord("a1", LOW_MARK, List.of(), cluster.loss(HIGH_MARK), cluster.generationInYears(10));
            assertNotEquals(Verdict.HEALTHY, cluster.health().verdict());

            cluster.acceptRollback();

            assertEquals(Verdict.HEALTHY, cluster.health().verdict());
        });
    }

    @Test
    void health_recordWithMaximumGeneration_reportsOnlyInvalidKey() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);

            cluster.forgeRecord("a1", LOW_MARK, List.of(), cluster.loss(HIGH_MARK), Long.MAX_VALUE);

            List<String> commands = commands(cluster.health().next());
            assertEquals(1, commands.size(), commands::toString);
            assertTrue(commands.get(0).endsWith(" del " + PREFIX + "a1"), commands::toString);
        });
    }

    /** The accepting agent is down while the forged acceptance exists. */
    @Test
    void acceptRollback_othersAppliedForgedAcceptance_isAppliedByThem() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.hosts.get(0).crash(SETTLE_TIME.multipliedBy(2));
            String forged = VersionedJson.write(
                    StoredFormat.ROLLBACK_ACCEPTANCE, cluster.acceptance(cluster.generationInYears(10)));
            cluster.commit(Transaction.begin().put(PREFIX + "accepted", forged));
            cluster.commit(Transaction.begin().delete(PREFIX + "accepted"));
            cluster.settle();

            cluster.acceptRollback();

            assertEquals(
                    Optional.of(true),
                    assertDoesNotThrow(() -> cluster.forger.get(PREFIX + cluster.victimId, SETTLE_TIME))
                            .map(entry -> entry.value().contains("\"reason\":\"test\"")));
        });
    }
}
