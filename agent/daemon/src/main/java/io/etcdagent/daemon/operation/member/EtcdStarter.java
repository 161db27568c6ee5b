package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.host.files.DatabaseSwap;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.daemon.operation.preflight.StartSafety.Examination;
import io.etcdagent.daemon.operation.state.OperationStore;
import java.util.Optional;
import java.util.Set;

/** Starts etcd after a preflight. {@code LayersTest} enforces that operations have no other way to start it. */
public final class EtcdStarter {

    private final LocalEtcd localEtcd;
    private final OperationStore store;

    public EtcdStarter(LocalEtcd localEtcd, OperationStore store) {
        this.localEtcd = localEtcd;
        this.store = store;
    }

    /**
     * Queues a systemd start job for etcd without waiting for the result.
     *
     * @throws UnsafeStartException if etcd is not running and must not be started
     * @throws UnitException if systemd rejected the request; a retry may succeed
     */
    public void start() throws UnitException, UnsafeStartException {
        localEtcd.databaseSwap().ifPresent(DatabaseSwap::discard);
        EtcdUnit unit = localEtcd.unit();
        StartVerdict verdict = StartSafety.judge(runPreflight(), Optional.empty());
        // Starting an active unit is always safe: it only cancels a stop job that is still queued in systemd.
        if (!verdict.safe() && !unit.state().isActive()) {
            throw new UnsafeStartException(PreflightGate.checkStart(verdict, localEtcd.spelling()));
        }
        unit.start();
    }

    /** Like {@link #start}, for callers that need not distinguish an unsafe start from other failures. */
    public void startOrFail() throws UnitException {
        try {
            start();
        } catch (UnsafeStartException e) {
            throw new UnitException(e.getMessage(), e);
        }
    }

    /** Judges an operator's start. Ignores that the member was stopped for a rebuild, which {@code StartGates} checks instead. */
    public StartVerdict judgeRequest(Examination examination) {
        return StartSafety.judge(
                runPreflight().excluding(Set.of(PreflightFinding.Kind.STOPPED_FOR_REBUILD)), Optional.of(examination));
    }

    /** Runs a new preflight, without the findings that are expected during a recovery or a rebuild. */
    private PreflightReport runPreflight() {
        return store.withoutExpectedFindings(localEtcd.runPreflight());
    }
}
