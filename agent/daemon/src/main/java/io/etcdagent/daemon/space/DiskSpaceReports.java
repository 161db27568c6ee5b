package io.etcdagent.daemon.space;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes the local member's free disk space, so that any agent can safely clear the NOSPACE alarm.
 *
 * <p>While that alarm is active, etcd rejects puts but accepts deletes. A report is therefore written in advance, under
 * the agent's lease, and deleted if it becomes inaccurate and cannot be updated. This ensures that any existing report
 * is accurate.
 */
public final class DiskSpaceReports implements AutoCloseable {

    public static final ValueFormat<Report> FORMAT = ValueFormat.strict(
            StoredFormat.DISK_SPACE, Report.class, (report, name) -> require("freeBytes", report.freeBytes() >= 0));

    private static final Logger log = LoggerFactory.getLogger(DiskSpaceReports.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    /** The share (1/16) by which a report understates the free space, so that it stays valid after small changes. */
    private static final int SLACK_DIVISOR = 16;

    /** The value stored in etcd. */
    @Json
    public record Report(long freeBytes) {}

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Supplier<OptionalLong> freeBytes;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<LeaseId>> lease;
    private final Loop loop;

    public static DiskSpaceReports create(HostContext host, ClusterAccess cluster, AgentRegistry registry) {
        return new DiskSpaceReports(
                cluster.sharedState(),
                host.keys(),
                meter(host.settings()),
                cluster::latestView,
                registry::lease,
                host.healthInterval(),
                host.time());
    }

    /**
     * Creates the publisher.
     *
     * @param freeBytes measures the local disk
     * @param lease supplies the lease of this agent's registration
     */
    public DiskSpaceReports(
            EtcdFailover etcd,
            Keys keys,
            Supplier<OptionalLong> freeBytes,
            Supplier<ClusterView> cluster,
            Supplier<Optional<LeaseId>> lease,
            Duration interval,
            Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.freeBytes = freeBytes;
        this.cluster = cluster;
        this.lease = lease;
        this.loop = new Loop(
                "disk-space",
                () -> {
                    update();
                    return interval;
                },
                time);
    }

    /**
     * Returns a function that measures the usable space on the database file's file system, or returns empty if the file
     * does not exist. It keeps the file store, because finding one reads the whole mount table.
     */
    public static Supplier<OptionalLong> meter(SettingsSource settings) {
        AtomicReference<@Nullable FileStore> store = new AtomicReference<>();
        return () -> {
            Path file = settings.current()
                    .map(member -> member.settings().databaseFile())
                    .filter(Files::exists)
                    .orElse(null);
            try {
                if (file != null) {
                    FileStore known = store.get();
                    known = known == null ? Files.getFileStore(file) : known;
                    store.set(known);
                    return OptionalLong.of(known.getUsableSpace());
                }
            } catch (IOException e) {
                log.debug("Cannot measure the free space at {}: {}", file, e.getMessage());
            }
            store.set(null);
            return OptionalLong.empty();
        };
    }

    public void start() {
        loop.start();
    }

    /** Returns the free space that a member's agent reported, or empty if there is no readable report. */
    public OptionalLong reportedFreeBytes(MemberId member) {
        try {
            return parse(etcd.get(keys.diskSpace(member), TIMEOUT));
        } catch (EtcdException e) {
            log.debug("Cannot read the free disk space of {}: {}", member.hex(), e.getMessage());
            return OptionalLong.empty();
        }
    }

    private static OptionalLong parse(Optional<KeyValue> entry) {
        return entry.flatMap(FORMAT::tryRead).stream()
                .mapToLong(Report::freeBytes)
                .findFirst();
    }

    /**
     * Returns whether a published report is still accurate enough. If the report shows enough space for
     * defragmentation, that much space must still be free. Otherwise, the reported value must be at most 25% below the
     * actual free space.
     */
    static boolean isAccurate(long reported, long free, long required) {
        return reported >= required ? free >= required : free >= reported && free - free / 4 <= reported;
    }

    void update() {
        ClusterView view = cluster.get();
        MemberStatus status = view.localStatus().orElse(null);
        LeaseId leaseId = lease.get().orElse(null);
        if (status == null || leaseId == null) {
            return;
        }
        String key = keys.diskSpace(status.memberId());
        OptionalLong free = freeBytes.get();
        try {
            Optional<KeyValue> entry = etcd.get(key, TIMEOUT);
            OptionalLong reported = parse(entry.filter(existing -> existing.lease() == leaseId.value()));
            if (free.isPresent()
                    && reported.isPresent()
                    && isAccurate(reported.getAsLong(), free.getAsLong(), status.defragmentSpaceBytes())) {
                return;
            }
            if (entry.isPresent()) {
                etcd.commit(Transaction.begin().delete(key), TIMEOUT);
            }
            if (free.isPresent() && view.alarms().isEmpty()) {
                Report report = new Report(free.getAsLong() - free.getAsLong() / SLACK_DIVISOR);
                etcd.commit(
                        Transaction.begin().put(key, VersionedJson.write(StoredFormat.DISK_SPACE, report), leaseId),
                        TIMEOUT);
            }
        } catch (EtcdException e) {
            log.debug("Cannot report the free disk space: {}", e.getMessage());
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
