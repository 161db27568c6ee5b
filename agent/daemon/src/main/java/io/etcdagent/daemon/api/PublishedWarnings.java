package io.etcdagent.daemon.api;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.resources.HostWarning;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Selects the warnings for this agent's registration, and describes those of the other agents. A registration is
 * written only when it changes, and expires with its agent. It is untrusted, so it only selects among fixed sentences.
 */
public final class PublishedWarnings {
    /** The time between additions, which limits the writes for a value that hovers around its threshold. */
    private static final Duration INTERVAL = Duration.ofSeconds(15);

    private final LocalChecks checks;
    private final Time time;

    // Confined to the registry's thread.
    private Deadline nextAddition;
    private List<String> ids = List.of();

    public PublishedWarnings(LocalChecks checks, Time time) {
        this.checks = checks;
        this.time = time;
        this.nextAddition = time.after(Duration.ZERO);
    }

    /** Returns the value for {@link AgentView#warnings}. It stays the same while etcd would reject a write. */
    public @Nullable List<String> select(ClusterView view) {
        // The preflight of a member that is down is outdated once that member serves.
        boolean adding = nextAddition.isExpired()
                && view.localMember().filter(view::isServing).isPresent();
        if ((adding || !ids.isEmpty()) && view.alarms().isEmpty() && view.quorum() == Quorum.SERVING) {
            nextAddition = adding ? time.after(INTERVAL) : nextAddition;
            ids = toWarnings(checks.latest()).stream()
                    .map(HostWarning::wireName)
                    .filter(id -> adding || ids.contains(id))
                    .toList();
        }
        return ids.isEmpty() ? null : ids;
    }

    private static List<HostWarning> toWarnings(List<CheckView> checks) {
        return checks.stream()
                .filter(check -> check.state() == CheckState.WARNING || check.state() == CheckState.CRITICAL)
                .flatMap(check -> WireEnum.find(HostWarning.values(), check.id()).stream())
                .toList();
    }

    /**
     * Returns one reason for each warning of the other serving members, unless a finding or a local check says the
     * same. A member that does not serve is already reported as a problem.
     */
    static List<Reason> describe(List<AgentView> agents, ClusterView view, List<CheckView> localChecks) {
        List<HostWarning> local = toWarnings(localChecks);
        List<Reason> reasons = new ArrayList<>();
        for (HostWarning warning : HostWarning.values()) {
            List<Member> members = agents.stream()
                    .filter(agent -> agent.hasWarning(warning.wireName()))
                    .flatMap(agent -> view.find(MemberId.parse(agent.memberId())).stream())
                    .filter(member -> !view.isLocal(member) && view.isServing(member))
                    .filter(member -> view.findings().stream()
                            .noneMatch(finding ->
                                    finding.member().equals(member.id()) && warning.isCoveredBy(finding.symptom())))
                    .sorted(Comparator.comparing(Member::hostName))
                    .toList();
            if (!members.isEmpty() && !(warning.isClusterWide() && local.contains(warning))) {
                String hosts = members.stream()
                        .map(member -> NextStep.sanitizeName(member.hostName()))
                        .collect(Collectors.joining(", "));
                reasons.add(Reason.warning(
                                ReasonKind.CHECK, "On " + hosts + ", " + warning.summary() + ". Run health there.")
                        .about(members.stream().map(member -> member.id().hex()).toList()));
            }
        }
        return reasons;
    }
}
