package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;

/** Hosts on which an {@link EtcdScript} runs etcd processes, either simulated or real. */
interface Testbed {

    /** Returns the name or address of a host. */
    String host(int number);

    /** Starts etcd on the host of the peer URL, without waiting for it. */
    void start(NodeSettings settings) throws Exception;

    /** Sends SIGTERM and waits for the exit. */
    void stop(String host);

    /** Returns the exit status of the latest invocation, or empty while it is running. */
    OptionalInt exitStatus(String host);

    /** Returns the log of the latest invocation. */
    List<String> log(String host) throws Exception;

    void wipe(String host);

    /** Copies the data directory of a stopped member. */
    void saveDisk(String host);

    /** Replaces the data directory with the copy from {@link #saveDisk}. */
    void rollBackDisk(String host);

    void blockStart(String host) throws Exception;

    /** Takes a snapshot, and restores it into the empty data directory of a new single-member cluster. */
    void restore(EtcdConnection source, NodeSettings target, long bump) throws Exception;

    /** Enables authentication. All later connections have a wrong password. */
    void useWrongPassword(URI endpoint) throws Exception;

    EtcdConnections connections();

    void sleep(Duration duration) throws InterruptedException;

    long nanos();
}
