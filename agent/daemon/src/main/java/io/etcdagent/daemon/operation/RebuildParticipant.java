package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.files.DataDirectory;
import java.io.IOException;
import java.util.Optional;

/**
 * What this host holds for a rebuild that a client coordinates: the prepared data if it is the source, and otherwise
 * the start inhibitor. Confined to the thread of the operations.
 *
 * <p>The preparation is remembered only in memory. A commit that arrives after a release or a restart of the agent is
 * therefore refused, and cannot create a second cluster beside members that were started again.
 */
public final class RebuildParticipant {

    /**
     * A rebuild whose gates have passed.
     *
     * @param backup empty if the source is the member's data, which can be staged only once etcd is stopped
     * @param source what was read from the backup or the data
     * @param stagedCluster the ID in the staged data, if there is any
     * @param wasServing whether the member still served when the preparation ended
     *
     */
    public record Preparation(
            Optional<String> backup, DataSource source, Optional<ClusterId> stagedCluster, boolean wasServing) {}

    private final Optional<DataDirectory> data;
    private Optional<Preparation> preparation = Optional.empty();

    /**
     * Creates an instance without accessing the disk.
     *
     * @param data etcd's data directory, or empty if its location is unknown
     */
    public RebuildParticipant(Optional<DataDirectory> data) {
        this.data = data;
    }

    public void setPrepared(Preparation prepared) {
        preparation = Optional.of(prepared);
    }

    /** Returns the preparation and forgets it. Returns empty if another operation has replaced its staged data. */
    public Optional<Preparation> takePreparation() {
        Optional<Preparation> taken = preparation;
        preparation = Optional.empty();
        return taken.filter(prepared ->
                prepared.stagedCluster().isEmpty() || prepared.stagedCluster().equals(stagedCluster()));
    }

    private Optional<ClusterId> stagedCluster() {
        return data.flatMap(
                directory -> LocalData.read(directory.staging().walPath()).cluster());
    }

    /** Durably prevents etcd from starting, until this host is released or gets new data. */
    public void blockStart(String source) throws IOException {
        data.orElseThrow(() -> new IOException("cannot determine etcd's data directory"))
                .blockStartForRebuild(source);
    }

    /** Returns the name of the member for whose rebuild etcd is kept from starting, if it is. */
    public Optional<String> awaitedRebuild() throws IOException {
        return data.isPresent() ? data.get().awaitedRebuild() : Optional.empty();
    }

    /** Returns whether only the start inhibitor keeps an etcd without data from starting. */
    public boolean holdsBackEmptyMember() throws IOException {
        return awaitedRebuild().isPresent()
                && LocalData.read(data.orElseThrow().walPath()).state() == LocalData.State.ABSENT;
    }

    /** Discards the preparation, and allows etcd to start. Does nothing on a host that takes part in no rebuild. */
    public void release() throws IOException {
        boolean staged = takePreparation().flatMap(Preparation::stagedCluster).isPresent();
        if (data.isPresent()) {
            data.get().releaseFromRebuild();
            if (staged) {
                data.get().deleteStaging();
            }
        }
    }
}
