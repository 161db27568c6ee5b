package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import java.net.URI;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Collects the facts for {@link UniqueWrites}. Thread-safe.
 *
 * @param config returns etcd's settings, if they are available
 */
public record DataInspector(
        Supplier<Optional<LocalMember>> config,
        EtcdConnections connections,
        Keys keys,
        Function<ClusterId, Mark> highWaterMark) {

    private static final Logger log = LoggerFactory.getLogger(DataInspector.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    public DataContents read() {
        return config.get()
                .map(LocalMember::settings)
                .map(settings -> DataContents.read(
                        settings.dataDirectory().value(),
                        settings.walDirectory().value(),
                        keys))
                .orElse(DataContents.UNKNOWN);
    }

    /** Compares the local data with a cluster, which need not be this agent's own. */
    public UniqueWrites compare(HealthObservation host, ClusterView target) {
        if (target.quorum() != Quorum.SERVING) {
            return UniqueWrites.possible("they cannot be compared without a quorum");
        }
        if (target.isLocalMemberServing()) {
            return UniqueWrites.ofDivergence(target).orElse(UniqueWrites.NONE);
        }
        MemberList list = target.members().orElseThrow();
        List<URI> peerUrls = config.get().map(LocalMember::peerUrls).orElse(List.of());
        boolean listsHost = list.members().stream()
                .anyMatch(member -> member.isStarted() && !Collections.disjoint(member.peerUrls(), peerUrls));
        // If the agent's own cluster is behind the mark, the rollback detector reports that.
        long reachedIndex = host.cluster().members().equals(target.members())
                ? 0
                : highWaterMark.apply(list.clusterId()).index();
        DataContents data = read();
        boolean foreign = data.owner().isForeignTo(target);
        return UniqueWrites.of(
                data,
                host,
                new UniqueWrites.Target(
                        target,
                        listsHost,
                        foreign ? tryReadRecord(target) : Optional.empty(),
                        reachedIndex,
                        foreign ? readRevision(target) : OptionalLong.empty()));
    }

    private OptionalLong readRevision(ClusterView target) {
        try {
            return OptionalLong.of(
                    connections.get(target.servingEndpoints().get(0)).revision(CALL_TIMEOUT));
        } catch (EtcdException e) {
            log.warn("Cannot read the revision: {}", e.getMessage());
            return OptionalLong.empty();
        }
    }

    private Optional<RebuildRecord> tryReadRecord(ClusterView target) {
        try {
            return readRecord(target);
        } catch (EtcdException e) {
            log.warn("Cannot read {}: {}", keys.rebuild(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Returns the record of the rebuild that has created a cluster, which must have a quorum. */
    public Optional<RebuildRecord> readRecord(ClusterView target) throws EtcdException {
        String clusterId = target.clusterId().orElseThrow().hex();
        return connections
                .get(target.servingEndpoints().get(0))
                .get(keys.rebuild(), CALL_TIMEOUT)
                .flatMap(RebuildRecord.FORMAT::tryRead)
                .filter(record -> record.clusterId().equals(clusterId));
    }
}
