package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.operation.OperationHistory;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.rollout.AuthorizationLedger;
import io.etcdagent.daemon.rollout.EndedRollouts;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.time.Time;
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
