package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.protocol.FailureTolerance;
import java.util.stream.Stream;

/** Observes the local unit and every member on demand. Each call blocks until all members respond or time out. */
@FunctionalInterface
public interface ClusterObserver {

    /** Returns an observation that started after this call. */
    HealthObservation observe();

    /** Returns what the other agents have said of their members' files, as of the last observation. */
    default LostFiles lostFiles() {
        return LostFiles.NONE;
    }

    static ClusterObserver of(HealthMonitor health) {
        return new ClusterObserver() {
            @Override
            public HealthObservation observe() {
                return health.refreshOrUnknown();
            }

            @Override
            public LostFiles lostFiles() {
                return health.lostFiles();
            }
        };
    }

    /** Observes the cluster, and returns how many voters it can spare. */
    default FailureTolerance failureTolerance() {
        return failureTolerance(RemainingQuorum.of(observeCluster()));
    }

    /** Returns how many of these voters may fail, by this agent's measurements and the {@link #lostFiles}. */
    default FailureTolerance failureTolerance(RemainingQuorum voters) {
        return voters.failureTolerance(
                Stream.concat(voters.cluster().ownFindings().stream(), lostFiles().findings().stream())
                        .toList());
    }

    default ClusterView observeCluster() {
        return observe().cluster();
    }
}
