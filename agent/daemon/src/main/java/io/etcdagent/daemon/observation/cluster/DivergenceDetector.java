package io.etcdagent.daemon.observation.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KvHash;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds a member whose data differs from that of the others, although it follows the same log. etcd's own corruption
 * check is off by default.
 *
 * <p>The revisions that every status carries raise a suspicion, and hashes decide it. A hash reads the whole database,
 * so it is requested only when the revisions contradict the last result, and on a thread of its own. A result stands
 * while the member is down, and is saved, because a rebuild must not choose that member after a reboot either.
 */
public final class DivergenceDetector implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(DivergenceDetector.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** The delay after a comparison doubles for as long as comparisons change nothing. */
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
                            .map(member -> Finding.of(Symptom.DIVERGED, member, peers, 0))
                            .toList());
        }
    }

    /** Members with the same data. */
    private record Group(List<MemberId> members) {}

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

    /** Confined to the health monitor's thread. */
    private final RevisionHistory history = new RevisionHistory();

    private final AtomicReference<Optional<ClusterView>> request = new AtomicReference<>(Optional.empty());
    private volatile Verdict verdict;
    private volatile Deadline nextComparison;

    /** Confined to the loop thread. */
    private Duration delay = MIN_DELAY;

    public DivergenceDetector(EtcdConnections connections, Path stateDirectory, Time time) {
        this.file = new StateFile<>(stateDirectory.resolve("divergence.json"), Saved.class);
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
        boolean contradicted = history.differences().entrySet().stream()
                .anyMatch(pair -> pair.getValue() != current.separates(pair.getKey()));
        if (contradicted && nextComparison.isExpired()) {
            history.clear();
            request.set(Optional.of(view));
            loop.wake();
        }
        return view.withFindings(applicableFindings(current, view));
    }

    /** A replaced member has a new ID, and a rebuilt cluster too. */
    private static List<Finding> applicableFindings(Verdict verdict, ClusterView view) {
        return verdict.findings().stream()
                .filter(finding -> verdict.cluster().equals(view.members().map(MemberList::clusterId)))
                .filter(finding -> finding.suspects(view).stream()
                        .allMatch(id -> view.find(id).isPresent()))
                .toList();
    }

    /** A member that was rolled back is already reported, and may not follow the same log. A learner serves no hash. */
    private static List<MemberObservation> comparableMembers(ClusterView view) {
        return view.observations().stream()
                .filter(member -> view.isServing(member.member())
                        && !view.rolledBackMembers().containsKey(member.member().id()))
                .filter(member ->
                        !member.member().learner() && view.dataLoss().cluster().isEmpty())
                .toList();
    }

    private Duration poll() {
        ClusterView view = request.getAndSet(Optional.empty()).orElse(null);
        if (view != null) {
            nextComparison = time.after(MAX_DELAY);
            List<Finding> before = verdict.findings();
            try {
                compare(view);
            } catch (EtcdException e) {
                log.info("Cannot compare the members' data: {}", e.getMessage());
            }
            delay = verdict.findings().equals(before)
                    ? Collections.min(List.of(delay.multipliedBy(2), MAX_DELAY))
                    : MIN_DELAY;
            nextComparison = time.after(delay);
        }
        return MAX_DELAY;
    }

    private void compare(ClusterView view) throws EtcdException {
        List<MemberObservation> members = comparableMembers(view);
        List<Group> groups = group(members);
        // A difference must show twice.
        if (groups.isEmpty() || (groups.size() > 1 && !groups.equals(group(members)))) {
            log.info("The comparison of the members' data was inconclusive");
            return;
        }
        List<MemberId> compared =
                groups.stream().flatMap(group -> group.members().stream()).toList();
        List<Finding> findings = new ArrayList<>(applicableFindings(verdict, view));
        findings.removeIf(finding -> compared.containsAll(finding.suspects(view)));
        findings.addAll(judge(groups, view));
        log.info("Compared the members' data: {}", groups.size() == 1 ? "it is the same" : "it differs");
        ClusterId cluster = view.members().orElseThrow().clusterId();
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

    private static List<Finding> judge(List<Group> groups, ClusterView view) {
        MemberList list = view.members().orElseThrow();
        Group majority = groups.stream()
                .filter(group -> list.voters().stream()
                                .filter(voter -> group.members().contains(voter.id()))
                                .count()
                        >= list.quorum())
                .findFirst()
                .orElse(null);
        Group reference = majority == null ? groups.get(0) : majority;
        List<MemberId> others = groups.stream()
                .filter(group -> !group.equals(reference))
                .flatMap(group -> group.members().stream())
                .toList();
        if (majority != null || others.isEmpty()) {
            return others.stream()
                    .map(member -> Finding.of(Symptom.DIVERGED, member, reference.members(), 0))
                    .toList();
        }
        return reference.members().stream()
                .map(member -> Finding.of(Symptom.DIVERGED_WITHOUT_MAJORITY, member, others, 0))
                .toList();
    }

    /** Groups the members by their data, or returns an empty list if it is not comparable now. */
    private List<Group> group(List<MemberObservation> members) throws EtcdException {
        List<KvHash> hashes = readHashes(
                members,
                readStatuses(members).stream()
                        .mapToLong(MemberStatus::revision)
                        .min()
                        .orElse(0));
        Map<Long, List<MemberId>> byHash = new LinkedHashMap<>();
        for (int i = 0; i < hashes.size(); i++) {
            byHash.computeIfAbsent(hashes.get(i).hash(), key -> new ArrayList<>())
                    .add(members.get(i).member().id());
        }
        List<Group> byReads = byHash.size() > 1 ? List.of() : groupByReads(members);
        return byReads.isEmpty() ? byHash.values().stream().map(Group::new).toList() : byReads;
    }

    /**
     * A linearizable read never returns a lower revision than an earlier one, whichever members serve them. That proves
     * what hashes cannot: that a member has missed only the latest writes, or is behind what the others have compacted.
     * It also needs no permission to hash.
     *
     * @return an empty list if no member is behind
     */
    private List<Group> groupByReads(List<MemberObservation> members) throws EtcdException {
        Set<MemberId> behind = new TreeSet<>();
        long highest = 0;
        for (int round = 0; round < 2; round++) {
            for (MemberObservation member : members) {
                long revision = connections.get(member.endpoint().orElseThrow()).revision(CALL_TIMEOUT);
                if (revision < highest) {
                    behind.add(member.member().id());
                }
                highest = Math.max(highest, revision);
            }
        }
        List<MemberId> others = members.stream()
                .map(member -> member.member().id())
                .filter(id -> !behind.contains(id))
                .toList();
        return behind.isEmpty() ? List.of() : List.of(new Group(others), new Group(List.copyOf(behind)));
    }

    private List<MemberStatus> readStatuses(List<MemberObservation> members) throws EtcdException {
        List<MemberStatus> statuses = new ArrayList<>();
        for (MemberObservation member : members) {
            MemberStatus status =
                    connections.get(member.endpoint().orElseThrow()).status(CALL_TIMEOUT);
            MemberStatus probed = member.status().orElseThrow();
            if (!status.memberId().equals(probed.memberId())
                    || !status.clusterId().equals(probed.clusterId())
                    || status.raftTerm() != probed.raftTerm()) {
                throw new EtcdException(
                        EtcdException.Kind.REFUSED,
                        "the state of " + member.member().label() + " has changed");
            }
            statuses.add(status);
        }
        return statuses;
    }

    /** Returns an empty list unless all hashes cover the same revisions. */
    private List<KvHash> readHashes(List<MemberObservation> members, long revision) {
        List<KvHash> hashes = new ArrayList<>();
        try {
            for (MemberObservation member : members) {
                hashes.add(connections
                        .get(member.endpoint().orElseThrow())
                        .hashKv(revision, member.status().orElseThrow().fullScanTimeout()));
            }
        } catch (EtcdException e) {
            log.info("Cannot hash the members' data: {}", e.getMessage());
            return List.of();
        }
        return hashes.stream().allMatch(hash -> hash.isComparableTo(hashes.get(0))) ? hashes : List.of();
    }

    @Override
    public void close() {
        loop.close();
    }
}
