package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.resources.Thresholds;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.SearchLog;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The steps that remedy a {@link Finding}. Every command comes from here, never from the reporting agent. */
public record FindingSteps(
        Finding finding, Findings findings, ClusterView cluster, Supervisor supervisor, Optional<LocalMember> config) {

    /**
     * Returns the steps, most useful first.
     *
     * @param config etcd's settings on this host, if they are readable
     */
    public static List<Step> of(
            Finding finding, Findings findings, Supervisor supervisor, Optional<LocalMember> config) {
        return new FindingSteps(finding, findings, findings.view(), supervisor, config).steps();
    }

    /**
     * Returns the step for a downgrade that is still enabled, or for members of different versions, if there is either.
     */
    public static List<Step> alignVersions(ClusterView cluster, Supervisor supervisor, Optional<LocalMember> config) {
        if (cluster.statuses().anyMatch(MemberStatus::downgradeEnabled)) {
            return List.of(Step.here(
                            "Unless the members are being downgraded",
                            EtcdctlCommand.of(cluster, config).with("downgrade", "cancel"))
                    .optional());
        }
        String guide = supervisor == Supervisor.KUBELET ? Guides.KUBEADM : Guides.UPGRADE;
        return cluster.statuses().map(MemberStatus::version).distinct().count() > 1
                ? List.of(Step.manual("To bring all members to one version, follow " + guide)
                        .optional())
                : List.of();
    }

    /** Returns the action of a plan if other hosts can recommend it from that alone, and otherwise {@code NONE}. */
    public static RepairAction publishedAction(Plan plan) {
        // The alternative to a start is a warning against it.
        boolean plain = !plan.steps().isEmpty()
                && (plan.action() != RepairAction.START || plan.steps().size() == 1)
                && of(plan.action()).filter(plan.steps().get(0)::doesSameAs).isPresent();
        return plain ? plan.action() : RepairAction.NONE;
    }

    /** Returns the step of an action that another host can recommend, because its command has no arguments. */
    private static Optional<Step> of(RepairAction action) {
        return switch (action) {
            case START -> Optional.of(Steps.START);
            case RECOVER -> Optional.of(Steps.RECOVER);
            case STOP -> Optional.of(Steps.STOP_AND_RECOVER);
            default -> Optional.empty();
        };
    }

    private List<Step> steps() {
        return switch (finding.symptom()) {
            case DOWN -> List.of(there(of(finding.action()).orElse(Step.FIND_CAUSE.withPurpose("To see the fix"))));
            case UNLISTED ->
                List.of(Step.FIND_CAUSE
                        .withPurpose("To add it again, or to retire it")
                        .on(finding.source().host().stream().toList())
                        .optional());
            case FROZEN -> List.of(there("To resume it", Control.RESUME));
            case DISK_HUNG ->
                List.of(there(
                        "etcd resumes when its disk does. To see the kernel's errors",
                        new Shell("dmesg -T | tail -50")));
            case DIVERGED -> List.of(there(Step.FIND_CAUSE.withPurpose("To see how to replace its data")));
            case DIVERGED_WITHOUT_MAJORITY -> saveAndCompare();
            case CLIENT_URL_MISMATCH, CLIENT_URL_LOOPBACK, PEER_URL_MISMATCH ->
                List.of(there(
                        "Correct the setting, and restart etcd. To see where it is set", ControlAgent.CHECK_CONFIG));
            case CHANGED -> List.of(there(Step.FIND_CAUSE.withPurpose("To see the change and etcd's error")));
            case REJECTS_CONNECTIONS ->
                List.of(there("Correct the side that connects. To see its address", new SearchLog("rejected")));
            case REPEATED_WARNING -> List.of(there("To read etcd's log", Control.LOG));
            case FAILING_REQUESTS ->
                List.of(Step.manual("Find the client that logs this error, and correct its requests"));
            case CLOCK_SKEW -> List.of(there("To check the time synchronization", new Shell("timedatectl")));
            // Either end may be at fault, so a new leader could make it worse.
            case PACKET_LOSS -> List.of(pingPeers("Repair the link. To measure it", "-c 20"));
            case LARGE_PACKETS_LOST -> List.of(pingPeers("Correct the MTU on that path. To test it", "-c 3 -s 4000"));
            case CERTIFICATE_UNUSABLE ->
                List.of(fixFiles("Install a certificate and its key that etcd's user can read"));
            case CERTIFICATE_EXPIRED, CERTIFICATE_NOT_YET_VALID ->
                List.of(
                        supervisor == Supervisor.KUBELET
                                ? there(KubeadmPlanner.RENEW_CERTIFICATES)
                                : fixFiles("Check the clocks, then renew the certificate"));
            case CERTIFICATE_NAMES -> List.of(fixFiles("Install a certificate that was issued for " + dialedHosts()));
            case CERTIFICATE_USAGE -> List.of(fixFiles("Install a certificate that allows serverAuth and clientAuth"));
            case CERTIFICATE_INVALID ->
                List.of(there("Install another certificate. To see which rule it breaks", ControlAgent.CHECK_CONFIG));
            case CA_OUT_OF_DATE ->
                List.of(
                        there("Check the clocks, then renew the CA. To see which one", ControlAgent.CHECK_CONFIG),
                        Step.manual(Thresholds.CA_ROTATION_GUIDE).optional());
            case CERTIFICATE_AUTHORITY ->
                List.of(
                        there(
                                "Install the cluster's CA file, and a certificate and key from that CA. To list the files",
                                ControlAgent.CHECK_CONFIG),
                        there(
                                        "etcd loads a new CA file only when it starts. Afterward, to see whether it needs a restart",
                                        Show.PROGRESS)
                                .asSequel(),
                        Step.manual(Thresholds.CA_ROTATION_GUIDE).optional());
            case CERTIFICATE_REJECTED -> addRejectedName().orElseGet(this::replaceCertificate);
            case CA_NOT_RELOADED -> restoreCa();
            case NOT_TLS, NOT_A_PEER_PORT -> compareUrls();
            case HOST_NOT_FOUND ->
                List.of(at(
                        List.of(finding.member()),
                        Step.here(
                                "Correct DNS or /etc/hosts. To test the result",
                                new Shell("getent hosts " + peerHosts()))));
            case UNREACHABLE, REFUSED -> openPort();
            case NO_RESPONSE -> List.of(there("TCP connects, but etcd does not answer. To read its log", Control.LOG));
            case ETCD_CANNOT_CONNECT -> restartIfCutOff(there("To read etcd's own error", Control.LOG));
            case DISCONNECTED -> repairLink();
            case CRASHING, CRASHED ->
                List.of(there(
                        finding.lastExit() == ServiceResult.OOM_KILL
                                ? "Raise MemoryMax= or add memory. To see the exits"
                                : "To see why it exited",
                        new SearchLog("exited|killed|result|panic|fatal")));
            case SLOW_DISK ->
                moveLeaderAnd(there("To see what else uses the disk", new Shell("iostat -x 5 3; pidstat -d 5 3")));
            case CPU_STARVED ->
                moveLeaderAnd(there(
                        "To see what else uses the CPUs, and etcd's limit",
                        new Shell("top -b -n 1 | head -15"),
                        Control.CPU_LIMIT));
            case OVERLOADED -> List.of(there("To see the expensive requests", new SearchLog("took too long")));
            case SLOW_NETWORK ->
                moveLeaderAnd(pingPeers(
                        "Repair the link, or raise heartbeat-interval and election-timeout. To measure it", "-c 5"));
            case FLAPPING ->
                List.of(Step.manual("Check the network link and the load of " + names(List.of(finding.member()))
                                + ". Before etcd 3.5, ETCD_PRE_VOTE=true keeps such a member from forcing elections")
                        .sharedAs("steady-member", hosts(List.of(finding.member()))));
            case ELECTIONS ->
                List.of(Step.manual("Check the network, and that election-timeout is ten round trips or more"));
            case MEMORY -> List.of(there("Raise the limit or reduce the load. To see the limit", Control.MEMORY_LIMIT));
            case OPEN_FILES ->
                Thresholds.freeFileDescriptors(cluster.find(finding.member()), supervisor).stream()
                        .map(this::there)
                        .toList();
            case FILES_REPLACED, WAL_UNUSABLE, DATABASE_DAMAGED ->
                finding.isReported() ? List.of(there("To see the fix", Show.CAUSE)) : List.of();
        };
    }

    /** Names the network if this host cannot reach one end either. Otherwise the probes of the two hosts know more. */
    private List<Step> repairLink() {
        List<MemberId> ends = finding.suspects(cluster);
        List<MemberId> others = ends.stream()
                .filter(id -> !cluster.localId().equals(Optional.of(id)))
                .toList();
        boolean silent = others.stream()
                .flatMap(id -> cluster.find(id).stream())
                .anyMatch(end -> cluster.liveness(end) == Liveness.UNKNOWN);
        Step first = silent
                ? Step.manual("Repair the network or the firewalls between " + Place.joinNames(hosts(ends)))
                        .sharedAs("repair-link", hosts(ends))
                : at(others, Step.FIND_CAUSE);
        Optional<Step> second = moveLeader("So that all members serve meanwhile")
                .or(() -> Optional.of(there("If that shows no cause, etcd's log may. To read it", Control.LOG))
                        .filter(log -> !silent));
        return Stream.concat(Stream.of(first), second.map(Step::optional).stream())
                .toList();
    }

    /** Advises a snapshot of each member and no replacement, because any of them may have the only complete data. */
    private List<Step> saveAndCompare() {
        Step compare = Step.manual(
                "Replace no member. Start any that is down, then compare their data; see " + Guides.DIVERGENCE);
        Stream<Step> snapshots = finding.suspects(cluster).stream()
                .sorted(Comparator.comparing(id -> names(List.of(id))))
                .map(id -> Step.here(
                                "To save the data of " + names(List.of(id)),
                                Call.of(Call.Kind.SNAPSHOT, "--from", id.hex(), "suspect-" + id.hex() + ".db"))
                        .asSequel());
        return Stream.concat(Stream.of(compare), snapshots).toList();
    }

    /** Returns the check, and an optional restart unless the member serves: the cause is only suspected. */
    private List<Step> restartIfCutOff(Step check) {
        return cluster.find(finding.member()).filter(cluster::isServing).isPresent()
                ? List.of(check)
                : List.of(
                        check,
                        there("Once its cause is removed", Operate.RESTART).asSequel());
    }

    /**
     * Advises restoring the previous CA, after a diagnosis on the other host if the change may be there. An agent whose
     * CA has changed can reach no member, and so cannot publish that.
     */
    private List<Step> restoreCa() {
        Step restore = Step.manual("Correct that setting, or restore the previous CA, certificates and keys. "
                + Thresholds.CA_ROTATION_GUIDE);
        return finding.isReported()
                        || cluster.localId().filter(finding.peers()::contains).isPresent()
                        || finding.peers().size() > 1
                ? List.of(restore)
                : List.of(there(Step.FIND_CAUSE.withPurpose("To see what has changed")), restore.optional());
    }

    private List<Step> replaceCertificate() {
        return List.of(
                fixFiles(
                        "Install a certificate from the cluster's CA that includes the member's address and allows clientAuth"),
                Step.manual(Thresholds.CA_ROTATION_GUIDE).optional());
    }

    /**
     * Returns the steps if a peer says that it rejects a certificate for its names. Only that peer's host knows the
     * address, and the connections that it has logged may be those of a third host.
     */
    private Optional<List<Step>> addRejectedName() {
        Optional<List<Step>> steps = Optional.empty();
        for (Finding other : findings.all()) {
            if (finding.isAboutClientPort()
                    || !finding.peers().contains(other.member())
                    || !(other.detail() instanceof Detail.Rejections rejections)
                    || rejections.reason() != Rejection.NAME) {
                continue;
            }
            String address = rejections.missingAddress().orElse(null);
            if (address != null) {
                return Optional.of(List.of(fixFiles("Check that " + address + " belongs to "
                        + names(List.of(finding.member())) + ", and add it to its peer certificate")));
            }
            steps = Optional.of(List.of(
                    fixFiles("Install a certificate with an allowed name, and each address that it connects from"),
                    at(List.of(other.member()), Step.here("To see which one is rejected", new SearchLog("rejected")))
                            .asSequel()));
        }
        return steps;
    }

    /** Returns the names or addresses at which the peers were contacted. */
    private String dialedHosts() {
        String hosts = finding.peers().stream()
                .flatMap(id -> cluster.find(id).stream())
                .flatMap(member -> (finding.isAboutClientPort() ? member.clientUrls() : member.peerUrls()).stream())
                .map(url -> ShellWords.quote(UrlHost.of(url)))
                .distinct()
                .collect(Collectors.joining(", "));
        // The agent may reach its own member at an address that is not advertised.
        boolean ownEndpoint = finding.isAboutClientPort() && finding.peers().contains(finding.member());
        return hosts.isEmpty() || ownEndpoint || finding.peers().size() > 1 ? "the member's address" : hosts;
    }

    private Step pingPeers(String purpose, String options) {
        Shell ping = new Shell("for host in " + peerHosts() + "; do ping " + options + " $host; done");
        return at(List.of(finding.member()), Step.here(purpose, ping));
    }

    private Step fixFiles(String fix) {
        return there(fix + "; etcd needs no restart. To list the files", ControlAgent.CHECK_CONFIG);
    }

    private List<Step> compareUrls() {
        Step compare = there("To compare the listen and advertise URLs", ControlAgent.CHECK_CONFIG);
        return arePeersSilent()
                ? List.of(
                        compare,
                        there("If they agree, to see which process has the port", new Shell("ss -ltnp"))
                                .optional())
                : List.of(compare);
    }

    /** Returns whether nothing shows that etcd runs at the other end. An open port may be that of another process. */
    private boolean arePeersSilent() {
        return finding.peers().stream().allMatch(peer -> cluster.status(peer).isEmpty());
    }

    private List<Step> openPort() {
        boolean refused = finding.symptom() == Symptom.REFUSED;
        List<MemberId> ends = Stream.concat(Stream.of(finding.member()), finding.peers().stream())
                .distinct()
                .toList();
        // A closed client port is reported only if etcd may have the peer port.
        boolean mayBeDown = refused && !finding.isAboutClientPort() && arePeersSilent();
        String port = "TCP port " + finding.detail().number() + " in the firewalls of " + names(ends);
        Step allow = Step.manual(
                        mayBeDown
                                ? "Check that etcd, and no other process, has its ports on " + names(finding.peers())
                                        + ". If so, allow " + port
                                : "Allow " + port + (refused ? ", and check that etcd listens there" : ""))
                .sharedAs("allow-port-" + finding.detail().number(), hosts(ends));
        Shell list = new Shell("nft list ruleset; iptables-save; ss -ltnp");
        return List.of(
                allow,
                at(ends, Step.here("To list the rules and listeners", list)).asSequel());
    }

    /**
     * Returns the step, after a leadership transfer if the leader is a suspect and another voter can take over. Every
     * write waits for the leader, but only for the faster half of the followers.
     */
    private List<Step> moveLeaderAnd(Step step) {
        return moveLeader("To speed up writes")
                .map(move -> List.of(move, step.optional()))
                .orElse(List.of(step));
    }

    /** Returns a leadership transfer, if the leader is a suspect and another voter can take over. */
    private Optional<Step> moveLeader(String aim) {
        // etcdctl needs the leader's endpoint, even if that member is too slow to count as serving.
        List<URI> leader = cluster.observations().stream()
                .filter(member -> member.isLeader() && finding.suspects(cluster).contains(member.id()))
                .flatMap(member -> member.endpoint().stream())
                .toList();
        // A slow leader can lose an election before the command is run. etcdctl then tries the other endpoints.
        List<URI> endpoints = Stream.concat(
                        leader.stream(),
                        cluster.observations().stream()
                                .filter(member -> member.status().isPresent())
                                .flatMap(member -> member.endpoint().stream()))
                .distinct()
                .toList();
        return cluster.statusByMember().keySet().stream()
                .filter(member -> !leader.isEmpty()
                        && !member.learner()
                        && findings.about(member)
                                .allMatch(other -> other.symptom().isEvidence()))
                .filter(member -> !cluster.rolledBackMembers().containsKey(member.id()))
                .min(Comparator.comparing(member -> !cluster.isServing(member)))
                .map(voter -> Step.here(
                                aim + ", make " + names(List.of(voter.id())) + " the leader",
                                EtcdctlCommand.of(endpoints, config)
                                        .with(
                                                "--command-timeout=30s",
                                                "move-leader",
                                                voter.id().hex()))
                        .sharedAs("move-leader", List.of()));
    }

    private Step there(String purpose, Action... actions) {
        return there(Step.here(purpose, actions));
    }

    private Step there(Step step) {
        return at(finding.suspects(cluster), step);
    }

    private Step at(List<MemberId> ids, Step step) {
        List<String> hosts = hosts(ids);
        return hosts.isEmpty() || ids.equals(cluster.localId().stream().toList()) ? step : step.on(hosts);
    }

    private List<String> hosts(List<MemberId> ids) {
        return ids.stream()
                .flatMap(id -> cluster.find(id).stream())
                .map(this::hostOf)
                .sorted()
                .toList();
    }

    /** Returns a member's host name. An unstarted member lists none, so the one that its agent published is used. */
    private String hostOf(Member member) {
        return finding.source()
                .host()
                .filter(host -> !member.isStarted() && member.id().equals(finding.member()))
                .orElse(member.hostName());
    }

    private String names(List<MemberId> ids) {
        return hosts(ids).stream().map(NextStep::sanitizeName).collect(Collectors.joining(", "));
    }

    private String peerHosts() {
        return finding.peers().stream()
                .flatMap(id -> cluster.find(id).stream())
                .flatMap(member -> member.peerUrls().stream())
                .map(url -> ShellWords.quote(UrlHost.of(url)))
                .collect(Collectors.joining(" "));
    }
}
