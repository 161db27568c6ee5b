package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.client.AgentException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;

/** The health reports of several agents, and the failures of those that sent none. Both are in the order of the list. */
public record Survey(Map<AgentHost, HealthReport> reports, Map<AgentHost, AgentException> failures) {

    /** Asks all agents at once, so that the hosts that are down cost one timeout together. */
    public static Survey of(List<AgentHost> hosts) throws InterruptedException {
        Map<AgentHost, FutureTask<HealthReport>> checks = new LinkedHashMap<>();
        for (AgentHost host : hosts) {
            FutureTask<HealthReport> check = new FutureTask<>(host::checkHealth);
            checks.put(host, check);
            new Thread(check, "survey").start();
        }
        Survey survey = new Survey(new LinkedHashMap<>(), new LinkedHashMap<>());
        for (Map.Entry<AgentHost, FutureTask<HealthReport>> check : checks.entrySet()) {
            try {
                survey.reports.put(check.getKey(), check.getValue().get());
            } catch (ExecutionException e) {
                if (!(e.getCause() instanceof AgentException failure)) {
                    throw new IllegalStateException(e);
                }
                survey.failures.put(check.getKey(), failure);
            }
        }
        return survey;
    }

    /** Returns the report of one of the hosts, or throws its failure. */
    HealthReport require(AgentHost host) throws AgentException {
        AgentException failure = failures.get(host);
        if (failure != null) {
            throw failure;
        }
        return Objects.requireNonNull(reports.get(host));
    }

    /** Throws the first failure, if any, as one of the host that has it. */
    void requireAll() throws CommandException {
        for (Map.Entry<AgentHost, AgentException> failure : failures.entrySet()) {
            throw new CommandException.AgentFailed(failure.getKey(), failure.getValue());
        }
    }

    /** Returns the hosts of each cluster, by its ID. A host whose agent knows no cluster is left out. */
    public Map<String, List<AgentHost>> hostsByCluster() {
        Map<String, List<AgentHost>> clusters = new LinkedHashMap<>();
        reports.forEach((host, report) -> {
            String id = report.cluster().id();
            if (id != null) {
                clusters.computeIfAbsent(id, ignored -> new ArrayList<>()).add(host);
            }
        });
        return clusters;
    }

    /** Returns a sentence that says which hosts are in which cluster. */
    public String describeClusters() {
        return hostsByCluster().entrySet().stream()
                .map(cluster -> cluster.getValue().stream().map(AgentHost::name).collect(Collectors.joining(", "))
                        + " in " + cluster.getKey())
                .collect(Collectors.joining("; ", "The hosts are in different clusters: ", "."));
    }
}
