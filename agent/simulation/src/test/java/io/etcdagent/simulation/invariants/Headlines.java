package io.etcdagent.simulation.invariants;

import io.etcdagent.ctl.TestTerminals;
import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.multihost.HealthSummary;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Reason;
import io.etcdagent.simulation.host.SimulatedHost;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Compares what {@code health}, {@code diagnose} and a list of hosts lead with. */
public final class Headlines {
    private Headlines() {}

    /** Returns the first problem, if there is one. */
    public static Optional<Reason> of(List<Reason> reasons) {
        return reasons.stream()
                .limit(1)
                .filter(reason -> reason.is(Reason.Impact.PROBLEM))
                .findFirst();
    }

    private static String describe(List<Reason> reasons) {
        return of(reasons).map(reason -> reason.id() + reason.memberIds()).orElse("nothing");
    }

    /** Returns how {@code diagnose} differs from {@code health}. One difference may be a change of the state, so it must last. */
    public static Optional<String> compareDiagnosis(SimulatedHost host) {
        Set<String> differences = new TreeSet<>();
        try {
            for (int attempt = 0; attempt < 3; attempt++) {
                Optional<String> health =
                        host.call(api -> describe(api.health().freshHealth().reasons()));
                Optional<String> diagnosis =
                        host.call(api -> describe(api.health().diagnosis().reasons()));
                if (health.isEmpty() || diagnosis.isEmpty() || health.equals(diagnosis)) {
                    return Optional.empty();
                }
                differences.add("on " + host.name() + ", health leads with " + health.get() + ", and diagnose with "
                        + diagnosis.get());
            }
        } catch (ApiException e) {
            throw new IllegalStateException("a diagnosis must not fail", e);
        }
        return differences.size() == 1 ? differences.stream().findFirst() : Optional.empty();
    }

    /** Returns a difference between two orders of the hosts, or a host whose own headline is worse than that of the list. */
    public static Optional<String> compareLists(Map<SimulatedHost, HealthReport> reports) {
        List<List<Reason>> merged = permute(List.copyOf(reports.keySet()))
                .map(order -> merge(order, reports))
                .toList();
        List<String> headlines =
                merged.stream().map(Headlines::describe).distinct().toList();
        if (headlines.size() > 1) {
            return Optional.of("the order of the hosts selects among " + headlines);
        }
        int rank = of(merged.get(0)).map(Reason::rank).orElse(Integer.MAX_VALUE);
        return reports.values().stream()
                .flatMap(report -> of(report.reasons()).stream())
                .filter(own -> own.rank() < rank)
                .findFirst()
                .map(own -> "the list leads with " + headlines + " instead of " + own);
    }

    /** Returns the reasons that a list of these hosts shows. */
    public static List<Reason> merge(List<SimulatedHost> order, Map<SimulatedHost, HealthReport> reports) {
        String hosts = order.stream().map(host -> "ssh://" + host.name()).collect(Collectors.joining(","));
        Terminal terminal = TestTerminals.nonInteractive(System.out, System.err);
        EtcdAgentCtl ctl = new EtcdAgentCtl(terminal, Map.of("ETCD_AGENTCTL_HOST", hosts), InstantSource.system());
        try {
            Map<AgentHost, HealthReport> byAgent = new LinkedHashMap<>();
            ctl.hosts().forEach(agent -> byAgent.put(agent, reports.get(order.get(byAgent.size()))));
            return HealthSummary.merge(byAgent, List.of(), ctl).reasons();
        } catch (CommandException e) {
            throw new IllegalStateException(e);
        } finally {
            ctl.close();
        }
    }

    /** Returns each rotation in both directions, which for three hosts is every order. */
    private static Stream<List<SimulatedHost>> permute(List<SimulatedHost> hosts) {
        return IntStream.range(0, 2 * hosts.size()).mapToObj(number -> {
            List<SimulatedHost> order = new ArrayList<>(hosts);
            Collections.rotate(order, number / 2);
            if (number % 2 == 1) {
                Collections.reverse(order);
            }
            return order;
        });
    }
}
