package io.etcdagent.daemon.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests the disruption record in a real etcd: when it can be written, and who can change it. */
@ExtendWith(SharedClusters.class)
final class DisruptionRecordIT {

    private static final Duration TIME_TO_LIVE = Duration.ofSeconds(60);

    private final Cluster cluster;
    private final DisruptionRecord record;

    /** Holds the lock. */
    private RestartLock.Claim claim;

    DisruptionRecordIT(LocalCluster shared) throws Exception {
        cluster = new Cluster(shared, "/disruption-record");
        record = cluster.record();
        cluster.etcd().commit(Transaction.begin().delete(cluster.keys().disruption()), Cluster.CALL);
        claim = claim();
    }

    @AfterEach
    void disconnect() {
        claim.close();
        cluster.close();
    }

    @Test
    void theHolderOfTheLockWritesItAndItOutlivesTheLock() throws Exception {
        DisruptionRecord.Standing written = record.mark(claim.place(), disruption("op-1"));
        claim.close();

        assertEquals(written, record.read().orElseThrow());
        assertEquals("op-1", written.disruption().operation());
    }

    @Test
    void whoLostTheLockCannotWriteIt() throws Exception {
        claim.close();
        CoordinationException refused =
                assertThrows(CoordinationException.class, () -> record.mark(claim.place(), disruption("op-1")));
        assertTrue(refused.getMessage().contains("nothing was stopped"), refused.getMessage());
        assertEquals(Optional.empty(), record.read());
    }

    @Test
    void aLockKeyThatWasMadeAnewIsNotTheOneThatWasHeld() throws Exception {
        RestartLock.Place another = new RestartLock.Place(
                claim.place().key(),
                claim.place().createRevision() - 1,
                claim.place().lease());
        assertThrows(CoordinationException.class, () -> record.mark(another, disruption("op-1")));
        assertEquals(Optional.empty(), record.read());
    }

    @Test
    void aSecondRecordIsRefusedWhileTheFirstStandsEvenUnderTheLock() throws Exception {
        record.mark(claim.place(), disruption("op-1"));
        claim.close();
        claim = claim();
        CoordinationException refused =
                assertThrows(CoordinationException.class, () -> record.mark(claim.place(), disruption("op-2")));
        assertTrue(refused.getMessage().contains("op-1"), refused.getMessage());
        assertEquals("op-1", record.read().orElseThrow().disruption().operation());
    }

    /** etcd refuses the second of two attempts because of what the first one wrote. */
    @Test
    void aRecordThatIsSentTwiceIsWritten() throws Exception {
        DisruptionRecord.Standing first = record.mark(claim.place(), disruption("op-1"));
        assertEquals(first, record.mark(claim.place(), disruption("op-1")));
    }

    @Test
    void eachPhaseIsWrittenUnderTheTokenOfTheFirstWrite() throws Exception {
        DisruptionRecord.Standing marked = record.mark(claim.place(), disruption("op-1"));
        DisruptionRecord.Standing stopped = record.advance(marked, Phase.STOP);
        assertEquals(marked.token(), stopped.token());
        assertNotEquals(marked.modRevision(), stopped.modRevision());
        assertEquals(Phase.STOP, record.read().orElseThrow().disruption().phase());
    }

    @Test
    void aWriterThatGotNoAnswerLooksWhetherItWroteAndGoesOn() throws Exception {
        DisruptionRecord.Standing marked = record.mark(claim.place(), disruption("op-1"));
        record.advance(marked, Phase.STOP);
        assertThrows(CoordinationException.class, () -> record.advance(marked, Phase.START));
        DisruptionRecord.Standing again = record.reread(marked);
        assertEquals(Phase.STOP, again.disruption().phase());
        assertEquals(
                Phase.START, record.advance(again, Phase.START).disruption().phase());
        record.clear(marked.token());
        assertThrows(CoordinationException.class, () -> record.reread(marked));
    }

    @Test
    void aWriterThatSleptThroughARemovalChangesNothing() throws Exception {
        DisruptionRecord.Standing old = record.mark(claim.place(), disruption("op-1"));
        record.clear(old.token());
        DisruptionRecord.Standing now = record.mark(claim.place(), disruption("op-2"));
        assertThrows(CoordinationException.class, () -> record.advance(old, Phase.STOP));
        record.clear(old.token());
        assertEquals(now, record.read().orElseThrow());
    }

    @Test
    void anotherOperationTakesItOverWithoutAMomentInWhichThereIsNone() throws Exception {
        DisruptionRecord.Standing restart = record.mark(claim.place(), disruption("op-1"));

        DisruptionRecord.Standing taken = record.takeOver(restart, disruption("op-2"));

        assertEquals("op-2", taken.disruption().operation());
        assertEquals(restart.token(), taken.token(), "it was never gone");
        assertEquals(taken, record.read().orElseThrow());
        assertThrows(CoordinationException.class, () -> record.advance(restart, Phase.STOP));
        assertEquals(Phase.STOP, record.advance(taken, Phase.STOP).disruption().phase());
    }

    @Test
    void aRecordThatWasChangedMeanwhileIsNotTakenOver() throws Exception {
        DisruptionRecord.Standing seen = record.mark(claim.place(), disruption("op-1"));
        DisruptionRecord.Standing now = record.advance(seen, Phase.STOP);

        CoordinationException refused =
                assertThrows(CoordinationException.class, () -> record.takeOver(seen, disruption("op-2")));

        assertTrue(refused.getMessage().contains("op-1 was changed by somebody else"), refused.getMessage());
        assertEquals(now, record.read().orElseThrow());
    }

    @Test
    void aRecordThatWasTakenAwayOrMadeAnewIsNotTakenOver() throws Exception {
        DisruptionRecord.Standing old = record.mark(claim.place(), disruption("op-1"));
        record.clear(old.token());
        assertThrows(CoordinationException.class, () -> record.takeOver(old, disruption("op-2")));
        assertEquals(Optional.empty(), record.read());

        DisruptionRecord.Standing anew = record.mark(claim.place(), disruption("op-3"));
        assertThrows(CoordinationException.class, () -> record.takeOver(old, disruption("op-2")));
        assertEquals(anew, record.read().orElseThrow());
    }

    @Test
    void aRecordOfAnotherVersionIsRefusedAndLeftAlone() throws Exception {
        String newer = "{\"version\":2,\"operation\":\"op-9\"}";
        cluster.etcd().commit(Transaction.begin().put(cluster.keys().disruption(), newer), Cluster.CALL);
        CoordinationException refused = assertThrows(CoordinationException.class, record::read);
        assertTrue(refused.getMessage().contains("version 2"), refused.getMessage());
        assertThrows(CoordinationException.class, () -> record.mark(claim.place(), disruption("op-1")));
        assertEquals(
                newer,
                cluster.etcd()
                        .get(cluster.keys().disruption(), Cluster.CALL)
                        .orElseThrow()
                        .value());
    }

    private RestartLock.Claim claim() throws CoordinationException {
        RestartLock lock = cluster.lock(TIME_TO_LIVE);
        RestartLock.Claim joined = lock.join(Cluster.claimant("test"));
        Await.until(
                "the lock is held",
                TIME_TO_LIVE,
                lock::queue,
                queue -> queue.predecessor(joined.place()).isEmpty());
        return joined;
    }

    private static Disruption disruption(String operation) {
        return Samples.disruption(operation, OperationKind.RESTART, Phase.RECORD, "now");
    }
}
