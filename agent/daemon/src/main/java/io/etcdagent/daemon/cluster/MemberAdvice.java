package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.Connectivity.Flapping;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.UrlHost;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.NextStep.Scope;
import io.etcdagent.protocol.ShellWords;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** Advice about flapping, absent and joining members, shared by the health report, the gates and the diagnosis. */
public final class MemberAdvice {

    /** Matches loopback and wildcard addresses, which other hosts cannot use. */
    private static final Pattern LOOPBACK_OR_WILDCARD =
            Pattern.compile("localhost|127\\.0\\.0\\.1|0\\.0\\.0\\.0|\\[::1?]");

    /** Matches the member names that are safe as a command argument. Names come from etcd and are untrusted. */
    private static final Pattern PLAIN_NAME = Pattern.compile("\\w[\\w.-]*");

    private MemberAdvice() {}

    /** Returns a description of the member's outages, or empty if it is not flapping. */
    public static Optional<String> describeFlapping(ClusterView cluster, Member member) {
        return findFlapping(cluster, member)
                .map(flapping -> member.label() + " is flapping: it lost contact with the cluster " + flapping.outages()
                        + " times in the last " + FlapDetector.WINDOW.toMinutes() + " min"
                        + (flapping.causesElections() ? ", which caused leader elections." : "."));
    }

    /**
     * Returns the steps for a flapping member, or an empty list if it is not flapping. Without pre-vote, a disconnected
     * member increases its term and forces an election when it reconnects. Pre-vote is disabled by default before etcd
     * 3.5.
     */
    public static List<NextStep> flappingSteps(ClusterView cluster, Member member) {
        Flapping flapping = findFlapping(cluster, member).orElse(null);
        if (flapping == null) {
            return List.of();
        }
        List<NextStep> steps = new ArrayList<>();
        steps.add(new NextStep("To check the network link and the load", "ip -s link; journalctl -k -n 50; uptime")
                .on(member.hostName()));
        if (flapping.causesElections()) {
            steps.add(new NextStep(
                            "To prevent the elections, enable pre-vote (ETCD_PRE_VOTE=true). To apply it",
                            "etcd-agentctl restart")
                    .on(member.hostName())
                    .optional());
        }
        return steps;
    }

    private static Optional<Flapping> findFlapping(ClusterView cluster, Member member) {
        return Optional.ofNullable(cluster.connectivity().flapping().get(member.id()));
    }

    /** Returns a description of the member's absence, or empty if it is not absent. */
    public static Optional<String> describeAbsence(ClusterView cluster, Member member) {
        return Optional.ofNullable(cluster.connectivity().absent().get(member.id()))
                .map(duration -> member.label() + " has not responded for at least " + format(duration) + ".");
    }

    private static String format(Duration duration) {
        return duration.toHours() < 2 ? duration.toMinutes() + " min" : duration.toHours() + " h";
    }

    /** Returns the commands that remove or replace an absent member, or an empty list if it is not absent. */
    public static List<NextStep> unreachableMemberSteps(ClusterView cluster, Member member) {
        if (!cluster.connectivity().absent().containsKey(member.id())) {
            return List.of();
        }
        String replace = joinCommand(cluster.servingVoters()) + " --replace " + argument(cluster, member);
        List<NextStep> steps = new ArrayList<>();
        if (cluster.liveness(member) == Liveness.DEAD) {
            // The host is up. If it was reinstalled, its own agent may not know this cluster.
            steps.add(new NextStep("To replace " + member.name() + " if its host was reinstalled", replace)
                    .on(member.hostName()));
        }
        steps.add(new NextStep("To replace " + member.name() + " if its host is permanently lost", replace)
                .on(Scope.NEW_HOST));
        steps.add(
                new NextStep("To remove " + member.name() + " without a replacement", removeCommand(cluster, member)));
        return steps.stream().map(step -> step.onlyIf(Condition.HOST_LOST)).toList();
    }

    /**
     * Returns the steps for a learner or an unstarted member. Promotion and removal are not suggested while an agent is
     * adding the member, because either would make that operation fail.
     */
    public static List<NextStep> joiningSteps(ClusterView cluster, Member member) {
        NextStep remove = new NextStep("To remove " + member.label(), removeCommand(cluster, member));
        Optional<String> joiningHost = cluster.joiningHost().filter(host -> member.learner());
        if (joiningHost.isPresent()) {
            return List.of(
                    new NextStep("To follow the progress of the new member", "etcd-agentctl status")
                            .on(joiningHost.get()),
                    new NextStep("If that host is permanently lost", "etcd-agentctl unlock")
                            .onlyIf(Condition.HOST_LOST));
        }
        if (cluster.liveness(member) != Liveness.ALIVE) {
            return List.of(NextStep.diagnose().on(member.hostName()), remove);
        }
        return List.of(
                new NextStep(
                        "To promote " + member.label(),
                        "etcdctl member promote " + member.id().hex()),
                new NextStep("To remove it instead", "etcd-agentctl leave")
                        .on(member.hostName())
                        .optional());
    }

    /** Returns the steps that resolve the rollback of a member. */
    public static List<NextStep> rollbackSteps(ClusterView view, Member member) {
        NextStep replace = NextStep.diagnose()
                .withPurpose("To see how to replace the rolled-back member")
                .on(member.hostName());
        return view.isDownWithQuorum(member)
                ? List.of(replace)
                : List.of(
                        replace,
                        RollbackDetector.acceptStep("If the restore was intended")
                                .on(member.hostName()));
    }

    /** Returns the step that adds the local host to the cluster of the given voters. The list may be empty. */
    public static NextStep joinStep(List<Member> voters) {
        return new NextStep("To add this host to " + (voters.isEmpty() ? "a" : "the") + " cluster", joinCommand(voters))
                .optional();
    }

    /** Returns the command that removes an unresponsive member. */
    public static String removeCommand(ClusterView cluster, Member member) {
        return "etcd-agentctl remove " + argument(cluster, member);
    }

    /** Returns the member's name if it is unique and safe as a command argument, and otherwise its ID. */
    private static String argument(ClusterView cluster, Member member) {
        long sameNameCount = cluster.members().map(MemberList::members).orElse(List.of()).stream()
                .filter(other -> other.name().equals(member.name()))
                .count();
        return sameNameCount == 1 && PLAIN_NAME.matcher(member.name()).matches()
                ? member.name()
                : member.id().hex();
    }

    /** Returns the command that joins a host through one of the given members. */
    public static String joinCommand(List<Member> voters) {
        return "etcd-agentctl join "
                + voters.stream()
                        .flatMap(voter -> voter.clientUrls().stream())
                        .filter(url -> UrlHost.port(url) >= 0
                                && !LOOPBACK_OR_WILDCARD
                                        .matcher(UrlHost.of(url))
                                        .matches())
                        .findFirst()
                        .map(url -> ShellWords.quote(url.toString()))
                        .orElse("ENDPOINT");
    }
}
