package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.inspect.HeldSnapshot;
import io.etcdagent.daemon.inspect.ReadBudget;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.inspect.SnapshotFile;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.KeyChanges;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.backend.ShortLeases;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.RestorePreview.AccessChange;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import org.jspecify.annotations.Nullable;

/** Says what a restore would do to the keys, by comparing the backup with the newest data that this host can read. */
public record RestorePreviews(HostContext host, ClusterAccess cluster, RestoreServices restore, ReadBudget budget) {

    /** The operator waits for it, perhaps during an outage. */
    private static final Duration TIME_LIMIT = Duration.ofMinutes(1);

    private static final Duration HEARTBEAT_INTERVAL = Duration.ofSeconds(2);

    /**
     * Returns the preview, which says why if the comparison has failed.
     *
     * @param heartbeat called every few seconds. It may throw a {@link CancellationException} to end the comparison
     */
    public RestorePreview preview(OperationRequest request, Runnable heartbeat) {
        heartbeat.run();
        RestorePreview preview =
                RestorePreview.NONE.withV2Keys(restore.sources().findV2Keys(host.time()));
        Optional<String> backup = restore.uploads().locateBackup(request);
        // The gates report a backup that cannot be read.
        if (backup.isEmpty() || !restore.sources().source(backup).isReadable()) {
            return preview;
        }
        try {
            Path file = restore.sources().sourceFile(backup);
            int leases = RebuildSources.query(file, ShortLeases::of).count();
            boolean keepsLocks = cluster.latestView().isLocalMemberServing();
            preview = new RestorePreview(null, null, null, leases, keepsLocks, preview.v2Keys());
            return budget.readFile(() -> compare(file, leases, keepsLocks, new Watch(heartbeat)))
                    .orElseThrow(() -> new IOException("the agent is busy with other reads"))
                    .withV2Keys(preview.v2Keys());
        } catch (IOException | CancellationException e) {
            return preview.withNotCompared(String.valueOf(e.getMessage()));
        }
    }

    /** Keeps the caller's connection alive, and ends the comparison at its time limit. */
    private final class Watch implements Runnable {
        private final Runnable heartbeat;
        private final Deadline limit = host.time().after(TIME_LIMIT);
        private Deadline nextHeartbeat = host.time().after(Duration.ZERO);

        Watch(Runnable heartbeat) {
            this.heartbeat = heartbeat;
        }

        @Override
        public void run() {
            if (nextHeartbeat.isExpired()) {
                if (limit.isExpired()) {
                    throw new CancellationException("that takes more than " + Durations.format(TIME_LIMIT));
                }
                heartbeat.run();
                nextHeartbeat = host.time().after(HEARTBEAT_INTERVAL);
            }
        }
    }

    private RestorePreview compare(Path backup, int shortLeases, boolean keepsLocks, Runnable watch)
            throws IOException {
        return RebuildSources.query(
                backup,
                restored -> readPresent(watch, present -> {
                    ChangesByPrefix changes = new ChangesByPrefix(host.keys().prefix() + "/");
                    new KeyChanges(restored, present, keepsLocks ? ShortLeases.of(present) : ShortLeases.NONE, watch)
                            .forEach(changes::add);
                    return new RestorePreview(
                            changes.toRows(),
                            compareAccess(restored, present),
                            null,
                            shortLeases,
                            keepsLocks,
                            List.of());
                }));
    }

    /** Leaves out the passwords, because each member of etcd 3.4 salts them by itself. */
    private static @Nullable AccessChange compareAccess(MvccStore restored, MvccStore present)
            throws IOException, CorruptionException {
        boolean enabled = restored.info().authentication();
        if (enabled != present.info().authentication()) {
            return enabled ? AccessChange.TURNED_ON : AccessChange.TURNED_OFF;
        }
        boolean same = listUsers(restored).equals(listUsers(present))
                && restored.roles().equals(present.roles());
        return same ? null : AccessChange.OTHER_USERS_OR_ROLES;
    }

    private static List<Map.Entry<String, List<String>>> listUsers(MvccStore store)
            throws IOException, CorruptionException {
        return store.users().stream()
                .map(user -> Map.entry(user.name(), user.roles()))
                .toList();
    }

    /** Reads the local member's file or, if another voter has newer data, a snapshot of that. */
    private <T> T readPresent(Runnable watch, MvccStore.Query<T> query) throws IOException {
        ClusterView view = cluster.latestView();
        Optional<MemberObservation> newest = view.observations().stream()
                .filter(member ->
                        member.status().isPresent() && !member.member().learner())
                .max(Comparator.comparing((MemberObservation member) ->
                                view.isLocal(member.member()) && view.isServing(member.member()))
                        .thenComparingLong(
                                member -> member.status().orElseThrow().revision())
                        .thenComparing(member -> view.isLocal(member.member())));
        try {
            if (newest.isEmpty()) {
                return readStopped(query);
            }
            EtcdConnection member = cluster.connection(newest.get().id().hex());
            return view.isLocal(newest.get().member())
                    ? HeldSnapshot.read(member, host.databaseFile(), TIME_LIMIT.plusSeconds(10), query)
                    : readRemote(member, watch, query);
        } catch (EtcdException | SnapshotException e) {
            throw new IOException(e.getMessage(), e);
        } catch (CorruptionException e) {
            throw new IOException("they are damaged: " + e.corruption().problem(), e);
        }
    }

    private <T> T readStopped(MvccStore.Query<T> query) throws IOException, CorruptionException {
        // A start without data leaves an empty database file, which has revision 1.
        if (restore.sources().source(Optional.empty()).revision() <= 1) {
            throw new IOException("no member runs, and this host has no readable data");
        }
        return MvccStore.read(restore.sources().sourceFile(Optional.empty()), query)
                .requireIntact();
    }

    private <T> T readRemote(EtcdConnection member, Runnable watch, MvccStore.Query<T> query)
            throws IOException, SnapshotException, CorruptionException {
        Path file = restore.uploads().newTemporaryFile();
        try {
            new SnapshotFile(file, host.time()).take(member, progress -> watch.run());
            return MvccStore.read(file, query).requireIntact();
        } finally {
            SafeFiles.deleteIfExists(file);
        }
    }
}
