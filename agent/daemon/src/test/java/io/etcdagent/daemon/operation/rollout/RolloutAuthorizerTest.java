package io.etcdagent.daemon.operation.rollout;

import static io.etcdagent.daemon.operation.rollout.RolloutFixture.NOW;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.operation.rollout.AuthorizationLedger.Claim;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests rollout authorization against an attacker who can write to etcd but does not have the cluster key. */
final class RolloutAuthorizerTest {

    private static final String HOOK = "patch";
    private static final ClusterKey KEY = new ClusterKey("the key");

    @TempDir
    private Path directory;

    private Instant now = Instant.parse(NOW);

    /** The agent that receives the operator's requests. */
    private RolloutAuthorizer initiator;

    /** The agent under attack. */
    private RolloutAuthorizer host;

    private Rollout rollout;

    @BeforeEach
    void startRollout() throws RequestRefusedException {
        initiator = startAgent("initiator", KEY);
        restartHost();
        rollout = start("r1");
    }

    private RolloutAuthorizer startAgent(String name, ClusterKey key) {
        AuthorizationLedger ledger = new AuthorizationLedger(directory.resolve(name), now);
        now = now.plusSeconds(1);
        return new RolloutAuthorizer(() -> key, ledger, new FakeTime(() -> 0, () -> now));
    }

    private void restartHost() {
        host = startAgent("host", KEY);
    }

    private Rollout start(String id) throws RequestRefusedException {
        Rollout started = initiator.authorizeStart(RolloutFixture.rollout(id, HOOK));
        initiator.observe(Optional.of(started));
        return started;
    }

    private boolean isAccepted(Rollout value) {
        host.observe(Optional.of(value));
        return host.findRejection(value, "m1").isEmpty();
    }

    private static Rollout withState(Rollout value, RolloutState state) {
        return value.end(state, Notice.of("Changed."), NOW);
    }

    private static Rollout replaceInJson(Rollout value, String text, String replacement) throws CoordinationException {
        Rollout modified =
                VersionedJson.readStrict(VersionedJson.write(value).replace(text, replacement), Rollout.class, "value");
        assertNotEquals(value, modified);
        return modified;
    }

    @Test
    void authorizedRollout_isAcceptedAfterProgressAndAgentRestart() {
        assertTrue(isAccepted(rollout));
        restartHost();

        assertTrue(
                isAccepted(RolloutFixture.withMemberState(rollout, RolloutFixture.M2, RolloutMemberState.SUCCEEDED, 1)
                        .withInvocationId("a")));
    }

    @Test
    void rolloutWithoutHook_needsNoKey() throws RequestRefusedException {
        AuthorizationLedger ledger = host.ledger();
        host = new RolloutAuthorizer(
                () -> ClusterKey.read(directory.resolve("missing")), ledger, new FakeTime(() -> 0));

        assertTrue(isAccepted(host.authorizeResume(host.authorizeStart(RolloutFixture.rollout("r2")))));
        assertFalse(isAccepted(rollout));
    }

