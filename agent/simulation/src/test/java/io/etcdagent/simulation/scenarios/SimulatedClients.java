package io.etcdagent.simulation.scenarios;

import io.etcdagent.daemon.etcd.client.Transaction.Write;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.LogEntry;
import io.etcdagent.simulation.etcd.RejectedException;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.SimulatedKeyStore.Usage;
import io.etcdagent.simulation.etcd.StalledException;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * The applications that use etcd. They write through any member that accepts the write, regardless of its cluster, and
 * record the acknowledged writes. They need no threads, and are not affected by partitions.
 */
public final class SimulatedClients {

    static final String KEY_PREFIX = "/app/";

    private static final int KEY_COUNT = 3;
    private static final Usage NO_PADDING = new Usage(0, 0);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final List<AcknowledgedWrite> acknowledged = new ArrayList<>();

    /** Identifies the current series of background writes. */
    private int generation;

    public SimulatedClients(Scheduler scheduler, SimulatedEtcd etcd) {
        this.scheduler = scheduler;
        this.etcd = etcd;
    }

    /** Writes through random members at random times, until {@link #stop} is called. */
    void start(Duration meanInterval) {
        scheduleWrite(++generation, meanInterval);
    }

    void stop() {
        generation++;
    }

    private void scheduleWrite(int series, Duration meanInterval) {
        scheduler.schedule(scheduler.randomDuration(Duration.ZERO, meanInterval.multipliedBy(2)), () -> {
            if (series == generation) {
                randomMember().ifPresent(node -> write(node, NO_PADDING));
                scheduleWrite(series, meanInterval);
            }
        });
    }

    /** Writes through the member on a host. Returns empty if it cannot commit the write now. */
    public Optional<AcknowledgedWrite> write(String host) {
        return write(etcd.node(host), NO_PADDING);
    }

    /** Writes the given number of bytes as obsolete revisions, which a compaction can free. */
    Optional<AcknowledgedWrite> writeHistory(long bytes) {
        return randomMember().flatMap(node -> write(node, new Usage(bytes, bytes)));
    }

    /** Writes the given number of bytes as live data, which a compaction cannot free. */
    Optional<AcknowledgedWrite> writeLiveData(long bytes) {
        return randomMember().flatMap(node -> write(node, new Usage(bytes, 0)));
    }

    /** Overwrites keys until a member reaches its quota and raises the NOSPACE alarm. */
    Optional<AcknowledgedWrite> exceedQuota() {
        return randomMember().flatMap(node -> {
            long bytes = Math.max(
                            0, node.settings().quotaBytes() - node.runningData().dbSizeInUse())
                    + (1 << 20);
            return write(node, new Usage(bytes, bytes));
        });
    }

    /** Returns all acknowledged writes, oldest first. */
    public List<AcknowledgedWrite> acknowledged() {
        return Collections.unmodifiableList(acknowledged);
    }

    /** Returns the acknowledged writes that the data does not contain, oldest first. */
    public List<AcknowledgedWrite> missingFrom(EtcdData data) {
        return acknowledged.stream().filter(write -> !data.contains(write)).toList();
    }

    private Optional<EtcdNode> randomMember() {
        List<EtcdNode> members =
                etcd.network().nodes().stream().filter(this::acceptsWrites).toList();
        return members.isEmpty()
                ? Optional.empty()
                : Optional.of(members.get(scheduler.random().nextInt(members.size())));
    }

    private boolean acceptsWrites(EtcdNode node) {
        return node.hasQuorum()
                && node.settings().servesClients()
                && !node.isDefragmenting()
                && !etcd.server(node).isLearner();
    }

    private Optional<AcknowledgedWrite> write(EtcdNode node, Usage padding) {
        if (!acceptsWrites(node)) {
            return Optional.empty();
        }
        int id = acknowledged.size();
        Write put = new Write(KEY_PREFIX + id % KEY_COUNT, Optional.of("write " + id), 0);
        try {
            LogEntry entry = etcd.server(node).putForClient(id, put, padding);
            AcknowledgedWrite write = new AcknowledgedWrite(
                    id,
                    node.runningData().clusterId(),
                    entry.state().keys().revision(),
                    entry.index(),
                    scheduler.nanos(),
                    entry.state().keys().clientWrites());
            scheduler.record(node.host(), "acknowledges", write);
            acknowledged.add(write);
            return Optional.of(write);
        } catch (RejectedException | StalledException e) {
            return Optional.empty();
        }
    }
}
