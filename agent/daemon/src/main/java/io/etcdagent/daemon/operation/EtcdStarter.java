package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.NextStartGate;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightFinding.Severity;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import java.util.function.Supplier;

/** The only way in which operations start etcd: after the preflight. {@code LayersTest} holds that. */
public record EtcdStarter(EtcdUnit unit, Supplier<PreflightReport> preflight, OperationStore journal) {

    /**
     * Asks systemd to start etcd, and returns at once.
     *
     * @throws HarmfulStartException if etcd is not running and must not be started
     * @throws UnitException if systemd refused, or the preflight itself failed; a later attempt may succeed
     */
    public void start() throws UnitException, HarmfulStartException {
        PreflightReport report = runPreflight();
        // The start of an active unit starts nothing. It cancels a stop that systemd has not carried out yet.
        if (!report.startBlockers().isEmpty() && !unit.state().isActive()) {
            PreflightFinding worst = report.startBlockers().get(0);
            if (worst.severity() == Severity.UNKNOWN) {
                throw new UnitException(worst.message());
            }
            throw new HarmfulStartException(NextStartGate.checkStart(report));
        }
        unit.start();
    }

    /** Like {@link #start}, for a caller that treats every start that did not happen alike. */
    public void startOrFail() throws UnitException {
        try {
            start();
        } catch (HarmfulStartException e) {
            throw new UnitException(e.getMessage(), e);
        }
    }

    /** The preflight, without what a running recovery or rebuild has changed deliberately. */
    PreflightReport runPreflight() {
        return journal.withoutExpectedFindings(preflight.get());
    }
}
