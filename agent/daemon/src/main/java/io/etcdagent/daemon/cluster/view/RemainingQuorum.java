package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.protocol.FailureTolerance;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Decides whether the remaining voters would keep a quorum if some voters stop. They do if one of them could lead: it must be
 * connected to enough working voters, which need not be connected to each other. The agent's own operations require {@link
 * Answer#YES}. The guard, which delays the restarts and reboots of other programs, blocks them only on {@link Answer#NO}.
 *
 * <p>The answer rests only on this agent's own measurements, never on the findings that other agents publish in etcd.
 *
 * @param voters the voters that would remain
 * @param required the quorum size. As in etcd, it depends on all listed voters, including unstarted and dead ones
 */
public record RemainingQuorum(ClusterView cluster, List<Member> voters, int required) {

    /** Whether a quorum, a voter or a link works. In ascending order, so that the weaker of two answers is the smaller. */
    public enum Answer {
        /** It is proven not to work. */
        NO,
        UNKNOWN,
        YES
    }

    /** Starts from all voters of the cluster's member list. */
    public static RemainingQuorum of(ClusterView cluster) {
        return cluster.members().map(list -> of(cluster, list)).orElse(new RemainingQuorum(cluster, List.of(), 1));
    }

    /** Starts from all voters of a list, which may be the one that a removal would leave. */
    public static RemainingQuorum of(ClusterView cluster, MemberList list) {
        return new RemainingQuorum(cluster, list.voters(), list.quorum());
    }

    /** Takes away a member that stops. It stays listed, so the quorum size is unchanged. */
    public RemainingQuorum without(MemberId stopped) {
        return without(voter -> voter.id().equals(stopped));
    }

    public RemainingQuorum without(Predicate<Member> stopped) {
        return new RemainingQuorum(
                cluster, voters.stream().filter(stopped.negate()).toList(), required);
    }

    /** Returns whether these voters are known to keep a quorum if a new voter is added to the member list but never starts. */
    public boolean toleratesUnstartedVoter() {
        return new RemainingQuorum(cluster, voters, (voters.size() + 1) / 2 + 1).answer() == Answer.YES;
    }

    /** Returns a copy that counts a serving voter despite lost writes, which do not affect availability. */
    public RemainingQuorum ignoringDataLoss() {
        return new RemainingQuorum(cluster.with(copy -> copy.dataLoss(DataLoss.NONE)), voters, required);
    }

    public Answer answer() {
        if (hasQuorum(Answer.YES)) {
            return Answer.YES;
        }
        return cluster.members().isEmpty() || hasQuorum(Answer.UNKNOWN) ? Answer.UNKNOWN : Answer.NO;
    }

    private boolean hasQuorum(Answer atLeast) {
        List<Member> working = working(atLeast);
        return working.stream().anyMatch(leader -> countVotes(leader, working, atLeast) >= required);
    }

    private List<Member> working(Answer atLeast) {
        return voters.stream()
                .filter(voter -> works(voter).compareTo(atLeast) >= 0)
                .toList();
    }

    /** Counts the working voters, including the leader, whose link to the leader rates at least the given answer. */
    private long countVotes(Member leader, List<Member> working, Answer atLeast) {
        return working.stream()
                .filter(voter -> linkWorks(leader, voter).compareTo(atLeast) >= 0)
                .count();
    }

    /**
     * Returns whether a voter takes part in the quorum. A response to a status request is no proof, because etcd answers from
     * memory, even if its disk hangs or its messages do not reach the leader.
     */
    public Answer works(Member voter) {
        if (cluster.isHealthy(voter)) {
            return Answer.YES;
        }
        if (!seemsDown(voter)) {
            return Answer.UNKNOWN;
        }
        // A voter that serves linearizable reads proves that a quorum exists. If fewer voters than a quorum seem to be
        // up, some observation is wrong, so any voter whose process is alive may be working.
        MemberList list = cluster.members().orElseThrow();
        boolean contradicted = !cluster.servingVoters().isEmpty()
                && list.voters().stream().filter(other -> !seemsDown(other)).count() < list.quorum();
        return contradicted && cluster.liveness(voter) == Liveness.ALIVE ? Answer.UNKNOWN : Answer.NO;
    }

    /**
     * Returns whether the voter is not ready, or fails a read while another one serves. A failed read says nothing
     * about one member if it fails on all, as during an election or a CORRUPT alarm.
     */
    private boolean seemsDown(Member voter) {
        MemberObservation observation = cluster.observation(voter.id()).orElse(null);
        return observation == null
                || !observation.isReady()
                || (observation.readFailure().isPresent()
                        && !cluster.servingVoters().isEmpty());
    }

