package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A log line or an alarm counts only for as long as the present agrees with it. */
final class RecheckTest {

    private static final String PORT_IN_USE = "listen tcp 10.0.0.1:2380: bind: address already in use";

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "PORTS | listen tcp 10.0.0.1:2380: bind: address already in use",
                "ADDRESSES | listen tcp 10.0.0.1:2380: bind: cannot assign requested address",
                "SPACE | write /var/lib/etcd/member/wal/0.tmp: no space left on device",
                "LOCKS | fileutil: file already locked",
                "TLS_FILES | open /etc/etcd/peer.pem: no such file or directory"
            })
    void diagnose_causeHasGone_advisesPlainStart(Recheck recheck, String error) {
        EvidenceFixture fixture = failedWith(error).recheck(recheck, false);

        Reason cause = cause(fixture);

        assertTrue(cause.is(DiagnosisId.CAUSE_GONE), cause::toString);
        assertTrue(cause.message().endsWith("No longer."), cause::toString);
        assertEquals(
                List.of("etcd-agentctl start"),
                fixture.steps().stream().map(NextStep::command).toList());
    }

    @Test
    void diagnose_causeStillHolds_saysSo() {
        Reason cause = cause(failedWith(PORT_IN_USE).recheck(Recheck.PORTS, true));

        assertTrue(cause.is(DiagnosisId.PORT_IN_USE), cause::toString);
        assertTrue(cause.details().contains("It still is."), cause::toString);
    }

    /** As during an offline defragmentation, after a stop by hand, a stop by the agent, or a crash. */
    @Test
    void diagnose_lockWhileEtcdIsDown_neitherAdvisesNorAllowsStart() {
        for (EvidenceFixture fixture : List.of(stopped(), stopped().stoppedForMaintenance(), failedWith("unknown"))) {
            assertTrue(fixture.recheck(Recheck.LOCKS, false).assess().start().safe());
            fixture.recheck(Recheck.LOCKS, true);

            String steps = NextStep.join(fixture.steps());

            assertTrue(steps.contains("lslocks") && !steps.contains("ctl start"), steps);
            assertFalse(fixture.assess().start().safe());
        }
        assertTrue(cause(stopped().recheck(Recheck.LOCKS, true)).is(DiagnosisId.DATABASE_LOCKED));
    }

    @Test
    void diagnose_lockInRestartLoop_mayBeEtcdsOwn() {
        assertFalse(EvidenceFixture.crashLooping(3, 1)
                .recheck(Recheck.LOCKS, true)
                .assess()
                .dataLocked());
    }

    private static EvidenceFixture stopped() {
        return EvidenceFixture.down(3, EvidenceFixture.STOPPED);
    }

    @Test
    void diagnose_causeCannotBeChecked_saysSo() {
        Reason cause = cause(failedWith("write /var/lib/etcd/member/wal/0.wal: input/output error"));

        assertTrue(cause.details().contains(Present.UNCHECKED.message()), cause::toString);
    }

    /** The agent may not see what etcd sees: another sandbox, another user's quota, or a port that is taken by turns. */
    @Test
    void diagnose_checkDoesNotCoverTheFault_keepsTheCause() {
        for (EvidenceFixture fixture : List.of(
                failedWith("open /etc/etcd/peer.pem: permission denied").recheck(Recheck.TLS_FILES, false),
                failedWith("write /var/lib/etcd/member/wal/0.tmp: disk quota exceeded")
                        .recheck(Recheck.SPACE, false),
                EvidenceFixture.crashLooping(3, 1).withLog(fatal(PORT_IN_USE)).recheck(Recheck.PORTS, false))) {
            assertFalse(cause(fixture).is(DiagnosisId.CAUSE_GONE), cause(fixture)::toString);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"permission denied", "read-only file system"})
    void diagnose_errorOfOperatingSystemOnWal_outranksMissingSegment(String error) {
        Reason cause =
                cause(EvidenceFixture.down(3, EvidenceFixture.unit(ActiveState.FAILED, "failed", "exit-code", 1, 0))
                        .withLog("{\"level\":\"fatal\",\"msg\":\"failed to open WAL\",\"error\":\"" + error + "\"}"));

        assertTrue(cause.is(DiagnosisId.DATA_UNREADABLE), cause::toString);
    }

    @Test
    void steps_corruptAlarmOfRemovedMember_clearItWithoutStoppingAnyMember() {
        String steps = NextStep.join(EvidenceFixture.of(3)
                .cluster(cluster -> cluster.alarm(9, "CORRUPT"))
                .steps());

        assertTrue(steps.contains("alarm disarm"), steps);
        assertFalse(steps.contains("systemctl stop"), steps);
    }

    private static EvidenceFixture failedWith(String error) {
        return EvidenceFixture.down(3, EvidenceFixture.unit(ActiveState.FAILED, "failed", "exit-code", 1, 0))
                .withLog(fatal(error));
    }

    private static String fatal(String error) {
        return "{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"" + error + "\"}";
    }

    private static Reason cause(EvidenceFixture fixture) {
        return EvidenceFixture.diagnose(fixture.evidence()).reasons().get(0);
    }
}
