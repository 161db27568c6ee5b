package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.stream.Stream;

/** A read-only unit. Tests override the mutating methods that they need. */
public class FakeUnit implements EtcdUnit {

    private final Callable<UnitState> stateSupplier;
    private final Function<String, List<String>> logByInvocation;

    private volatile PreflightReport preflight = PreflightReport.PASSED;

    /** Creates a unit that is always active. */
    public FakeUnit() {
        this(() -> state(ActiveState.ACTIVE, "run"));
    }

    public FakeUnit(Callable<UnitState> stateSupplier) {
        this(stateSupplier, invocationId -> List.of());
    }

    public FakeUnit(Callable<UnitState> stateSupplier, Function<String, List<String>> logByInvocation) {
        this.stateSupplier = stateSupplier;
        this.logByInvocation = logByInvocation;
    }

    /** Returns a unit state without errors. */
    public static UnitState state(ActiveState activeState, String invocationId) {
        return new UnitState(
                activeState, "running", Optional.of(invocationId), Optional.empty(), 42, ServiceResult.SUCCESS, 0, 0);
    }

    /** Returns the preflight report for the next start. */
    public PreflightReport preflight() {
        return preflight;
    }

    /** Replaces the preflight findings for the next start. */
    public void setPreflight(PreflightFinding.Kind... kinds) {
        preflight = new PreflightReport(Stream.of(kinds)
                .map(kind -> new PreflightFinding(kind, kind + ".", "Repair it"))
                .toList());
    }

    @Override
    public String name() {
        return "etcd.service";
    }

    @Override
    public Spelling spelling() {
        return new UnitSpelling(name());
    }

    @Override
    public UnitState state() throws UnitException {
        try {
            return stateSupplier.call();
        } catch (UnitException | RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public List<String> invocationLog(String invocation, int lines) {
        return logByInvocation.apply(invocation);
    }

    @Override
    public List<String> invocationLog(int lines) {
        return List.of();
    }

    @Override
    public List<String> logTail(int lines) {
        return List.of();
    }

    @Override
    public void stop(Duration timeout) throws UnitException {
        throw new UnitException("unexpected stop");
    }

    @Override
    public void start() throws UnitException {
        throw new UnitException("unexpected start");
    }

    @Override
    public RescueTimer rescueTimer() {
        throw new UnsupportedOperationException();
    }
}