    /**
     * Returns whether the link between two members works, which is assumed unless etcd reports it as lost. Only reports from
     * both ends prove the loss: a single report can be outdated, and Raft gets by with connections in one direction.
     */
    private Answer linkWorks(Member first, Member second) {
        long reportingEnds = lostLinks()
                .filter(link -> joins(link, first, second) || joins(link, second, first))
                .mapToLong(link -> link.detail() instanceof Detail.ReportingEnds ends ? ends.number() : 0)
                .sum();
        if (reportingEnds == 0) {
            return Answer.YES;
        }
        return reportingEnds == 1 ? Answer.UNKNOWN : Answer.NO;
    }

    private static boolean joins(Finding link, Member from, Member to) {
        return link.member().equals(from.id()) && link.peers().contains(to.id());
    }

    /** Returns the findings about the links between the remaining voters. */
    public Stream<Finding> lostLinks() {
        return cluster.ownFindings().stream()
                .filter(finding -> finding.symptom() == Symptom.DISCONNECTED)
                .filter(link -> remains(link.member()) && link.peers().stream().allMatch(this::remains));
    }

    private boolean remains(MemberId id) {
        return voters.stream().anyMatch(voter -> voter.id().equals(id));
    }

    /** Returns the serving voter that is connected to the most others, and among those has applied the most. */
    public Optional<MemberObservation> bestLeader() {
        List<Member> serving = voters.stream().filter(cluster::isServing).toList();
        return serving.stream()
                .filter(voter -> !cluster.isDiverged(voter))
                .max(Comparator.comparingLong((Member leader) -> countVotes(leader, serving, Answer.YES))
                        .thenComparingLong(leader -> cluster.status(leader.id())
                                .map(MemberStatus::raftAppliedIndex)
                                .orElse(0L)))
                .flatMap(leader -> cluster.observation(leader.id()));
    }

    /** Returns whether one of the healthy voters could lead without cutting off another. */
    public boolean staysConnected() {
        List<Member> healthy = working(Answer.YES);
        return healthy.isEmpty() || new RemainingQuorum(cluster, healthy, healthy.size()).answer() == Answer.YES;
    }

    /**
     * Returns how many more voters may fail, whichever they are. Counts only the voters that are expected to reconnect and to
     * survive a restart.
     *
     * @param findings what speaks against that. No gate uses the result, so they may be those of other agents
     */
    public FailureTolerance failureTolerance(List<Finding> findings) {
        List<Member> reliable = voters.stream()
                .filter(voter -> cluster.problems(voter).isEmpty())
                .filter(voter -> findings.stream().noneMatch(finding -> makesUnreliable(finding, voter)))
                .toList();
        RemainingQuorum quorum = new RemainingQuorum(cluster, reliable, required).ignoringDataLoss();
        int failures = Math.max(0, reliable.size() - required);
        while (failures > 0 && !quorum.survives(failures, 0)) {
            failures--;
        }
        return new FailureTolerance(failures, voters.size(), reliable.size());
    }

    private boolean makesUnreliable(Finding finding, Member voter) {
        return finding.suspects(cluster).contains(voter.id())
                && !finding.isWarning(cluster)
                && (finding.is(Symptom.Category.CONNECTION)
                        || finding.is(Symptom.Category.FAULT)
                        || finding.symptom().isLossOfFiles()
                        || finding.symptom() == Symptom.ETCD_CANNOT_CONNECT
                        || finding.symptom() == Symptom.FLAPPING);
    }

    /**
     * Returns whether the quorum survives the loss of any {@code failures} voters at index {@code from} or later. If no link is
     * lost, no combinations are tried: the caller must have checked that enough voters would remain.
     */
    private boolean survives(int failures, int from) {
        if (failures == 0 || lostLinks().findAny().isEmpty()) {
            return answer() == Answer.YES;
        }
        for (int index = from; index < voters.size(); index++) {
            if (!without(voters.get(index).id()).survives(failures - 1, index)) {
                return false;
            }
        }
        return true;
    }

    /** Returns one or more sentences with the numbers that were compared, and the lost links if they matter. */
    public String describe() {
        int healthy = working(Answer.YES).size();
        String count = (healthy == 1 ? "1 healthy voter" : healthy + " healthy voters") + " would remain; "
                + (required == 1 ? "1 is" : required + " are") + " required.";
        if (healthy < required) {
            return (healthy == 0 ? "" : "Only ") + count;
        }
        return answer() == Answer.YES ? count : "The remaining voters could not elect a leader. " + describeLostLinks();
    }

    /** Returns a sentence for each lost link, or an empty string. */
    public String describeLostLinks() {
        return String.join(
                " ", lostLinks().map(link -> link.describeWithSource(cluster)).toList());
    }
}
