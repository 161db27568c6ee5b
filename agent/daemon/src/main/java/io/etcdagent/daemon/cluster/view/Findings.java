package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.FailureTolerance;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * All that is known to be wrong with the members: what this agent has measured, what it has concluded, and what the other
 * agents have published. Any client of etcd can forge the last, so this is for reports and advice. {@code LayersTest} keeps
 * it from the gates, which get only the {@link LostFiles}.
 *
 * @param all in the order of their {@link Rank}
 */
public record Findings(ClusterView view, List<Finding> all) {

    /** Starts from the measurements. */
    public static Findings of(ClusterView view) {
        return new Findings(view, view.ownFindings());
    }

    /** Returns a copy with conclusions or published findings added. */
    public Findings with(List<Finding> additional) {
        return additional.isEmpty()
                ? this
                : new Findings(
                        view,
                        Finding.rank(
                                Stream.concat(stream(), additional.stream()).toList(), view));
    }

    /** Returns what this agent has concluded from its measurements, such as a change of etcd's settings. */
    public List<Finding> conclusions() {
        return stream()
                .filter(finding -> !finding.isReported() && !view.ownFindings().contains(finding))
                .toList();
    }

    public Stream<Finding> stream() {
        return all.stream();
    }

    public boolean has(Symptom symptom) {
        return stream().anyMatch(finding -> finding.symptom() == symptom);
    }

    /** Returns the findings that point to the member. */
    public Stream<Finding> about(Member member) {
        return stream().filter(finding -> finding.suspects(view).contains(member.id()));
    }

    public LostFiles lostFiles() {
        return new LostFiles(
                stream().filter(finding -> finding.symptom().isLossOfFiles()).toList());
    }

    /**
     * Returns whether the rollback detector or any agent says that the member was rolled back. A finding also covers a member
     * that has not been started since, or whose only sign is etcd's panic.
     */
    public boolean isRolledBack(Member member) {
        return view.rolledBackMembers().containsKey(member.id())
                || about(member).anyMatch(finding -> finding.id() == DiagnosisId.ROLLED_BACK);
    }

    /**
     * Returns whether the local member does not serve, keeps exiting, or is to blame for failing connections, according to
     * any agent. A member that is merely slow is not unwell.
     */
    public boolean isLocalMemberUnwell() {
        Member local = view.localMember().orElse(null);
        return local == null
                || !view.isServing(local)
                || stream().filter(finding -> !finding.isWarning(view)).anyMatch(finding -> switch (finding.symptom()) {
                    case CERTIFICATE_REJECTED -> finding.involves(local.id());
                    case CRASHING, ETCD_CANNOT_CONNECT, DISCONNECTED ->
                        finding.suspects(view).contains(local.id());
                    default ->
                        finding.is(Symptom.Category.CONNECTION)
                                && finding.suspects(view).contains(local.id());
                });
    }

    /** Returns what has changed on this host since its member last worked. */
    public Optional<Finding> localChange() {
        return stream()
                .filter(finding -> finding.symptom() == Symptom.CHANGED && !finding.isReported())
                .findFirst();
    }

    /**
     * Returns what slows down the leader, provided that all members respond. Every write waits for the leader, so that
     * explains the reads that time out, and even what looks like a lost quorum.
     */
    public Optional<Finding> slowLeader() {
        return stream().filter(finding -> finding.slowsLeader(view)).findFirst();
    }

    /** Returns the finding that says why there is no quorum, although enough voters run. */
    public Optional<Finding> quorumLossCause() {
        if (view.waitsForOthers()
                || view.localMember()
                        .filter(local -> view.liveness(local) == Liveness.ALIVE)
                        .isEmpty()) {
            return Optional.empty();
        }
        // Neither a voter that is down nor one with other data keeps the running ones from electing a leader.
        return stream()
                .filter(finding -> finding.symptom() != Symptom.DOWN && finding.id() != DiagnosisId.DIVERGED)
                .filter(finding -> finding.rank(view).harm() == Rank.Harm.OUTAGE)
                .findFirst();
    }

    /** Returns why the local member does not serve, or would not, because of its host or the network. */
    public Optional<Finding> localFault() {
        return view.ownFindings().stream().filter(this::isLocalFault).findFirst();
    }

    private boolean isLocalFault(Finding finding) {
        boolean suspected =
                view.localId().filter(finding.suspects(view)::contains).isPresent();
        return switch (finding.symptom()) {
            case FROZEN, DISK_HUNG, ETCD_CANNOT_CONNECT -> suspected;
            case DISCONNECTED ->
                view.localMember()
                        .filter(local -> finding.explainsOutageOf(local, view))
                        .isPresent();
            case PEER_URL_MISMATCH -> suspected && !view.waitsForOthers();
            // No amount of resources makes up for members that are down.
            case OPEN_FILES, SLOW_DISK, CPU_STARVED, OVERLOADED -> suspected && view.quorum() != Quorum.LOST;
            // A single peer may just have moved, in which case it connects to this member instead.
            case REFUSED, NOT_A_PEER_PORT -> suspected && finding.isOutboundFailure();
            default ->
                finding.isOutboundFailure()
                        ? suspected || isNeeded(finding.peers())
                        : suspected && finding.source().clientPort();
        };
    }

    /** Returns whether the local member could not serve without a connection to these peers. */
    private boolean isNeeded(List<MemberId> peers) {
        MemberList list = view.members().orElseThrow();
        return list.voters().size() - peers.size() < list.quorum()
                || view.statuses().anyMatch(status -> status.isLeader() && peers.contains(status.memberId()));
    }

    public FailureTolerance failureTolerance() {
        return RemainingQuorum.of(view).failureTolerance(all);
    }
}
