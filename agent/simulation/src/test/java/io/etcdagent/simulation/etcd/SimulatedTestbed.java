package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.simulation.kernel.Scheduler;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.channels.Channels;
import java.nio.channels.WritableByteChannel;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;

/** A {@link Testbed} on {@link SimulatedEtcd}. */
final class SimulatedTestbed implements Testbed {

    private static final String CLIENT_HOST = "client";

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final EtcdConnections connections;
    private final Map<String, InMemoryDataStore> stores = new HashMap<>();
    private final Map<String, EtcdData> savedDisks = new HashMap<>();

    SimulatedTestbed(Scheduler scheduler) {
        this.scheduler = scheduler;
        this.etcd = new SimulatedEtcd(scheduler);
        this.connections = etcd.connections(CLIENT_HOST, scheduler.newProcess(CLIENT_HOST));
    }

    private InMemoryDataStore store(String host) {
        return stores.computeIfAbsent(host, name -> new InMemoryDataStore());
    }

    @Override
    public String host(int number) {
        return "host" + number;
    }

    @Override
    public void start(NodeSettings settings) {
        String host = settings.peerUrl().getHost();
        etcd.node(host).configure(settings, store(host));
        etcd.start(host);
    }

    @Override
    public void stop(String host) {
        etcd.stop(host);
    }

    @Override
    public OptionalInt exitStatus(String host) {
        EtcdNode node = etcd.node(host);
        return node.phase() == EtcdNode.Phase.DOWN ? OptionalInt.of(node.exitStatus()) : OptionalInt.empty();
    }

    @Override
    public List<String> log(String host) {
        return etcd.node(host).log();
    }

    @Override
    public void wipe(String host) {
        store(host).wipe();
    }

    @Override
    public void saveDisk(String host) {
        savedDisks.put(host, store(host).read().orElseThrow());
    }

    @Override
    public void rollBackDisk(String host) {
        store(host).write(Objects.requireNonNull(savedDisks.get(host)));
    }

    @Override
    public void blockStart(String host) {
        store(host).setCondition(DataStore.Condition.BLOCKED);
    }

    @Override
    public void restore(EtcdConnection source, NodeSettings target, long bump) throws EtcdException, IOException {
        ByteArrayOutputStream file = new ByteArrayOutputStream();
        WritableByteChannel channel = Channels.newChannel(file);
        source.snapshot((bytes, remaining) -> channel.write(bytes), ScriptRunner.TIMEOUT, ScriptRunner.TIMEOUT);
        EtcdData data = etcd.snapshots().decode(file::toByteArray).orElseThrow();
        store(target.peerUrl().getHost()).write(data.restore(target.name(), target.peerUrl(), target.token(), bump));
    }

    @Override
    public void useWrongPassword(URI endpoint) {
        etcd.setAccess(CLIENT_HOST, ClientAccess.WRONG_PASSWORD);
    }

    @Override
    public EtcdConnections connections() {
        return connections;
    }

    @Override
    public void sleep(Duration duration) {
        scheduler.sleep(duration, "poll");
    }

    @Override
    public long nanos() {
        return scheduler.nanos();
    }
}
