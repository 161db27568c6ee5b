package io.etcdagent.daemon.decision.gates;

import static io.etcdagent.daemon.decision.gates.GateMessages.CHECK_CONFIG;
import static io.etcdagent.daemon.decision.gates.GateResult.fail;
import static io.etcdagent.daemon.decision.gates.GateResult.pass;

import io.etcdagent.daemon.decision.advice.Steps;
import io.etcdagent.daemon.decision.nextstart.PreflightFinding;
import io.etcdagent.daemon.decision.nextstart.PreflightReport;
import io.etcdagent.daemon.decision.nextstart.PreflightReport.PeerSettings;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import java.net.URI;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The gates for changing the local member's peer URLs. These are the restart gates plus checks of the new URLs. */
public final class PeerUrlGates {

    /**
     * The gates that are skipped if the local member is not serving. If several hosts have changed their addresses,
     * these gates would make the updates block each other.
     */
    private static final Set<GateId> SKIPPED_IF_UNAVAILABLE =
            Set.of(GateId.ALL_MEMBERS_STARTED, GateId.OTHERS_HEALTHY, GateId.CAUGHT_UP);

    private PeerUrlGates() {}

    /**
     * Evaluates all gates.
     *
     * @param preflight the preflight report for etcd's next start, including whether the peer certificate covers the
     *     new URLs
     */
    public static List<GateView> check(GateInput context, PreflightReport preflight, Set<GateId> overrides) {
        ClusterView cluster = context.observation().cluster();
        List<GateView> gates = new ArrayList<>(Gate.check(stopGates(context), context, overrides));
        gates.add(peerUrl(cluster, preflight.peerSettings()).toView(GateId.PEER_URL));
        preflight
                .peerSettings()
                .ifPresent(
                        settings -> gates.add(peerListener(settings).toView(GateId.PEER_LISTENER, false, overrides)));
        // A peer that has moved too refuses connections until its own update.
        gates.add(PeerConnectivityGate.beforeStop(cluster, finding -> finding.symptom() != Symptom.REFUSED)
                .toView(GateId.PEER_CONNECTIVITY, false, overrides));
        gates.add(PreflightGate.checkRestart(
                preflight.excluding(Set.of(PreflightFinding.Kind.PEER_URL_MISMATCH)), overrides));
        return Gate.pruneCauses(gates);
    }

    private static List<Gate<GateInput>> stopGates(GateInput context) {
        ClusterView cluster = context.observation().cluster();
        boolean serving = cluster.localMember().map(cluster::isServing).orElse(true);
        return StopGates.GATES.stream()
                .filter(gate -> serving || !SKIPPED_IF_UNAVAILABLE.contains(gate.id()))
                .map(PeerUrlGates::adapt)
                .toList();
    }

    private static Gate<GateInput> adapt(Gate<GateInput> gate) {
        if (gate.id() == GateId.CLUSTER_REACHABLE) {
            // A split ends when the other hosts join, which they cannot while the only member has a wrong address.
            return Gate.hard(gate.id(), context -> {
                ClusterView cluster = context.observation().cluster();
                boolean alone = cluster.observations().size() == 1;
                return StopGates.clusterReachable(alone ? cluster.withOtherClusters(List.of()) : cluster);
            });
        }
        return gate.id() == GateId.NO_OTHER_DISRUPTION
                ? Gate.hard(gate.id(), context -> RemovalGates.noOtherDisruption(context.record()))
                : gate;
    }

    private static GateResult peerUrl(ClusterView cluster, Optional<PeerSettings> settings) {
        Member local = cluster.localMember().orElse(null);
        if (local == null) {
            return fail("Cannot determine the local member.").withCause(GateId.CLUSTER_REACHABLE);
        }
        if (local.learner()) {
            return fail(
                    local.label() + " is a learner, which some etcd versions would promote during the update.",
                    Steps.LEAVE.withPurpose("Remove the learner"),
                    Steps.join(cluster.servingVoters()).withPurpose("Then add this host with its new address"));
        }
        if (settings.isEmpty()) {
            return fail(
                    "Cannot determine initial-advertise-peer-urls from etcd's settings.",
                    CHECK_CONFIG,
                    new NextStep(
                            "To update the member manually",
                            "etcdctl member update " + local.id().hex() + " --peer-urls=URL && etcd-agentctl restart"));
        }
        List<URI> urls = settings.get().advertisedUrls();
        for (Member other : cluster.members().orElseThrow().without(local.id()).members()) {
            if (!Collections.disjoint(other.peerUrls(), urls)) {
                return fail(
                        "The peer URL " + join(other.peerUrls()) + " belongs to " + other.label() + ".",
                        CHECK_CONFIG,
                        Steps.remove("If that member is permanently lost", other.id())
                                .onlyIf(NextStep.Condition.HOST_LOST));
            }
        }
        return pass("The registered peer URL is " + join(local.peerUrls()) + ", and the configured one is " + join(urls)
                + ".");
    }

    /** This gate is soft because NAT or a proxy may forward the advertised address. */
    private static GateResult peerListener(PeerSettings settings) {
        String urls = join(settings.advertisedUrls());
        return settings.listening()
                ? pass("etcd will listen on " + urls + ".")
                : fail(
                                "etcd would not listen on " + urls + ".",
                                "Correct listen-peer-urls. Override this gate only if NAT or a proxy forwards that address.")
                        .withRetry(RetryOption.override(GateId.PEER_LISTENER));
    }

    private static String join(List<URI> urls) {
        return GateMessages.join(urls, URI::toString);
    }
}
