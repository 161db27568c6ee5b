package io.etcdagent.daemon;

import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.MemberCache;
import io.etcdagent.daemon.operation.OperationHistory;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.operation.rollout.AuthorizationLedger;
import io.etcdagent.daemon.operation.rollout.EndedRollouts;
import java.nio.file.Path;
import java.util.Optional;

/** The state that {@link AgentCore} keeps on disk across restarts of the agent. */
public record LocalState(
        Path directory,
        OperationStore operationStore,
        MemberCache memberCache,
        OperationHistory operationHistory,
        EndedRollouts endedRollouts,
        AuthorizationLedger authorizationLedger) {

    /** Loads the state that a previous agent process saved in {@code directory}. */
    public static LocalState load(Path directory, OperationStore operationStore, Time time) {
        return new LocalState(
                directory,
                operationStore,
                new MemberCache(directory, time),
                new OperationHistory(directory.resolve("operations"), time),
                new EndedRollouts(Optional.of(new AtomicFile(directory.resolve("ended-rollouts")))),
                new AuthorizationLedger(directory.resolve("authorization.json"), time.now()));
    }
}
