package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.preflight.LoginCheck;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.daemon.operation.state.JoinPlan.ReplacedMember;
import io.etcdagent.daemon.recover.JoinGates.HostState;
import io.etcdagent.daemon.recover.JoinGates.JoinContext;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationRequest;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates the gates of one join. The cluster is observed through the request's endpoint, so the result does not
 * depend on whether the agent has switched to that cluster. Not thread-safe.
 */
final class JoinGateCheck {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /**
     * The result of one evaluation.
     *
     * @param cluster the cluster to join, or empty if it could not be observed
     * @param replaced the member that the join would replace
     * @param alreadyJoined whether this host's member is serving as a voter of that cluster
     */
    record Evaluation(
            HostState host,
            List<GateView> gates,
            Optional<ClusterView> cluster,
            Optional<ReplacedMember> replaced,
            boolean alreadyJoined) {

        private static Evaluation refused(HostState host, GateView gate) {
            return new Evaluation(host, List.of(gate), Optional.empty(), Optional.empty(), false);
        }
    }

    /** The results of the checks that take too long to repeat just before the point of no return. */
    private record SlowChecks(Optional<String> permissionError, List<String> peerErrors, PreflightReport preflight) {}

    private final OperationServices services;
    private final ReplacementServices replacement;

    /** The confirmed cluster ID or, if the request specifies none, the ID that the endpoint first reported. */
    private @Nullable String expectedClusterId;

    private @Nullable SlowChecks slowChecks;
    private @Nullable DataVerdict verdict;
    private @Nullable Evaluation latest;

    JoinGateCheck(OperationServices services, ReplacementServices replacement) {
        this.services = services;
        this.replacement = replacement;
    }

    /**
     * Returns whether the old data is known to be redundant. Positions in another cluster's log are good enough to move
     * its data aside, but not to suggest deleting it.
     */
    boolean isDataRedundant() {
        DataContents data = latest().host().data();
        boolean foreign = latest().cluster().filter(data.owner()::isForeignTo).isPresent();
        return verdict != null
                && verdict.isRedundant()
                && (!foreign
                        || data.database().filter(DataContents.Database::unused).isPresent());
    }

    /** Returns the result of the latest evaluation. */
    Evaluation latest() {
        return Objects.requireNonNull(latest, "The gates have not been evaluated");
    }

    Evaluation evaluate(GateStage stage) {
        if (!stage.holdsLock()) {
            replacement.otherClusters().scan();
        } else if (!stage.recordWritten()) {
            // Repeat the slow checks, because acquiring the lock may have taken a long time.
            slowChecks = null;
        }
        URI endpoint = URI.create(Objects.requireNonNull(stage.request().endpoint()));
        HostState host = new HostState(
                services.observer().observe(),
                services.localEtcd().configuredMember().orElseThrow(),
                replacement.stagingEtcd().check(),
                slowChecks == null
                        ? replacement.inspector().read()
                        : latest().host().data(),
                services.localEtcd().spelling());
        latest = evaluateEndpoint(stage, endpoint, host);
        return latest;
    }

    /** Observes the cluster at the endpoint and evaluates the gates, unless it is unreachable or is not the one to join. */
    private Evaluation evaluateEndpoint(GateStage stage, URI endpoint, HostState host) {
        Optional<GateView> serving = checkNotServingOtherCluster(host, endpoint);
        if (serving.isPresent()) {
            return Evaluation.refused(host, serving.get());
        }
        MemberList list;
        try {
            services.connections().get(endpoint).linearizableRead(CALL_TIMEOUT);
            list = services.connections().get(endpoint).members(CALL_TIMEOUT);
        } catch (EtcdException e) {
            return Evaluation.refused(host, JoinGates.unreachable(host, e.getMessage()));
        }
        if (expectedClusterId == null) {
            expectedClusterId = Objects.requireNonNullElse(
                    stage.request().cluster(), list.clusterId().hex());
        }
        if (!expectedClusterId.equals(list.clusterId().hex())) {
            return Evaluation.refused(
                    host, JoinGates.wrongCluster(endpoint, expectedClusterId, list.clusterId(), host.spelling()));
        }
        ClusterView cluster = host.asJoinTarget(replacement.otherClusters().preview(list));
        return evaluateCluster(stage, endpoint, host, cluster);
    }

