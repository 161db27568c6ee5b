package io.etcdagent.daemon.cluster.steps;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The steps that repair a member or a cluster. None of them contains the consent to a loss, which the operator has to
 * type. Outside the planner, they are only for the sequel of an operation, such as the start after a stop, and for
 * redirecting a request to the command that the operator meant.
 */
public final class Steps {

    public static final Step START = Step.here("To start the member", Operate.START);

    /** The way back from an unfinished restore. */
    public static final Step START_ALL = Step.at(Place.HOST_LIST, "To go back to the old data", Operate.START);

    public static final Step AWAIT_AGENT = Step.here("Wait for the agent. To see its progress", Show.PROGRESS);
    public static final Step AWAIT_OWNER = Step.here("Wait for that to end. To check again", Show.PROGRESS);
    public static final Step KEEP_DOWN =
            Step.here("To keep etcd down while you work on it", Operate.STOP).optional();
    public static final Step RELEASE_REBOOT_LOCK = START.withPurpose("To release the lock without a reboot");
    public static final Step RECOVER = Step.here("To replace the member (no data is deleted)", Operate.RECOVER);
    public static final Step STOP_AND_RECOVER = RECOVER.withActions(List.of(Operate.STOP, Operate.RECOVER));
    /** The stop of a member that could not start again, and is therefore replaced. */
    public static final Operate STOP_DESPITE_WAL = new Operate(OperationRequest.of(OperationKind.STOP)
            .withOverrides(List.of(GateId.PREFLIGHT.wireName()))
            .withReason("damaged WAL"));

    public static final Operate STOP_DESPITE_DAMAGE = new Operate(OperationRequest.of(OperationKind.STOP)
            .withOverrides(List.of(GateId.PREFLIGHT.wireName()))
            .withReason("damaged database"));

    public static final Step LEAVE =
            Step.here("To retire {this host}", Operate.LEAVE).optional();

    /** Points to the plan, because the commands and their order depend on the state of the whole cluster. */
    public static final Step SHOW_PEER_URL_UPDATE =
            Step.FIND_CAUSE.withPurpose("If the address has changed, to see the commands that apply it");

    /** The step for a lack of space. The health report replaces it if it already knows what the database needs. */
    public static final Step SHOW_SPACE = Step.here("To see what takes the space", Show.PREFIXES);

    public static final Step CLEAR_ALARM = Step.here("To clear the alarm", Operate.of(OperationKind.CLEAR_ALARM));
    public static final Step ACCEPT_ROLLBACK = Step.here(
                    "To continue with the restored data", Call.of(Call.Kind.ACCEPT_ROLLBACK))
            .onlyIf(Condition.LOSS_ACCEPTED);

    /** Matches loopback and wildcard addresses, which other hosts cannot use. */
    private static final Pattern LOOPBACK_OR_WILDCARD =
            Pattern.compile("localhost|127\\.0\\.0\\.1|0\\.0\\.0\\.0|\\[::1?]");

    private Steps() {}

    /** Returns the step that joins a host through one of the given voters. The list may be empty. */
    public static Step join(List<Member> voters) {
        return Step.here("To join " + (voters.isEmpty() ? "a" : "the") + " cluster", new Operate(joinRequest(voters)));
    }

    /** Returns the step that joins a host through an endpoint at which this agent has reached the cluster. */
    public static Step join(URI endpoint) {
        return Step.here(
                "To join the cluster",
                new Operate(OperationRequest.of(OperationKind.JOIN).withEndpoint(endpoint.toString())));
    }

    /** Returns the step that retires a running host once its successor has joined. */
    public static Step leaveAfterJoin(String host) {
        return Step.at(Place.named(host), "Then retire the old host", Operate.LEAVE)
                .asSequel();
    }

    /** Returns a join through one of the voters. Its endpoint is a placeholder if other hosts can reach none. */
    public static OperationRequest joinRequest(List<Member> voters) {
        return OperationRequest.of(OperationKind.JOIN)
                .withEndpoint(voters.stream()
                        .flatMap(voter -> voter.clientUrls().stream())
                        .filter(url -> UrlHost.port(url) >= 0
                                && !LOOPBACK_OR_WILDCARD
                                        .matcher(UrlHost.of(url))
                                        .matches())
                        .findFirst()
                        .map(URI::toString)
                        .orElse("ENDPOINT"));
    }

    /** Returns the step that joins a host in place of a member whose host is lost. */
    public static Step replace(ClusterView cluster, Member member) {
        return Step.here(
                        "To replace " + NextStep.sanitizeName(member.hostName()) + " if its host is permanently lost",
                        joinInPlaceOf(member, cluster))
                .onlyIf(Condition.HOST_LOST);
    }

    public static Operate joinInPlaceOf(Member member, ClusterView cluster) {
        return new Operate(
                joinRequest(cluster.servingVoters()).withMember(member.id().hex()));
    }

    /** Returns the step that removes a member that does not respond. */
    public static Step remove(String purpose, MemberId member) {
        return Step.here(
                purpose, new Operate(OperationRequest.of(OperationKind.REMOVE).withMember(member.hex())));
    }

    /** Returns the dry run of a rebuild from a backup, or else from a member's data. No step is the rebuild itself. */
    public static Step previewRebuild(Place place, String purpose, Optional<String> backup) {
        return Step.at(
                place,
                purpose,
                new Operate(OperationRequest.newCluster(backup.orElse(null)).withDryRun(true)));
    }

    /**
     * Returns the step that puts back the manifest with which the member last worked, and keeps the current one. It
     * does nothing on another host, or if it is repeated.
     *
     * @param serving whether the member serves, so that the kubelet needs no help to apply a manifest
     */
    public static Step restoreManifest(NextStart.Pod pod, String host, boolean serving) {
        String purpose = "To put back the manifest with which the member last worked";
        String files = ShellWords.quote(pod.lastGood()) + " " + pod.manifest();
        Shell onHost = KubeadmSpelling.requireHost(host);
        Shell copy = new Shell(String.join(
                " && ",
                "! cmp -s " + files,
                "cp --backup=numbered " + pod.manifest() + " /etc/kubernetes/etcd.yaml.failed",
                "cp " + files));
        return serving
                ? Step.here(purpose, onHost, copy)
                : Step.here(purpose + ", and restart the kubelet and the API server", onHost, copy, Control.START);
    }

    /** Returns an etcdctl command with the endpoints and TLS files that it needs on the assessed host. */
    public static Step etcdctl(String purpose, Assessment state, String... arguments) {
        return Step.here(
                purpose,
                EtcdctlCommand.of(state.target(), state.host().config()).with(arguments));
    }
}
