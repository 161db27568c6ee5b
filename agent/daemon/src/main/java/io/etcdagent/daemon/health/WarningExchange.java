package io.etcdagent.daemon.health;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.report.Concern;
import io.etcdagent.daemon.health.report.Concerns;
import io.etcdagent.daemon.health.report.Warnings;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Selects the warnings for this agent's registration, and describes those of the other agents. A registration is
 * written only when it changes, stays during an alarm, and expires with its agent. It is untrusted, so it only selects
 * among fixed sentences. Thread-safe.
 */
public final class WarningExchange {

    /**
     * The time between additions, which limits the writes for a value that hovers around its threshold. An agent has as
     * long to register.
     */
    private static final Duration INTERVAL = Duration.ofSeconds(15);

    private final Time time;
    private final Map<MemberId, Deadline> unregistered = new HashMap<>();
    private Deadline nextAddition;
    private List<String> ids = List.of();

    public WarningExchange(Time time) {
        this.time = time;
        this.nextAddition = time.after(Duration.ZERO);
    }

    /** Returns the value for {@link AgentView#warnings}. */
    public synchronized @Nullable List<String> published() {
        return ids.isEmpty() ? null : ids;
    }

    /** Takes this host's warnings from the list. They stay the same while etcd would reject a write. */
    public synchronized void update(ClusterView view, Concerns concerns) {
        // The preflight of a member that is down is outdated once that member serves.
        boolean adding = nextAddition.isExpired() && view.isLocalMemberServing();
        if (acceptsWrites(view)) {
            nextAddition = adding ? time.after(INTERVAL) : nextAddition;
            ids = concerns.all().stream()
                    .filter(concern -> concern.reason().local()
                            && concern.id().hostWarning().isPresent())
                    .map(concern -> concern.id().wireName())
                    .filter(id -> adding || ids.contains(id))
                    .distinct()
                    .toList();
        }
    }

    /** Returns the warnings of the other serving members. One that does not serve is already a problem. */
    synchronized List<Concern> describe(List<AgentView> agents, ClusterView view) {
        Map<String, AgentView> byMember = new HashMap<>();
        agents.forEach(agent -> byMember.put(agent.memberId(), agent));
        // This agent's own entry shows that the others could have registered too.
        boolean complete = acceptsWrites(view)
                && view.localId()
                        .map(MemberId::hex)
                        .filter(byMember::containsKey)
                        .isPresent();
        List<Member> others = view.allMembers().stream()
                .filter(member -> !view.isLocal(member) && view.isServing(member))
                .sorted(Comparator.comparing(Member::hostName))
                .toList();
        unregistered
                .keySet()
                .removeIf(id -> !complete
                        || byMember.containsKey(id.hex())
                        || view.find(id).filter(others::contains).isEmpty());
        List<Concern> concerns = new ArrayList<>();
        for (Member member : others) {
            AgentView agent = byMember.get(member.id().hex());
            if (agent != null) {
                Stream.ofNullable(agent.warnings())
                        .flatMap(List::stream)
                        .flatMap(name -> WireEnum.find(DiagnosisId.values(), name).stream())
                        .forEach(id -> Warnings.of(id, member, NextStep.here("To see the fix", Show.CAUSE))
                                .ifPresent(concerns::add));
            } else if (unregistered
                    .computeIfAbsent(member.id(), id -> time.after(INTERVAL))
                    .isExpired()) {
                Warnings.of(
                                DiagnosisId.AGENT_DOWN,
                                member,
                                NextStep.here("Install the agent if it is missing. To start it", ControlAgent.START))
                        .ifPresent(concerns::add);
            }
        }
        return concerns;
    }

    private static boolean acceptsWrites(ClusterView view) {
        return view.alarms().isEmpty() && view.quorum() == Quorum.SERVING;
    }
}