    private Evaluation evaluateCluster(GateStage stage, URI endpoint, HostState host, ClusterView cluster) {
        OperationRequest request = stage.request();
        Optional<String> replace = Optional.ofNullable(request.member());
        Optional<Member> replaced = JoinGates.findReplaced(cluster, replace, host.configuredMember());
        ConfiguredMember local = host.configuredMember();
        LocalNode node = new LocalNode(
                cluster.clusterId().orElseThrow(),
                local.fallbackId(),
                local.name(),
                services.localEtcd().host());
        // Nobody else would remove the record of a dead member or of this host's superseded replacement.
        RecordState record = GateCheck.readRecord(
                stage,
                stage.holdsLock()
                        ? services.coordination().record()
                        : replacement.recordOf().apply(cluster),
                disruption -> node.isOriginOf(disruption)
                        || replaced.filter(member -> member.id().hex().equals(disruption.memberId()))
                                .isPresent());
        if (slowChecks == null || verdict == null) {
            UniqueWrites writes = replacement.inspector().compare(host.observation(), cluster);
            verdict =
                    verdict == null ? new DataVerdict(writes, findDoubt(host, cluster, replaced)) : verdict.and(writes);
            slowChecks = new SlowChecks(
                    findPermissionError(endpoint),
                    replacement.peerCheck().checkOutbound(cluster, host.isEtcdDown()),
                    replacement.preflight().check(cluster));
        }
        long maxDbSize = cluster.maxDbSize();
        List<GateView> gates = new ArrayList<>(JoinGates.check(
                new JoinContext(
                        host,
                        cluster,
                        replace,
                        record,
                        slowChecks.permissionError(),
                        slowChecks.peerErrors(),
                        replacement.memberData().check(maxDbSize)),
                Optional.of(stage).filter(GateStage::holdsLock).map(services.gates()::readLock),
                stage.overrides()));
        gates.addAll(services.gates().checkHost(stage, slowChecks::preflight));
        gates.add(verdict.check(local, gates, request));
        return new Evaluation(
                host,
                gates,
                Optional.of(cluster),
                replaced.map(member -> new ReplacedMember(
                        member.id().hex(),
                        member.label() + " at " + UrlHost.of(member.peerUrls().get(0)),
                        member.hostName(),
                        /* live= */ false)),
                replaced.isEmpty()
                        && host.servesIn(cluster)
                        && host.observation()
                                .cluster()
                                .localMember()
                                .filter(member ->
                                        !member.learner() && member.name().equals(local.name()))
                                .isPresent());
    }

    /** Returns why the member may not need replacing, which is possible only if its own data is on this host. */
    private Optional<String> findDoubt(HostState host, ClusterView cluster, Optional<Member> removed) {
        boolean hasOwnData =
                removed.isPresent() && removed.equals(host.data().owner().findOwner(cluster));
        return hasOwnData && !host.data().isStandalone()
                ? DataVerdict.findDoubt(services.assessor().assess(host.observation()))
                : Optional.empty();
    }

    /**
     * Refuses an unknown endpoint while the local member serves in a cluster with several voters, so that a caller
     * cannot make its agent send the etcd password to an arbitrary address.
     */
    private static Optional<GateView> checkNotServingOtherCluster(HostState host, URI endpoint) {
        ClusterView currentCluster = host.observation().cluster();
        Member local =
                currentCluster.localMember().filter(currentCluster::isServing).orElse(null);
        MemberList list = currentCluster.members().orElse(null);
        if (local != null
                && list != null
                && list.voters().size() > 1
                && currentCluster.otherClusters().stream()
                        .noneMatch(other -> other.endpoint().equals(endpoint))
                && Stream.concat(
                                Stream.of(list),
                                currentCluster.otherClusters().stream().map(OtherCluster::members))
                        .flatMap(known -> known.members().stream())
                        .noneMatch(member -> member.clientUrls().contains(endpoint))) {
            return Optional.of(JoinGates.servingMember(local, list, host.spelling()));
        }
        return Optional.empty();
    }

    /** Returns why the agent may not change the members of the cluster at the endpoint, or why that is unknown. */
    private Optional<String> findPermissionError(URI endpoint) {
        try {
            return LoginCheck.findMissingRole(services.connections().get(endpoint))
                    .filter(finding -> finding.effectOn(Procedure.JOIN).refuses())
                    .map(PreflightFinding::remedy);
        } catch (EtcdException e) {
            return Optional.of(e.getMessage());
        }
    }
}
