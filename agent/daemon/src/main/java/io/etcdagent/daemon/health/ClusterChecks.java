package io.etcdagent.daemon.health;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** The warnings about the cluster as a whole, which every agent derives by itself. Performs no I/O. */
final class ClusterChecks {
    private ClusterChecks() {}

    /** Warns if no member's agent schedules backups, unless one of them has turned them off explicitly. */
    static Optional<CheckView> backupSchedule(List<AgentView> agents, ClusterView view) {
        List<AgentView> listed = agents.stream()
                .filter(agent -> view.find(MemberId.parse(agent.memberId())).isPresent())
                .toList();
        // Until this agent has registered, its own setting is missing from the list.
        boolean registered =
                listed.stream().anyMatch(agent -> view.localId().equals(Optional.of(MemberId.parse(agent.memberId()))));
        boolean unset = listed.stream()
                .allMatch(agent -> agent.setting(AgentView.BACKUP_INTERVAL).equals(Optional.of("off"))
                        && agent.setting(AgentView.EXTERNAL_BACKUPS).isEmpty());
        if (!registered || !unset) {
            return Optional.empty();
        }
        return Optional.of(CheckView.warning(
                DiagnosisId.BACKUP_SCHEDULE,
                "No backup is scheduled.",
                Backups.BACKUP_RATIONALE,
                NextStep.at(
                        Place.EVERY_HOST,
                        "Set ETCD_AGENT_BACKUP_INTERVAL in /etc/default/etcd-agent to 6h, or to off if you have your own backups. To apply it",
                        ControlAgent.RESTART)));
    }

    /** Warns of the members that run a release of etcd that can corrupt data. */
    static Optional<CheckView> defectiveVersion(ClusterView view) {
        List<String> hosts = view.statusByMember().entrySet().stream()
                .filter(entry -> EtcdVersion.parse(entry.getValue().version())
                        .filter(EtcdVersion::canCorruptData)
                        .isPresent())
                .map(entry -> NextStep.sanitizeName(entry.getKey().hostName()))
                .sorted()
                .toList();
        if (hosts.isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(CheckView.warning(
                DiagnosisId.DEFECTIVE_VERSION,
                "A bug in etcd 3.5.0 to 3.5.5 can corrupt data on " + Place.joinWords(hosts) + ".",
                "After a crash, a member can lack writes (etcd-io/etcd#13766) or apply them twice (etcd-io/etcd#14730).",
                NextStep.manual("To upgrade to the latest etcd 3.5, follow " + Guides.UPGRADE)));
    }

    /** Warns of a cluster with two voters, unless a member is down or still joining, which is a problem instead. */
    static Optional<CheckView> voters(Findings findings, Optional<LocalMember> settings, Spelling spelling) {
        ClusterView view = findings.view();
        List<Member> voters = view.servingVoters();
        List<Member> others = view.allMembers().stream()
                .filter(member -> !voters.contains(member))
                .toList();
        if (voters.size() != 2
                || view.localMember().isEmpty()
                || !others.stream().allMatch(view::isStandby)) {
            return Optional.empty();
        }
        String message = "The cluster has only two voters";
        // A finding about a removed member already has the step that brings it back.
        List<Step> steps = findings.has(Symptom.UNLISTED)
                ? List.of()
                : List.of(Steps.join(voters).withPurpose("To add a third").on(Place.NEW_HOST));
        if (!others.isEmpty()) {
            Member learner = others.get(0);
            message += ": " + NextStep.sanitizeName(learner.hostName()) + " is still a learner";
            steps = List.of(Step.here(
                    "To promote it",
                    EtcdctlCommand.of(view, settings)
                            .with("member", "promote", learner.id().hex())));
        }
        return Optional.of(CheckView.warning(
                DiagnosisId.VOTERS,
                message + ".",
                "Two voters lose the quorum if either one fails.",
                spelling.spell(steps).toArray(NextStep[]::new)));
    }
}
