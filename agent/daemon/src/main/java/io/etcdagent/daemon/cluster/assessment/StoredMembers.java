package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.MvccStore;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads the members from etcd's data, for an agent that has never reached the cluster. Thread-safe. */
public final class StoredMembers {

    /**
     * The members according to etcd's data, and the one that the data belongs to.
     *
     * @param blank whether the data ends before the first election
     */
    public record StoredCluster(MemberList members, MemberId owner, boolean blank) {}

    private static final Logger log = LoggerFactory.getLogger(StoredMembers.class);

    /** Whether a read is in progress. One that hangs on the disk cannot be interrupted, so no other may start. */
    private final AtomicBoolean reading = new AtomicBoolean();

    /** Reads etcd's data, and may block. Missing client URLs are guessed from the local endpoint. */
    public Optional<StoredCluster> read(LocalMember settings, URI localEndpoint) {
        if (!reading.compareAndSet(false, true)) {
            return Optional.empty();
        }
        try {
            Path dataDirectory = settings.settings().dataDirectory().value();
            Path walDirectory = settings.settings().walDirectory().value();
            LocalData data = LocalData.read(walDirectory);
            if (data.state() != LocalData.State.PRESENT
                    || data.cluster().isEmpty()
                    || data.member().isEmpty()) {
                return Optional.empty();
            }
            List<Member> members =
                    MvccStore.read(MemberFiles.databaseFile(dataDirectory), StoredMembers::readMembers).value().stream()
                            .map(stored -> toMember(stored, settings, localEndpoint))
                            .toList();
            MemberList list = new MemberList(data.cluster().get(), members);
            // Other data says nothing about the cluster that this host is meant for. Debian's package leaves a cluster
            // of one.
            return list.find(data.member().get())
                    .filter(owner -> (members.size() > 1
                                    || settings.initialPeers().isEmpty())
                            && ConfiguredMember.of(settings, Optional.empty()).sharesPeerUrl(owner))
                    .map(owner ->
                            new StoredCluster(list, owner.id(), DataContents.isBlank(dataDirectory, walDirectory)));
        } catch (IOException | CorruptionException | IllegalArgumentException e) {
            log.debug("Cannot read the members from etcd's data: {}", e.getMessage());
            return Optional.empty();
        } finally {
            reading.set(false);
        }
    }

    /**
     * Counts all members of a 3.5 cluster as voters. Up to 3.5.19, a promotion does not reach the database (etcd-io/etcd#19557), so
     * every member that has joined or was recovered is a learner there.
     */
    private static List<StoredMember> readMembers(MvccStore store) throws IOException, CorruptionException {
        boolean unreliable = store.clusterVersion()
                .filter(version -> version.startsWith("3.5."))
                .isPresent();
        return store.members().members().stream()
                .map(member -> unreliable
                        ? new StoredMember(member.id(), member.name(), member.peerUrls(), member.clientUrls(), false)
                        : member)
                .toList();
    }

    /**
     * Converts a stored member, and guesses what it lacks. etcd 3.5.16 stores no client URLs, and no name for a member
     * that was added after the bootstrap.
     */
    private static Member toMember(StoredMember stored, LocalMember settings, URI localEndpoint) {
        Member member = Member.parse(
                MemberId.parse(stored.id()), stored.name(), stored.peerUrls(), stored.clientUrls(), stored.learner());
        if (!member.clientUrls().isEmpty() || member.peerUrls().isEmpty()) {
            return member;
        }
        URI peerUrl = member.peerUrls().get(0);
        return new Member(
                member.id(),
                member.isStarted() ? member.name() : settings.nameOfInitialMember(peerUrl),
                member.peerUrls(),
                List.of(LocalMember.guessClientUrl(peerUrl, localEndpoint)),
                member.learner());
    }

    /**
     * Returns the members of a database file that are neither on this host nor on that of a listed member. A restore by
     * etcd 3.4 leaves the previous members in the file, so an unknown ID alone proves nothing.
     */
    public static List<Member> findUnlisted(
            List<Member> stored, List<Member> listed, Optional<ConfiguredMember> local) {
        return stored.stream()
                .filter(member -> !member.peerUrls().isEmpty())
                .filter(member -> local.isEmpty() || !isLocal(member, local.get()))
                .filter(member -> listed.stream()
                        .noneMatch(entry -> entry.id().equals(member.id())
                                || entry.hostName().equals(member.hostName())
                                || !Collections.disjoint(entry.peerUrls(), member.peerUrls())))
                .toList();
    }

    /** Returns whether the entry is this host's own. A restore without --initial-cluster lists that at localhost. */
    private static boolean isLocal(Member stored, ConfiguredMember local) {
        return local.sharesPeerUrl(stored)
                || local.name().equals(stored.name())
                || (EtcdSettings.isLoopbackOrWildcard(stored.peerUrls())
                        && !EtcdSettings.isLoopbackOrWildcard(local.peerUrls()));
    }
}