    @Test
    void missingMacOrWrongKey_isRejected() throws RequestRefusedException {
        Rollout unsigned = RolloutFixture.rollout("r1", HOOK);

        assertFalse(isAccepted(unsigned));
        assertFalse(isAccepted(startAgent("other", new ClusterKey("other key")).authorizeStart(unsigned)));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            "clusterId":"cdf8"    | "clusterId":"cdf9"
            "id":"r1"             | "id":"r2"
            "serial":1            | "serial":2
            "kind":"restart"      | "kind":"defragment"
            "hook":"patch"        | "hook":"reboot"
            "requestedBy":"uid 0" | "requestedBy":"uid 1"
            "createdAt":"2026     | "createdAt":"2027
            "reason":"upgrade"    | "reason":"other"
            "settleMillis":2000   | "settleMillis":0
            "failureBudget":0     | "failureBudget":2
            "failureBudget":0     | "failureBudget":0,"overrides":["preflight"]
            "failureBudget":0     | "failureBudget":0,"upgrade":{"targetVersion":"3.6.1","previousVersion":"3.5.1"}
            "failureBudget":0     | "failureBudget":0,"window":"02:00-03:00"
            "clusterId":"cdf8"    | "clusterId":"cdf8","window":"02:00-03:00"
            "id":"22"             | "id":"66"
            "name":"m2"           | "name":"m4"
            "id":"22","name":"m2" | "id":"2","name":"2m2"
            "members":[           | "members":[{"id":"66","name":"m4","state":"pending","message":"","gates":[]},
            """)
    void modifiedParameter_isRejectedAndCannotBeResumed(String text, String replacement) throws Exception {
        Rollout modified = replaceInJson(rollout, text, replacement);

        assertFalse(isAccepted(modified));
        assertThrows(RequestRefusedException.class, () -> initiator.authorizeResume(modified));
    }

    @ParameterizedTest
    @CsvSource({"3.6.17, 3.6.1", "3.5.32, 3.5.0"})
    void modifiedVersionOfUpgrade_isRejected(String version, String replacement) throws Exception {
        Rollout upgrade = initiator.authorizeStart(RolloutFixture.upgrade("r2", "3.5.32", "3.6.17"));
        assertTrue(isAccepted(upgrade));
        assertTrue(host.isAuthentic(upgrade));

        Rollout modified = replaceInJson(upgrade, version, replacement);

        assertFalse(isAccepted(modified));
        assertFalse(host.isAuthentic(modified));
    }

    @Test
    void isAuthentic_onlyUntilRolloutHasEnded() {
        host.observe(Optional.of(withState(rollout, RolloutState.PAUSED)));
        assertTrue(host.isAuthentic(rollout));

        host.observe(Optional.of(withState(rollout, RolloutState.ABORTED)));
        assertFalse(host.isAuthentic(rollout));
    }

    @ParameterizedTest
    @EnumSource(names = {"SUCCEEDED", "FAILED", "ABORTED"})
    void endedRollout_cannotBeReplayedOrResumed(RolloutState state) throws RequestRefusedException {
        host.observe(Optional.of(withState(rollout, state)));
        restartHost();

        assertFalse(isAccepted(rollout));
        assertThrows(RequestRefusedException.class, () -> host.authorizeResume(rollout));
        assertFalse(isAccepted(initiator.authorizeResume(rollout)), "resumed on an agent that missed the end");
    }

    @Test
    void pausedRollout_continuesOnlyWithNewAuthorization() throws RequestRefusedException {
        host.observe(Optional.of(withState(rollout, RolloutState.PAUSED)));
        restartHost();
        assertFalse(isAccepted(rollout));

        Rollout resumed = initiator.authorizeResume(rollout);

        assertTrue(isAccepted(resumed));
        assertFalse(isAccepted(rollout), "rolled back to the value before the pause");
        assertFalse(isAccepted(resumed), "the operator may have paused the value that was rolled back");
    }

    @Test
    void deletedOrReplacedRollout_cannotBeRestored() throws RequestRefusedException {
        assertTrue(isAccepted(rollout));
        host.observe(Optional.empty());
        assertFalse(isAccepted(rollout));

        Rollout resumed = initiator.authorizeResume(rollout);
        assertTrue(isAccepted(resumed));
        host.observe(Optional.of(RolloutFixture.rollout("r1")));
        assertFalse(isAccepted(resumed));
    }

    @Test
    void previousRollout_isRejectedEvenIfHostMissedItAndClockWentBack() throws RequestRefusedException {
        now = now.minus(Duration.ofDays(1));
        assertTrue(isAccepted(start("r2")));

        assertFalse(isAccepted(rollout));
        assertThrows(RequestRefusedException.class, () -> host.authorizeResume(rollout));
    }

    @Test
    void forgedRollouts_doNotChangeLedger() throws Exception {
        host.observe(Optional.of(withState(rollout, RolloutState.SUCCEEDED)));
        String ledger = Files.readString(directory.resolve("host"));

        for (int i = 0; i < 200; i++) {
            Rollout forged = RolloutFixture.rollout("f" + i, HOOK)
                    .withAuthorization(new Rollout.Authorization(Long.MAX_VALUE, "00"));
            host.observe(Optional.of(withState(forged, RolloutState.SUCCEEDED)));
        }

        assertEquals(ledger, Files.readString(directory.resolve("host")));
        assertFalse(isAccepted(rollout));
        assertTrue(isAccepted(start("r2")));
    }

    @Test
    void lostLedger_rejectsPreviousAuthorizationsUntilResumed() throws Exception {
        assertTrue(isAccepted(rollout));
        Files.writeString(directory.resolve("host"), "corrupt");
        restartHost();

        assertFalse(isAccepted(rollout));
        assertTrue(isAccepted(host.authorizeResume(rollout)));
    }

    @Test
    void claimHook_isGrantedOncePerAuthorization() throws RequestRefusedException {
        assertTrue(isAccepted(rollout));
        assertEquals(Claim.GRANTED, host.ledger().claimHook(HOOK, "first"));
        restartHost();

        assertEquals(Claim.GRANTED, host.ledger().claimHook(HOOK, "first"), "etcd has not been stopped yet");
        assertEquals(Claim.ALREADY_USED, host.ledger().claimHook(HOOK, "second"));
        assertTrue(isAccepted(initiator.authorizeResume(rollout)));
        assertEquals(Claim.GRANTED, host.ledger().claimHook(HOOK, "second"));
    }

    @Test
    void claimHook_unwritableLedger_isDenied() throws IOException {
        assertTrue(isAccepted(rollout));
        Path obstruction = Files.createDirectory(directory.resolve("host.new"));

        assertEquals(Claim.NOT_RECORDED, host.ledger().claimHook(HOOK, "first"));
        assertEquals(Claim.NOT_RECORDED, host.ledger().claimHook(HOOK, "first"));
        Files.delete(obstruction);
        assertEquals(Claim.GRANTED, host.ledger().claimHook(HOOK, "first"));
    }
}
