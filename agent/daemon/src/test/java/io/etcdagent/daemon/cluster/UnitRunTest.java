package io.etcdagent.daemon.cluster;

import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.REBOOTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.RESTARTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.STOPPED;
import static io.etcdagent.protocol.OperationState.FAILED;
import static io.etcdagent.protocol.OperationState.REFUSED;
import static io.etcdagent.protocol.OperationState.RUNNING;
import static io.etcdagent.protocol.OperationState.SUCCEEDED;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.UnitHistory.OwnOperation;
import io.etcdagent.daemon.cluster.UnitHistory.Run;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class UnitRunTest {

    private static final Run A_RUNS = run("boot", "A", true);
    private static final Run A_OVER = run("boot", "A", false);
    private static final Run B_RUNS = run("boot", "B", true);
    private static final Run B_OVER = run("boot", "B", false);
    private static final Run NEVER_RAN = run("boot", null, false);

    record Case(
            String situation,
            Run before,
            Run now,
            Optional<OwnOperation> work,
            @Nullable ExternalChangeKind foreign) {
        @Override
        public String toString() {
            return situation;
        }
    }

    static Stream<Case> cases() {
        OwnOperation atStop = restart(RUNNING, Phase.STOP);
        OwnOperation restarted = restart(SUCCEEDED, Phase.CLEANUP);
        OwnOperation stopped = work(OperationKind.STOP, RUNNING, Phase.HOOK, "A");
        OwnOperation givenUp = work(OperationKind.STOP, FAILED, Phase.CLEANUP, "A");
        OwnOperation starts = work(OperationKind.START, RUNNING, Phase.START, null);
        OwnOperation defragments = work(OperationKind.DEFRAGMENT, RUNNING, Phase.DEFRAGMENT, null);
        OwnOperation waits = work(OperationKind.DEFRAGMENT, RUNNING, Phase.VERIFY, null);
        OwnOperation defragmented = work(OperationKind.DEFRAGMENT, SUCCEEDED, Phase.CLEANUP, "A");
        return Stream.of(
                alone("nothing happened", A_RUNS, A_RUNS, null),
                alone("it is still down", A_OVER, A_OVER, null),
                alone("it never ran", NEVER_RAN, NEVER_RAN, null),
                alone("stopped by hand", A_RUNS, A_OVER, STOPPED),
                alone("restarted by hand", A_RUNS, B_RUNS, RESTARTED),
                alone("started by hand", A_OVER, B_RUNS, RESTARTED),
                alone("started by hand for the first time", NEVER_RAN, B_RUNS, RESTARTED),
                alone("restarted and stopped between two looks", A_RUNS, B_OVER, STOPPED),
                alone("started and stopped between two looks", A_OVER, B_OVER, STOPPED),
                alone("the machine was booted", A_RUNS, run("boot 2", "B", true), REBOOTED),
                alone("booted, and etcd is down", A_RUNS, run("boot 2", null, false), REBOOTED),
                alone("booted with etcd down before", A_OVER, run("boot 2", "B", true), REBOOTED),
                alone("booted with etcd down before and after", A_OVER, run("boot 2", null, false), null),
                beside("our stop, seen before the start", atStop, A_RUNS, A_OVER, null),
                beside("our restart, seen after the start", restarted, A_RUNS, B_RUNS, null),
                beside("the start of our restart", restarted, A_OVER, B_RUNS, null),
                beside("our stop for good", stopped, A_RUNS, A_OVER, null),
                beside("started by hand after our stop for good", stopped, A_OVER, B_RUNS, RESTARTED),
                beside("stopped by hand after it was started by hand meanwhile", stopped, B_RUNS, B_OVER, STOPPED),
                beside("started again after our stop for good", givenUp, A_OVER, B_RUNS, null),
                beside("restarted after our restart", restarted, B_RUNS, run("boot", "C", true), RESTARTED),
                beside("stopped after our restart", restarted, B_RUNS, B_OVER, STOPPED),
                beside("booted while we were at work", atStop, A_RUNS, run("boot 2", "B", true), REBOOTED),
                beside(
                        "booted by the step of our restart",
                        restart(RUNNING, Phase.HOOK),
                        A_RUNS,
                        run("boot 2", "B", true),
                        null),
                beside("restarted by hand while it is defragmented", defragments, A_RUNS, B_RUNS, RESTARTED),
                beside("ended while our defragmentation waits for it", waits, A_RUNS, A_OVER, STOPPED),
                beside("restarted by hand after our defragmentation, unseen", defragmented, A_RUNS, B_RUNS, RESTARTED),
                beside("the third attempt to start it", atStop, B_OVER, run("boot", "C", true), null),
                beside("an attempt to start it that failed", atStop, B_RUNS, B_OVER, null),
                beside("our start after our stop", starts, A_OVER, B_RUNS, null),
                beside(
                        "stopped by hand while our restart waits",
                        restart(RUNNING, Phase.ARM_TIMER),
                        A_RUNS,
                        A_OVER,
                        STOPPED),
                beside(
                        "restarted by hand after ours was refused",
                        restart(REFUSED, Phase.STOP),
                        A_RUNS,
                        B_RUNS,
                        RESTARTED),
                beside(
                        "restarted by hand after ours was taken back",
                        restart(FAILED, Phase.STOP),
                        A_RUNS,
                        B_RUNS,
                        RESTARTED),
                beside("our restart that came back late", restart(FAILED, Phase.VERIFY), A_RUNS, B_RUNS, null));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void whatIsOursIsNotForeignAndTheRestIs(Case of) {
        assertEquals(Optional.ofNullable(of.foreign()), of.before().foreignChange(of.now(), false, of.work()));
    }

    @Test
    void aStartThatWasAnnouncedIsOursButNoEnd() {
        assertEquals(Optional.empty(), A_OVER.foreignChange(B_RUNS, true, Optional.empty()));
        assertEquals(Optional.of(STOPPED), A_OVER.foreignChange(B_OVER, true, Optional.empty()));
        assertEquals(Optional.of(REBOOTED), A_OVER.foreignChange(run("boot 2", "B", true), true, Optional.empty()));
    }

    private static Case alone(String situation, Run before, Run now, @Nullable ExternalChangeKind foreign) {
        return new Case(situation, before, now, Optional.empty(), foreign);
    }

    private static Case beside(
            String situation, OwnOperation work, Run before, Run now, @Nullable ExternalChangeKind foreign) {
        return new Case(situation, before, now, Optional.of(work), foreign);
    }

    private static Run run(String boot, @Nullable String invocation, boolean running) {
        return new Run(boot, invocation, running);
    }

    /** A restart of the run A. */
    private static OwnOperation restart(OperationState state, Phase phase) {
        return work(OperationKind.RESTART, state, phase, "A");
    }

    private static OwnOperation work(
            OperationKind kind, OperationState state, Phase phase, @Nullable String runBefore) {
        return new OwnOperation("op-1", kind, state, phase, Optional.ofNullable(runBefore));
    }
}
