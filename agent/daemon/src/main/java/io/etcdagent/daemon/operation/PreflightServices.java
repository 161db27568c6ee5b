package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.operation.preflight.BootVolumeCheck;
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.daemon.operation.preflight.LoginCheck;
import io.etcdagent.daemon.operation.preflight.MemberExaminer;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.SetupChecks;
import io.etcdagent.daemon.operation.preflight.WalCheck;
import io.etcdagent.daemon.operation.state.OperationStore;
import java.util.Optional;

/** Creates the checks of etcd's next start, which the gates and the health check share. */
public final class PreflightServices {

    private final HostContext host;
    private final ClusterServices cluster;
    private final Preflight preflight;
    private final OperationStore store;
    private final PendingRestartCheck pendingRestart;
    private final WalCheck walCheck;
    private final PreflightMonitor monitor;
    private final Examiner examiner;

    /**
     * Creates the checks.
     *
     * @param damageScan reads the database, and adds what it finds to the known damage
     */
    public PreflightServices(
            HostContext host,
            ClusterServices cluster,
            Preflight preflight,
            OperationStore store,
            PendingRestartCheck pendingRestart,
            Credentials credentials,
            Runnable damageScan) {
        this.host = host;
        this.cluster = cluster;
        this.preflight = preflight;
        this.store = store;
        this.pendingRestart = pendingRestart;
        walCheck = new WalCheck(host.settings()::current, host.time());
        LoginCheck login = new LoginCheck(host.connections(), credentials::hasIdentity);
        monitor = new PreflightMonitor(
                this::rememberVolumes,
                () -> checkForReport(cluster.latestView()).with(login.check(cluster.latestView())),
                () -> pendingRestart.check(cluster.access().health().runningUnit()),
                walCheck,
                new SetupChecks(
                        host.unit(),
                        host.settings()::readNextStart,
                        cluster.identity(),
                        host.newHttpClient(),
                        host.time()),
                cluster.identity(),
                host.identity().spelling(),
                cluster::latestView,
                host.time());
        examiner = new MemberExaminer(
                monitor::checkWal,
                cluster.damage(),
                damageScan,
                login,
                new BootVolumeCheck(host.unit(), host.settings()::current),
                cluster::latestView);
        cluster.damage().setListener(() -> findDamage(cluster.latestView()).ifPresent(monitor::add));
    }

    /** Starts the monitor. What an earlier agent has found does not wait for its first check. */
    public void start() {
        monitor.start();
        if (cluster.damage().wasFound()) {
            monitor.refresh(host.time().signal());
        }
    }

    /** Runs the preflight for a gate. */
    PreflightReport checkForGate() {
        return withKnownDamage(preflight.check(cluster.access().checkedView()), cluster.latestView());
    }

    /** Runs the preflight without the findings that an unfinished operation is expected to cause. */
    public PreflightReport checkForReport(ClusterView view) {
        return withKnownDamage(store.withoutExpectedFindings(preflight.check(view)), view);
    }

    private PreflightReport withKnownDamage(PreflightReport report, ClusterView view) {
        return report.with(walCheck.findKnown(view)).with(findDamage(view));
    }

    private Optional<PreflightFinding> findDamage(ClusterView view) {
        return MemberExaminer.findDamage(cluster.damage(), view);
    }

    /**
     * Records the volumes that hold etcd's data. A missing volume is forgotten only if the member is healthy without
     * it, which shows that its data was moved. An etcd that has started on the bare mount point may serve too, but a
     * fresh health check detects that as a rollback. So may one whose volume was detached under it, but the WAL that has
     * reappeared there is not its own.
     */
    private void rememberVolumes() {
        host.settings()
                .current()
                .ifPresent(member -> Volumes.ofData(host.stateDirectory())
                        .remember(
                                member.settings().storageDirectories(),
                                () -> cluster.access().isLocalMemberHealthy()
                                        && monitor.checkWal().isEmpty()));
    }

    OperationStore store() {
        return store;
    }

    public PendingRestartCheck pendingRestart() {
        return pendingRestart;
    }

    public Examiner examiner() {
        return examiner;
    }

    public PreflightMonitor monitor() {
        return monitor;
    }
}
