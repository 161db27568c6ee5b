package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProtocolException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;

/** The health reports of several agents, and the failures of those that sent none. Both are in the order of the list. */
public record Survey(Map<AgentHost, HealthReport> reports, Map<AgentHost, AgentException> failures) {

    public static Survey of(List<AgentHost> hosts) throws InterruptedException {
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        return new Survey(askAll(hosts, AgentHost::checkHealth, failures), failures);
    }

    /**
     * Asks all agents at once, so that the hosts that are down cost one timeout together.
     *
     * @param failures receives the hosts that are missing from the result
     */
    public static <T> Map<AgentHost, T> askAll(
            List<AgentHost> hosts, AgentHost.Request<T> query, Map<AgentHost, AgentException> failures)
            throws InterruptedException {
        Map<AgentHost, FutureTask<T>> requests = new LinkedHashMap<>();
        for (AgentHost host : hosts) {
            FutureTask<T> request = new FutureTask<>(() -> query.send(host));
            requests.put(host, request);
            new Thread(request, "survey").start();
        }
        Map<AgentHost, T> responses = new LinkedHashMap<>();
        for (Map.Entry<AgentHost, FutureTask<T>> request : requests.entrySet()) {
            try {
                responses.put(request.getKey(), request.getValue().get());
            } catch (ExecutionException e) {
                if (!(e.getCause() instanceof AgentException failure)) {
                    throw new IllegalStateException(e);
                }
                failures.put(request.getKey(), failure);
            }
        }
        return responses;
    }

    /**
     * Puts the hosts of a list that have not answered into the JSON, and returns a sentence about each. What applies to
     * several is said once.
     *
     * @throws CommandException if no host has answered
     */
    public static List<String> reportSilent(EtcdAgentCtl ctl, Map<AgentHost, AgentException> failures)
            throws CommandException {
        List<String> messages = new ArrayList<>();
        Set<String> hints = new LinkedHashSet<>();
        failures.forEach((host, failure) -> {
            ctl.json().setFailure(host, Failure.of(failure, ctl.steps(host)));
            messages.add(Text.toSentence(String.valueOf(failure.getMessage())));
            Failure.findSudoHint(failure, host).ifPresent(hints::add);
            if (failure instanceof AgentProtocolException) {
                hints.add("Check that etcd-agent and etcd-agentctl are the same version.");
            }
        });
        messages.addAll(hints);
        if (failures.size() == ctl.hosts().size()) {
            throw new CommandException(
                    ExitCode.UNREACHABLE, Notice.of("No agent responds.").withDetails(messages));
        }
        return messages;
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
    void requireAll(EtcdAgentCtl ctl) throws CommandException {
        for (Map.Entry<AgentHost, AgentException> failure : failures.entrySet()) {
            Failure own = Failure.of(failure.getValue(), ctl.steps(failure.getKey()));
            // The others may know why it is silent, such as a colleague's reboot.
            List<String> known = reports.entrySet().stream()
                    .filter(report -> report.getValue().verdict() != Verdict.HEALTHY)
                    .flatMap(report -> report.getValue().reasons().stream()
                            .map(reason -> report.getKey().name() + " reports: " + reason.message()))
                    .limit(1)
                    .toList();
            throw new CommandException(own.withNotice(own.notice().withDetails(known)), failure.getValue());
        }
    }

    /** Surveys the hosts of a list that is to be worked through. Refuses unless all respond, as distinct members of one cluster. */
    public static Survey ofOneCluster(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
        Survey survey = of(ctl.hosts());
        survey.requireAll(ctl);
        List<String> ids = survey.memberIds();
        boolean mixed = survey.hostsByCluster().size() > 1;
        if (mixed || Set.copyOf(ids).size() < ids.size()) {
            throw CommandException.refused(Notice.of("The list in --host is refused. Nothing was stopped.")
                    .withDetail(mixed ? survey.describeClusters() : "Two of the hosts have the same member."));
        }
        return survey;
    }

    private List<String> memberIds() {
        return reports.values().stream()
                .map(report -> report.node().memberId())
                .filter(Objects::nonNull)
                .toList();
    }

    /** Returns the members that are on none of the hosts. At least one host must have responded. */
    public List<MemberHealth> findUnlisted() {
        return reports.values().iterator().next().members().stream()
                .filter(member -> !memberIds().contains(member.id()))
                .toList();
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
