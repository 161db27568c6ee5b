package io.etcdagent.daemon.operation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests when a member is recovered automatically. Time passes only when a test advances it. */
class AutoRecoveryTest {

    private static final Duration STANDS_FOR = Duration.ofMinutes(10);
    private static final Duration LOOK_EVERY = Duration.ofSeconds(15);
    private static final Duration DAY = Duration.ofDays(1);

    private final Desk desk = new Desk();

    @TempDir
    Path directory;

    private Instant now = Instant.parse("2026-11-27T03:00:00Z");
    private long nanos = Long.MAX_VALUE - Duration.ofHours(1).toNanos();
    private DiagnosisReport diagnosis = well();
    private AutoRecovery recovery;
    private boolean healthy;
    private int looks;

    @BeforeEach
    void agentStarts() {
        recovery = agent();
    }

    @ParameterizedTest
    @ValueSource(strings = {"rolled-back", "removed"})
    void whatIsAllowedAndHasStoodLongEnoughIsRecovered(String id) {
        diagnosis = diagnosed(id, RecoveryAdvice.MENDS);
        lookFor(STANDS_FOR.minusNanos(1));
        assertEquals(List.of(), desk.submitted);

        lookAfter(Duration.ofNanos(1));

        assertEquals(1, desk.submitted.size());
        assertEquals(
                OperationRequest.of(OperationKind.RECOVER)
                        .withReason("automatic: diagnosis " + id + " has persisted for 600 s"),
                desk.submitted.get(0));
    }

    @Test
    void aMemberThatAnOperatorKeepsDownIsLeftAlone() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        desk.pending = new PendingWork.StoppedOnPurpose("for maintenance");

        lookFor(STANDS_FOR.multipliedBy(3));

