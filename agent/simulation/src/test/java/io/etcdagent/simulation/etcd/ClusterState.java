package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The replicated state of a cluster after a log entry has been applied.
 *
 * @param compactRevision -1 if the cluster has never been compacted
 * @param compactedBytes the size of the revisions that compactions have removed
 * @param leases the TTL of each lease by ID
 * @param version the cluster version, which is empty until a leader has determined it
 */
public record ClusterState(
        Membership membership,
        SimulatedKeyStore keys,
        long compactRevision,
        long compactedBytes,
        SortedMap<Long, Duration> leases,
        List<Alarm> alarms,
        Optional<EtcdVersion> version) {

    public static final String NOSPACE = "NOSPACE";
    static final String CORRUPT = "CORRUPT";

    private static final long EMPTY_DATABASE_BYTES = 20_480;
    private static final long PAGE_BYTES = 4_096;

    static ClusterState initial(Membership membership) {
        return new ClusterState(
                membership, SimulatedKeyStore.EMPTY, -1, 0, new TreeMap<>(), List.of(), Optional.empty());
    }

    long sizeInUse() {
        return EMPTY_DATABASE_BYTES + (keys.usage().written() - compactedBytes) / PAGE_BYTES * PAGE_BYTES;
    }

    boolean hasAlarm(String kind) {
        return !alarms.isEmpty()
                && alarms.stream().anyMatch(alarm -> alarm.kind().equals(kind));
    }

    ClusterState withMembership(Membership membership) {
        return new ClusterState(membership, keys, compactRevision, compactedBytes, leases, alarms, version);
    }

    ClusterState withKeys(SimulatedKeyStore keys) {
        return new ClusterState(membership, keys, compactRevision, compactedBytes, leases, alarms, version);
    }

    ClusterState compactedTo(long revision) {
        return new ClusterState(
                membership, keys, revision, keys.at(revision).usage().obsolete(), leases, alarms, version);
    }

    ClusterState withLease(long id, Duration timeToLive) {
        SortedMap<Long, Duration> newLeases = new TreeMap<>(leases);
        newLeases.put(id, timeToLive);
        return new ClusterState(membership, keys, compactRevision, compactedBytes, newLeases, alarms, version);
    }

    /** Removes a lease and its keys. */
    ClusterState withoutLease(long id) {
        SortedMap<Long, Duration> newLeases = new TreeMap<>(leases);
        newLeases.remove(id);
        return new ClusterState(
                membership, keys.deleteLeaseKeys(id), compactRevision, compactedBytes, newLeases, alarms, version);
    }

    public ClusterState withAlarm(Alarm alarm) {
        return withAlarms(Stream.concat(alarms.stream(), Stream.of(alarm)).distinct());
    }

    ClusterState withoutAlarm(Alarm alarm) {
        return withAlarms(alarms.stream().filter(active -> !active.equals(alarm)));
    }

    private ClusterState withAlarms(Stream<Alarm> newAlarms) {
        List<Alarm> sorted = newAlarms
                .sorted(Comparator.comparing(Alarm::member).thenComparing(Alarm::kind))
                .toList();
        return new ClusterState(membership, keys, compactRevision, compactedBytes, leases, sorted, version);
    }

    ClusterState withVersion(Optional<EtcdVersion> version) {
        return new ClusterState(membership, keys, compactRevision, compactedBytes, leases, alarms, version);
    }
}
