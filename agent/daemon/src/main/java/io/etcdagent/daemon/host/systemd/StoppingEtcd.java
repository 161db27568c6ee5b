package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.ClientConnection;
import java.util.List;
import java.util.Optional;

/** What the host can see of an etcd that the agent is stopping, and the one thing that it can do to hasten that. */
public interface StoppingEtcd {

    /** Returns the connections at the client ports that etcd has closed, or empty once the stop has ended. */
    Optional<List<ClientConnection>> listConnections() throws UnitException;

    /** Returns whether all of etcd's threads are asleep at this instant, so that it neither computes nor reads its disk. */
    boolean isIdle();

    /** Closes the connections of the latest list. */
    void closeConnections() throws UnitException;
}
