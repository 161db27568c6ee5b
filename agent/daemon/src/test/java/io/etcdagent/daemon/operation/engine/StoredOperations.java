package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.protocol.OperationView;
import java.nio.file.Path;
import java.util.List;

/** Lets tests of other packages open the history of operations as the agent does. */
public final class StoredOperations {

    private StoredOperations() {}

    /** Returns the last state of each readable operation, latest first. */
    public static List<OperationView> read(Path directory) {
        return new OperationHistory(directory, new NoIncidents(), new SystemTime())
                .read().stream()
                        .map(saved ->
                                saved.events().get(saved.events().size() - 1).operation())
                        .toList();
    }
}
