package io.etcdagent.daemon.cluster.history;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds a member whose data differs from that of the others, although it follows the same log. etcd's own corruption
 * check is off by default.
 *
 * <p>A member is blamed only if it differs from a majority whose members are proven equal to each other.
 *
 * <p>The revisions that every status carries raise a suspicion, and hashes decide it. A hash reads the whole database,
 * so it is requested only when the revisions contradict the last result, and on a thread of its own. A result stands
 * while the member is down, and is saved, because a rebuild must not choose that member after a reboot either.
 */
public final class DivergenceDetector implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(DivergenceDetector.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** The initial delay between comparisons. It doubles for as long as they change nothing. */
    private static final Duration MIN_DELAY = Duration.ofSeconds(5);

    private static final Duration MAX_DELAY = Duration.ofMinutes(10);

    /**
     * The content of {@code divergence.json}, with IDs in hexadecimal.
     *
     * @param diverged the members that disagree with the majority
     */
    @Json
    public record Saved(String clusterId, List<String> diverged, List<String> majority) {

        private Verdict toVerdict() {
            List<MemberId> peers = majority.stream().map(MemberId::parse).toList();
            List<MemberId> members = diverged.stream().map(MemberId::parse).toList();
            return new Verdict(
                    Optional.of(ClusterId.parse(clusterId)),
                    List.of(new Group(peers), new Group(members)),
                    members.stream()
                            .map(member -> Finding.of(Symptom.DIVERGED, member, peers))
                            .toList());
        }
    }

    /** Members that are proven to have the same data. */
    private record Group(List<MemberId> members) {
        boolean isMajorityOf(ClusterView view) {
            return members.size() >= view.members().orElseThrow().quorum();
        }
    }

    /** What is proven about the data of two members. */
    private enum Relation {
        EQUAL,
        DIFFERENT,
        UNKNOWN
    }

    /** The last comparison, and the findings of this and earlier ones. */
    private record Verdict(Optional<ClusterId> cluster, List<Group> groups, List<Finding> findings) {

        boolean separates(RevisionHistory.Pair pair) {
            return groups.stream()
                            .filter(group -> group.members().contains(pair.first())
                                    || group.members().contains(pair.second()))
                            .count()
                    > 1;
        }
    }

    private final EtcdConnections connections;
    private final StateFile<Saved> file;
    private final Time time;
    private final Loop loop;

    /** How the members' revisions compared in recent checks. Confined to the health monitor's thread. */
    private final RevisionHistory history = new RevisionHistory();

    private final AtomicReference<Optional<ClusterView>> request = new AtomicReference<>(Optional.empty());
    private volatile Verdict verdict;
    private volatile Deadline nextComparison;

    /** The current delay between comparisons. Confined to the loop thread. */
    private Duration delay = MIN_DELAY;

    public DivergenceDetector(EtcdConnections connections, Path stateDirectory, Time time) {
        this.file = new StateFile<>(stateDirectory.resolve("divergence.json"), StoredFormat.DIVERGENCE, Saved.class);
        this.verdict = file.read(Saved::toVerdict).orElse(new Verdict(Optional.empty(), List.of(), List.of()));
        this.connections = connections;
        this.time = time;
        this.loop = new Loop("divergence", this::poll, time);
        this.nextComparison = time.after(Duration.ZERO);
    }

    public void start() {
        loop.start();
    }

    /** Records a health check, and returns it with the divergences that are known. Does not block. */
    public ClusterView apply(ClusterView view) {
        Verdict current = verdict;
        history.add(comparableMembers(view).stream()
                .map(member -> member.status().orElseThrow())
                .toList());
        List<Finding> findings = applicableFindings(current, view);
        // A finding ends when one of its members is removed, although the remaining ones may still differ.
        boolean stands = findings.equals(current.findings());
        boolean contradicted = history.differences().entrySet().stream()
                .anyMatch(pair -> pair.getValue() != (stands && current.separates(pair.getKey())));
        if ((contradicted || hasReturned(findings, current, view)) && nextComparison.isExpired()) {
            history.clear();
            request.set(Optional.of(view));
            loop.wake();
        }
        return view.withFindings(findings);
    }

    /** Returns whether a suspect that was down during the last comparison is back. It may have been repaired. */
    private static boolean hasReturned(List<Finding> findings, Verdict verdict, ClusterView view) {
        return findings.stream()
                .flatMap(finding -> finding.suspects(view).stream())
                .filter(id -> verdict.groups().stream()
                        .noneMatch(group -> group.members().contains(id)))
                .anyMatch(id -> comparableMembers(view).stream()
                        .anyMatch(member -> member.id().equals(id)));
    }

    /** Returns the findings about the current cluster and members. A replacement or a rebuild changes the ID. */
    private static List<Finding> applicableFindings(Verdict verdict, ClusterView view) {
        return verdict.findings().stream()
                .filter(finding -> verdict.cluster().equals(view.clusterId()))
                .filter(finding -> finding.suspects(view).stream()
                        .allMatch(id -> view.find(id).isPresent()))
                .toList();
    }

    /**
     * Returns the members whose data can be compared: the serving voters, or none if the cluster has lost writes. A
     * rolled-back member is left out, because it is already reported and may follow another log. Learners serve no
     * hash.
     */
    private static List<MemberObservation> comparableMembers(ClusterView view) {
        return view.observations().stream()
                .filter(member -> view.isServing(member.member())
                        && !view.rolledBackMembers().containsKey(member.id()))
                .filter(member ->
                        !member.member().learner() && view.dataLoss().cluster().isEmpty())
                .toList();
    }

    private Duration poll() {
        ClusterView view = request.getAndSet(Optional.empty()).orElse(null);
        if (view != null) {
            nextComparison = time.after(MAX_DELAY);
            List<Group> before = verdict.groups();
            try {
                compare(view);
            } catch (EtcdException e) {
                log.info("Cannot compare the members' data: {}", e.getMessage());
            }
            delay = verdict.groups().equals(before)
                    ? Collections.min(List.of(delay.multipliedBy(2), MAX_DELAY))
                    : MIN_DELAY;
            nextComparison = time.after(delay);
        }
        return MAX_DELAY;
    }

    private void compare(ClusterView view) throws EtcdException {
        List<Group> groups = group(view);
        // A difference must show twice.
        if (groups.isEmpty() || (groups.size() > 1 && !groups.equals(group(view)))) {
            log.info("The comparison of the members' data was inconclusive");
            return;
        }
        List<MemberId> compared =
                groups.stream().flatMap(group -> group.members().stream()).toList();
        List<Finding> findings = new ArrayList<>(applicableFindings(verdict, view));
        findings.removeIf(finding -> compared.containsAll(finding.suspects(view)));
        findings.addAll(judge(groups, compared, view));
        log.info("Compared the members' data: {}", groups.size() == 1 ? "it is the same" : "it differs");
        ClusterId cluster = view.clusterId().orElseThrow();
        if (!findings.equals(verdict.findings())) {
            List<Finding> proven = findings.stream()
                    .filter(finding -> finding.symptom() == Symptom.DIVERGED)
                    .toList();
            file.write(
                    new Saved(
                            cluster.hex(),
                            proven.stream()
                                    .map(finding -> finding.member().hex())
                                    .toList(),
                            proven.stream()
                                    .flatMap(finding -> finding.peers().stream())
                                    .map(MemberId::hex)
                                    .distinct()
                                    .toList()),
                    "After a restart, the agent has to find the divergence again.");
        }
        verdict = new Verdict(Optional.of(cluster), groups, List.copyOf(findings));
    }

    private static List<Finding> judge(List<Group> groups, List<MemberId> compared, ClusterView view) {
        if (groups.size() == 1) {
            return List.of();
        }
        Group majority = findMajority(groups, view).orElse(null);
        if (majority != null) {
            return compared.stream()
                    .filter(member -> !majority.members().contains(member))
                    .map(member -> Finding.of(Symptom.DIVERGED, member, majority.members()))
                    .toList();
        }
        String revisions = comparableMembers(view).stream()
                .map(member -> member.member().hostName() + " at revision "
                        + member.status().orElseThrow().revision())
                .sorted()
                .collect(Collectors.joining(", "));
        return List.of(
                Finding.of(Symptom.DIVERGED_WITHOUT_MAJORITY, compared.get(0), compared.subList(1, compared.size()))
                        .withClues(new Finding.Clues(List.of(), List.of("Compared " + revisions), Optional.empty())));
    }

    private static Optional<Group> findMajority(List<Group> groups, ClusterView view) {
        return groups.stream().filter(group -> group.isMajorityOf(view)).findFirst();
    }

    /**
     * Groups the members by their data. Beside a majority, only the groups that provably differ from it are returned.
     *
     * @return an empty list if neither a difference nor the equality of all members is proven
     */
    private List<Group> group(ClusterView view) throws EtcdException {
        // Each group is represented by its first member.
        Map<MemberObservation, List<MemberId>> byFirst = new LinkedHashMap<>();
        Set<Set<MemberId>> differentPairs = new HashSet<>();
        for (MemberObservation member : comparableMembers(view)) {
            requireUnchanged(member);
            MemberObservation representative = member;
            for (MemberObservation first : byFirst.keySet()) {
                Relation relation = relate(first, member);
                if (relation == Relation.EQUAL) {
                    representative = first;
                    break;
                }
                if (relation == Relation.DIFFERENT) {
                    differentPairs.add(Set.of(first.id(), member.id()));
                }
            }
            byFirst.computeIfAbsent(representative, key -> new ArrayList<>()).add(member.id());
        }
        List<Group> groups = byFirst.values().stream().map(Group::new).toList();
        if (groups.size() > 1 && differentPairs.isEmpty()) {
            return List.of();
        }
        Group majority = findMajority(groups, view).orElse(null);
        return groups.stream()
                .filter(group -> majority == null
                        || group.equals(majority)
                        || differentPairs.contains(Set.of(
                                group.members().get(0), majority.members().get(0))))
                .toList();
    }

    /**
     * Compares two members. A linearizable read never returns a lower revision than an earlier one, whichever members
     * serve them. So reads can prove a difference, even in the latest writes, across a compaction, or without the
     * permission to hash. Only hashes prove equality: two members may have missed the same number of different writes.
     */
    private Relation relate(MemberObservation first, MemberObservation second) throws EtcdException {
        long before = connection(first).revision(CALL_TIMEOUT);
        long revision = connection(second).revision(CALL_TIMEOUT);
        if (revision < before || connection(first).revision(CALL_TIMEOUT) < revision) {
            return Relation.DIFFERENT;
        }
        try {
            KvHash firstHash = hash(first, revision);
            KvHash secondHash = hash(second, revision);
            if (firstHash.isComparableTo(secondHash)) {
                return firstHash.hash() == secondHash.hash() ? Relation.EQUAL : Relation.DIFFERENT;
            }
        } catch (EtcdException e) {
            log.info("Cannot hash the members' data: {}", e.getMessage());
        }
        return Relation.UNKNOWN;
    }

    /** Hashes up to the revision or, if that is compacted, up to the latest. In an idle cluster, they are the same. */
    private KvHash hash(MemberObservation member, long revision) throws EtcdException {
        Duration timeout = member.status().orElseThrow().fullScanTimeout();
        try {
            return connection(member).hashKv(revision, timeout);
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.COMPACTED) {
                throw e;
            }
            return connection(member).hashKv(0, timeout);
        }
    }

    private void requireUnchanged(MemberObservation member) throws EtcdException {
        MemberStatus status = connection(member).status(CALL_TIMEOUT);
        MemberStatus probed = member.status().orElseThrow();
        if (!status.memberId().equals(probed.memberId())
                || !status.clusterId().equals(probed.clusterId())
                || status.raftTerm() != probed.raftTerm()) {
            throw new EtcdException(
                    EtcdException.Kind.REFUSED,
                    "the state of " + member.member().label() + " has changed");
        }
    }

    private EtcdConnection connection(MemberObservation member) {
        return connections.get(member.endpoint().orElseThrow());
    }

    @Override
    public void close() {
        loop.close();
    }
}
