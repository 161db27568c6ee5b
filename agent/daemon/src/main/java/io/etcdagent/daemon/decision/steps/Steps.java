package io.etcdagent.daemon.decision.steps;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.UrlHost;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.EtcdctlCommand;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Spells the commands that repair a member or a cluster. None of them contains the consent to a loss, which the
 * operator has to type. Outside the planner, they are only for the sequel of an operation, such as the start
 * after a stop, and for redirecting a request to the command that the operator meant.
 */
public final class Steps {

    public static final NextStep START = new NextStep("To start the member", "etcd-agentctl start");

    /**
     * The way back from an unfinished restore. It has no command, because only the operator knows how the hosts are
     * reached.
     */
    public static final NextStep START_ALL =
            NextStep.manual("To go back to the old data, run 'start' with all hosts in --host");

    public static final NextStep AWAIT_AGENT =
            new NextStep("Wait for the agent. To see its progress", "etcd-agentctl health");
    public static final NextStep RELEASE_REBOOT_LOCK = START.withPurpose("To release the lock without a reboot");
    public static final NextStep RECOVER =
            new NextStep("To replace the member (no data is deleted)", "etcd-agentctl recover");
    public static final NextStep LEAVE = new NextStep("To retire this host", "etcd-agentctl leave").optional();

    /** Points to the plan, because the commands and their order depend on the state of the whole cluster. */
    public static final NextStep SHOW_PEER_URL_UPDATE =
            NextStep.findCause().withPurpose("If the address has changed, to see the commands that apply it");

    public static final NextStep CLEAR_ALARM = new NextStep("To clear the alarm", "etcd-agentctl alarms clear");
    public static final NextStep ACCEPT_ROLLBACK = new NextStep(
                    "To continue with the restored data", "etcd-agentctl accept-rollback")
            .onlyIf(Condition.LOSS_ACCEPTED);

    /** Matches loopback and wildcard addresses, which other hosts cannot use. */
    private static final Pattern LOOPBACK_OR_WILDCARD =
            Pattern.compile("localhost|127\\.0\\.0\\.1|0\\.0\\.0\\.0|\\[::1?]");

    private Steps() {}

    /** Returns the step that joins a host through one of the given voters. The list may be empty. */
    public static NextStep join(List<Member> voters) {
        String endpoint = voters.stream()
                .flatMap(voter -> voter.clientUrls().stream())
                .filter(url -> UrlHost.port(url) >= 0
                        && !LOOPBACK_OR_WILDCARD.matcher(UrlHost.of(url)).matches())
                .findFirst()
                .map(url -> ShellWords.quote(url.toString()))
                .orElse("ENDPOINT");
        return new NextStep(
                "To join " + (voters.isEmpty() ? "a" : "the") + " cluster", "etcd-agentctl join " + endpoint);
    }

    /** Returns the step that joins a host through an endpoint at which this agent has reached the cluster. */
    public static NextStep join(URI endpoint) {
        return new NextStep("To join the cluster", "etcd-agentctl join " + ShellWords.quote(endpoint.toString()));
    }

    /** Returns the step that joins a host in place of a member whose host is lost. */
    public static NextStep replace(ClusterView cluster, Member member) {
        return new NextStep(
                        "To replace " + NextStep.sanitizeName(member.hostName()) + " if its host is permanently lost",
                        join(cluster.servingVoters()).command() + " --replace "
                                + member.id().hex())
                .onlyIf(Condition.HOST_LOST);
    }

    /** Returns the step that removes a member that does not respond. */
    public static NextStep remove(String purpose, MemberId member) {
        return new NextStep(purpose, "etcd-agentctl remove " + member.hex());
    }

    /** Returns the step that rebuilds the cluster from a backup, or else from the member's own data. */
    public static NextStep rebuild(String purpose, Optional<Path> backup) {
        return new NextStep(
                purpose,
                backup.map(file -> "etcd-agentctl restore " + ShellWords.quote(file))
                        .orElse("etcd-agentctl rebuild"));
    }

    /**
     * Returns the step that puts back the manifest with which the member last worked, and keeps the current one. It
     * does nothing on another host, or if it is repeated.
     *
     * @param serving whether the member serves, so that the kubelet needs no help to apply a manifest
     */
    public static NextStep restoreManifest(NextStart.Pod pod, String host, boolean serving) {
        String purpose = "To put back the manifest with which the member last worked";
        String files = ShellWords.quote(pod.lastGood()) + " " + pod.manifest();
        String copy = String.join(
                " && ",
                requireHost(host),
                "! cmp -s " + files,
                "cp --backup=numbered " + pod.manifest() + " /etc/kubernetes/etcd.yaml.failed",
                "cp " + files);
        return serving
                ? new NextStep(purpose, copy)
                : new NextStep(
                        purpose + ", and restart the kubelet and the API server",
                        copy + " && { " + ManualCommands.STATIC_POD.start() + "; }");
    }

    /** Returns a shell command that fails on any other host. It precedes the commands that no gate protects. */
    public static String requireHost(String host) {
        return "[ $(uname -n) = " + ShellWords.quote(host) + " ]";
    }

    /** Returns the step with the option that only shows what it would do, and what it would cost. */
    public static NextStep dryRun(NextStep step) {
        return new NextStep(step.purpose(), step.command() + " --dry-run", step.target(), step.condition());
    }

    /** Returns an etcdctl command with the endpoints and TLS files that it needs on the assessed host. */
    public static NextStep etcdctl(String purpose, Assessment state, String arguments) {
        return new NextStep(
                purpose, EtcdctlCommand.of(state.target(), state.host().config()) + " " + arguments);
    }
}