        assertEquals(List.of(), desk.submitted);
    }

    @Test
    void aMemberThatIsHealthyIsNotDiagnosed() {
        healthy = true;

        lookFor(STANDS_FOR.multipliedBy(3));

        assertEquals(0, looks);
    }

    @Test
    void whatIsNotAllowedOrMendedOrNotTheFirstFindingIsLeftToAHuman() {
        DiagnosisReport allowed = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        DiagnosisReport other = diagnosed("no-space", RecoveryAdvice.DOES_NOT_HELP);
        List<DiagnosisReport> less = new ArrayList<>(List.of(
                diagnosed("wal-damaged", RecoveryAdvice.MENDS),
                diagnosis(List.of(other.findings().get(0), allowed.findings().get(0)))));
        for (RecoveryAdvice advice : RecoveryAdvice.values()) {
            if (advice != RecoveryAdvice.MENDS) {
                less.add(diagnosed("rolled-back", advice));
            }
        }
        for (DiagnosisReport each : less) {
            diagnosis = each;
            lookFor(STANDS_FOR.multipliedBy(3));
            assertEquals(List.of(), desk.submitted, each::toString);
        }
    }

    @Test
    void oneLookAtWhichItIsWellBeginsTheTimeAnew() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        lookFor(STANDS_FOR.minusSeconds(1));
        diagnosis = well();
        lookAfter(LOOK_EVERY);
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);

        lookFor(STANDS_FOR.minusSeconds(1));
        assertEquals(List.of(), desk.submitted);

        lookAfter(LOOK_EVERY);
        assertEquals(1, desk.submitted.size());
    }

    @Test
    void anotherAllowedDiagnosisBeginsTheTimeAnew() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        lookFor(STANDS_FOR.minusSeconds(1));
        diagnosis = diagnosed("removed", RecoveryAdvice.MENDS);

        lookFor(STANDS_FOR.minusSeconds(1));
        assertEquals(List.of(), desk.submitted);

        lookAfter(LOOK_EVERY);
        assertEquals(
                "automatic: diagnosis removed has persisted for 600 s",
                desk.submitted.get(0).reason());
    }

    @Test
    void theWallClockDoesNotMakeItStandLonger() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        recovery.look();
        now = now.plus(Duration.ofDays(30));

        recovery.look();

        assertEquals(List.of(), desk.submitted);
    }

    @Test
    void whileAnOperationIsAtWorkNothingIsDoneAndNothingCounts() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        lookFor(STANDS_FOR.minusSeconds(1));
        desk.atWork = Optional.of(operation());
        lookFor(STANDS_FOR);
        assertEquals(List.of(), desk.submitted);

        desk.atWork = Optional.empty();
        lookFor(STANDS_FOR.minusSeconds(1));
        assertEquals(List.of(), desk.submitted);

        lookAfter(LOOK_EVERY);
        assertEquals(1, desk.submitted.size());
    }

    @Test
    void closedGatesKeepItBackUntilTheyOpen() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        desk.closed = List.of(new GateView("others-healthy", true, false, "m3 is dead", "start it", false));
        lookFor(STANDS_FOR.multipliedBy(2));
        assertEquals(List.of(), desk.submitted);
        assertFalse(Files.exists(lastTime()), "what was not done is not written down");

        desk.closed = List.of();
        lookAfter(LOOK_EVERY);
        assertEquals(1, desk.submitted.size());
    }

    @Test
    void whileNothingIsTakenItWaitsAndTheDayIsNotUsedUp() {
        desk.takesNothing = true;
        stoodLongEnough();
        assertEquals(List.of(), desk.submitted);

        desk.takesNothing = false;
        lookAfter(LOOK_EVERY);
        assertEquals(1, desk.submitted.size());
    }

    @Test
    void itIsDoneOnceADayAlsoWhenTheAgentIsRestarted() {
        stoodLongEnough();
        recovery = agent();
        now = now.plus(DAY).minusSeconds(1).minus(STANDS_FOR);
        stoodLongEnough();
        assertEquals(1, desk.submitted.size());

        lookAfter(LOOK_EVERY);
        assertEquals(2, desk.submitted.size());
    }

    @Test
    void aClockThatWasSetBackCountsAsTooSoon() {
        stoodLongEnough();
        now = now.minus(Duration.ofDays(365));
        recovery = agent();

        lookFor(DAY.multipliedBy(2));

        assertEquals(1, desk.submitted.size());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "yesterday"})
    void aFileThatMakesNoSenseCountsAsTooSoon(String text) throws Exception {
        Files.writeString(lastTime(), text);

        stoodLongEnough();

        assertEquals(List.of(), desk.submitted);
        assertEquals(text, Files.readString(lastTime()), "left as it is");
    }

    @Test
    void whatCannotBeWrittenDownIsNotDone() throws Exception {
        // The temporary file that is renamed once it is written.
        Files.createDirectory(directory.resolve("auto-recovered.new"));

        stoodLongEnough();

        assertEquals(List.of(), desk.submitted);
    }

    @Test
    void anOrderThatIsNotTakenIsNotGivenAgainThatDay() {
        desk.rejects = true;
        stoodLongEnough();
        assertEquals(1, desk.submitted.size());

        desk.rejects = false;
        lookFor(Duration.ofHours(23));

        assertEquals(1, desk.submitted.size());
    }

    private AutoRecovery agent() {
        return new AutoRecovery(
                Set.of("rolled-back", "removed"),
                STANDS_FOR,
                () -> healthy,
                this::diagnose,
                desk,
                new AtomicFile(lastTime()),
                new TestTime(() -> nanos, () -> now));
    }

    private DiagnosisReport diagnose() {
        looks++;
        return diagnosis;
    }

    private Path lastTime() {
        return directory.resolve("auto-recovered");
    }

    private void stoodLongEnough() {
        diagnosis = diagnosed("rolled-back", RecoveryAdvice.MENDS);
        lookFor(STANDS_FOR);
    }

    /** Looks now, then at the interval of the loop, and a last time when exactly this duration has passed. */
    private void lookFor(Duration duration) {
        recovery.look();
        Duration left = duration;
        while (left.compareTo(LOOK_EVERY) > 0) {
            lookAfter(LOOK_EVERY);
            left = left.minus(LOOK_EVERY);
        }
        lookAfter(left);
    }

    private void lookAfter(Duration duration) {
        now = now.plus(duration);
        nanos += duration.toNanos();
        recovery.look();
    }

    private static DiagnosisReport well() {
        return diagnosis(List.of());
    }

    private static DiagnosisReport diagnosed(String id, RecoveryAdvice recovery) {
        return diagnosis(
                List.of(new FindingView(id, "It is " + id + ".", null, List.of("why"), List.of(), "avoid", recovery)));
    }

    private static DiagnosisReport diagnosis(List<FindingView> findings) {
        return new DiagnosisReport(
                "1",
                "m1",
                "host1",
                findings.isEmpty(),
                "as a test has it",
                findings,
                List.of(),
                List.of(),
                List.of(),
                "now");
    }

    private static OperationView operation() {
        return Samples.operation(OperationKind.RESTART, OperationState.RUNNING, Phase.QUEUE, "");
    }

    /** Accepts or refuses requests. */
    private static final class Desk implements AutoRecovery.Requests {

        private final List<OperationRequest> submitted = new ArrayList<>();
        private Optional<OperationView> atWork = Optional.empty();
        private List<GateView> closed = List.of();
        private boolean rejects;
        private boolean takesNothing;
        private PendingWork pending = new PendingWork.None();

        @Override
        public PendingWork pendingWork() {
            return pending;
        }

        @Override
        public OperationView submit(
                OperationRequest request, String requestedBy, Duration patience, Optional<IdempotencyKey> key)
                throws RequestRefused {
            submitted.add(request);
            if (rejects) {
                throw new RequestRefused(RequestRefused.Why.CONFLICT, "a restart is at work");
            }
            return operation();
        }

        @Override
        public void refuseRegardlessOfGates(OperationRequest request) throws RequestRefused {
            if (takesNothing) {
                throw new RequestRefused(RequestRefused.Why.CONFLICT, "something is left over");
            }
        }

        @Override
        public List<GateView> closedGates(OperationRequest request) {
            return closed;
        }

        @Override
        public Optional<OperationView> current() {
            return atWork;
        }
    }
}
