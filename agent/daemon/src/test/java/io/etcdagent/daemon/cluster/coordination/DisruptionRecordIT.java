package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@ExtendWith(SharedClusterExtension.class)
final class DisruptionRecordIT {

    private static final Duration LEASE_TTL = Duration.ofSeconds(60);

    private final CoordinationFixture fixture;
    private final DisruptionRecord record;

    /** The claim that holds the lock. */
    private RestartLock.Claim claim;

    DisruptionRecordIT(LocalCluster sharedCluster) throws Exception {
        fixture = new CoordinationFixture(sharedCluster, "/disruption-record");
        record = fixture.record();
        fixture.etcd()
                .commit(Transaction.begin().delete(fixture.keys().disruption()), CoordinationFixture.CALL_TIMEOUT);
        claim = claim();
    }

    @AfterEach
    void disconnect() {
        claim.close();
        fixture.close();
    }

    @Test
    void create_lockHeld_writesRecordThatOutlivesLock() throws Exception {
        DisruptionRecord.StoredDisruption written = record.create(claim.lockKey(), disruption("op-1"));
        claim.close();

        assertEquals(written, record.read().orElseThrow());
        assertEquals("op-1", written.disruption().operation());
    }

    @Test
    void create_lockLost_throws() throws Exception {
        claim.close();
        CoordinationException e =
                assertThrows(CoordinationException.class, () -> record.create(claim.lockKey(), disruption("op-1")));
        assertTrue(e.getMessage().contains("the restart lock was lost"), e.getMessage());
        assertEquals(Optional.empty(), record.read());
    }

    @Test
    void create_lockKeyRecreated_throws() throws Exception {
        RestartLock.LockKey staleKey = new RestartLock.LockKey(
                claim.lockKey().key(),
                claim.lockKey().createRevision() - 1,
                claim.lockKey().lease());
        assertThrows(CoordinationException.class, () -> record.create(staleKey, disruption("op-1")));
        assertEquals(Optional.empty(), record.read());
    }

    @Test
    void create_recordExists_throwsEvenWithLock() throws Exception {
        record.create(claim.lockKey(), disruption("op-1"));
        claim.close();
        claim = claim();
        CoordinationException e =
                assertThrows(CoordinationException.class, () -> record.create(claim.lockKey(), disruption("op-2")));
        assertTrue(e.getMessage().contains("op-1"), e.getMessage());
        assertEquals("op-1", record.read().orElseThrow().disruption().operation());
    }

    /** The retry's condition fails because the first attempt succeeded. */
    @Test
    void create_retried_isIdempotent() throws Exception {
        DisruptionRecord.StoredDisruption first = record.create(claim.lockKey(), disruption("op-1"));
        assertEquals(first, record.create(claim.lockKey(), disruption("op-1")));
    }

    @Test
    void advance_keepsToken() throws Exception {
        DisruptionRecord.StoredDisruption created = record.create(claim.lockKey(), disruption("op-1"));
        DisruptionRecord.StoredDisruption stopped = record.advance(created, Phase.STOP);
        assertEquals(created.token(), stopped.token());
        assertNotEquals(created.modRevision(), stopped.modRevision());
        assertEquals(Phase.STOP, record.read().orElseThrow().disruption().phase());
    }

    @Test
    void reread_afterLostResponse_allowsNextAdvance() throws Exception {
        DisruptionRecord.StoredDisruption created = record.create(claim.lockKey(), disruption("op-1"));
        record.advance(created, Phase.STOP);
        assertThrows(CoordinationException.class, () -> record.advance(created, Phase.START));
        DisruptionRecord.StoredDisruption reread = record.reread(created);
        assertEquals(Phase.STOP, reread.disruption().phase());
        assertEquals(
                Phase.START, record.advance(reread, Phase.START).disruption().phase());
        record.clear(created.token());
        assertThrows(CoordinationException.class, () -> record.reread(created));
    }

    @Test
    void advanceAndClear_staleToken_changeNothing() throws Exception {
        DisruptionRecord.StoredDisruption staleRecord = record.create(claim.lockKey(), disruption("op-1"));
        record.clear(staleRecord.token());
        DisruptionRecord.StoredDisruption current = record.create(claim.lockKey(), disruption("op-2"));
        assertThrows(CoordinationException.class, () -> record.advance(staleRecord, Phase.STOP));
        record.clear(staleRecord.token());
        assertEquals(current, record.read().orElseThrow());
    }

    @Test
    void takeOver_replacesOwnerAtomically() throws Exception {
        DisruptionRecord.StoredDisruption restart = record.create(claim.lockKey(), disruption("op-1"));

        DisruptionRecord.StoredDisruption takenOver = record.takeOver(restart, disruption("op-2"));

        assertEquals("op-2", takenOver.disruption().operation());
        assertEquals(restart.token(), takenOver.token(), "the record was not recreated");
        assertEquals(takenOver, record.read().orElseThrow());
        assertThrows(CoordinationException.class, () -> record.advance(restart, Phase.STOP));
        assertEquals(
                Phase.STOP, record.advance(takenOver, Phase.STOP).disruption().phase());
    }

    @Test
    void takeOver_concurrentModification_throws() throws Exception {
        DisruptionRecord.StoredDisruption original = record.create(claim.lockKey(), disruption("op-1"));
        DisruptionRecord.StoredDisruption current = record.advance(original, Phase.STOP);

        CoordinationException e =
                assertThrows(CoordinationException.class, () -> record.takeOver(original, disruption("op-2")));

        assertTrue(e.getMessage().contains("op-1 was modified concurrently"), e.getMessage());
        assertEquals(current, record.read().orElseThrow());
    }

    @Test
    void takeOver_recordRemovedOrRecreated_throws() throws Exception {
        DisruptionRecord.StoredDisruption staleRecord = record.create(claim.lockKey(), disruption("op-1"));
        record.clear(staleRecord.token());
        assertThrows(CoordinationException.class, () -> record.takeOver(staleRecord, disruption("op-2")));
        assertEquals(Optional.empty(), record.read());

        DisruptionRecord.StoredDisruption recreated = record.create(claim.lockKey(), disruption("op-3"));
        assertThrows(CoordinationException.class, () -> record.takeOver(staleRecord, disruption("op-2")));
        assertEquals(recreated, record.read().orElseThrow());
    }

    @Test
    void read_unsupportedVersion_throwsAndKeepsRecord() throws Exception {
        String newerJson = "{\"version\":2,\"operation\":\"op-9\"}";
        fixture.etcd()
                .commit(
                        Transaction.begin().put(fixture.keys().disruption(), newerJson),
                        CoordinationFixture.CALL_TIMEOUT);
        CoordinationException e = assertThrows(CoordinationException.class, record::read);
        assertTrue(e.getMessage().contains("version 2"), e.getMessage());
        assertThrows(CoordinationException.class, () -> record.create(claim.lockKey(), disruption("op-1")));
        assertEquals(
                newerJson,
                fixture.etcd()
                        .get(fixture.keys().disruption(), CoordinationFixture.CALL_TIMEOUT)
                        .orElseThrow()
                        .value());
    }

    @ParameterizedTest
    @CsvSource({"STOP, false", "GUARD, false", "RESTART, false", "LEAVE, false", "RECOVER, true", "JOIN, true"})
    void read_unlistedMember_keepsOnlyReplacement(OperationKind kind, boolean kept) throws Exception {
        record.create(claim.lockKey(), ofUnlistedMember("op-1", kind));

        assertEquals(kept, record.read().isPresent());
        assertEquals(
                kept,
                fixture.etcd()
                        .get(fixture.keys().disruption(), CoordinationFixture.CALL_TIMEOUT)
                        .isPresent());
    }

    @Test
    void read_restoredFromAnotherCluster_isVoid() throws Exception {
        record.create(claim.lockKey(), Samples.disruption("op-1", OperationKind.RECOVER, Phase.ADD, "now"));

        assertEquals(Optional.empty(), record.read());
    }

    @Test
    void read_takenOverAfterKeyWasRead_returnsReplacement() throws Exception {
        DisruptionRecord.StoredDisruption stop =
                record.create(claim.lockKey(), ofUnlistedMember("op-1", OperationKind.STOP));
        Disruption recovery = ofUnlistedMember("op-2", OperationKind.RECOVER);
        EtcdFailover racing = new EtcdFailover(fixture.etcd()) {
            @Override
            public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
                Optional<KeyValue> value = super.get(key, timeout);
                assertDoesNotThrow(() -> record.takeOver(stop, recovery));
                return value;
            }
        };

        assertEquals(
                recovery,
                new DisruptionRecord(racing, fixture.keys(), CoordinationFixture.CALL_TIMEOUT)
                        .read()
                        .orElseThrow()
                        .disruption());
    }

    private Disruption ofUnlistedMember(String operation, OperationKind kind) throws EtcdException {
        return new Disruption(
                operation,
                kind,
                disruption(operation).clusterId(),
                "dead",
                "m9",
                "host9",
                Phase.STOP,
                "",
                "uid 0",
                "now",
                null);
    }

    private RestartLock.Claim claim() throws CoordinationException {
        RestartLock lock = fixture.lock(LEASE_TTL);
        RestartLock.Claim newClaim = lock.join(CoordinationFixture.claimant("test"));
        Await.until(
                "the lock is held",
                LEASE_TTL,
                lock::queue,
                queue -> queue.predecessor(newClaim.lockKey()).isEmpty());
        return newClaim;
    }

    private Disruption disruption(String operation) throws EtcdException {
        return fixture.disruption(operation, OperationKind.RESTART, Phase.RECORD);
    }
}
