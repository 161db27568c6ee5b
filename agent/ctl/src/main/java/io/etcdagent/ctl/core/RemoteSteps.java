package io.etcdagent.ctl.core;

import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Makes the steps that a remote agent suggests usable on the caller's machine. A step that only asks agents gets the
 * {@code --host} of its place, and any other says where to run it.
 *
 * <p>Nothing is guessed. A step stays as it is if its host is not on the command line, or if it has no actions.
 *
 * @param origin the host whose agent has suggested the steps
 * @param options the other options that a connection needs, each with a leading space
 * @param listInVariable whether a command for all hosts needs no {@code --host}
 */
public record RemoteSteps(AgentHost origin, List<AgentHost> hosts, String options, boolean listInVariable) {

    public Notice apply(Notice notice) {
        return new Notice(notice.summary(), notice.details(), apply(notice.next()));
    }

    public List<GateView> applyToGates(List<GateView> gates) {
        return gates.stream().map(gate -> gate.withNext(apply(gate.next()))).toList();
    }

    public HealthReport apply(HealthReport report) {
        return report.withChecks(report.checks().stream()
                        .map(check -> check.with(check.message(), apply(check.next())))
                        .toList())
                .withReasons(report.reasons().stream()
                        .map(reason -> reason.withNext(apply(reason.next())))
                        .toList())
                .withNext(apply(report.next()));
    }

    public List<NextStep> apply(List<NextStep> steps) {
        if (origin.address().isEmpty()) {
            return steps;
        }
        // With a list, one command does what several steps would do host by host.
        Set<List<ActionView>> forList = new HashSet<>();
        return steps.stream()
                .filter(step -> !takesList(step.where()) || forList.add(actions(step)))
                .flatMap(this::apply)
                .toList();
    }

    private Stream<NextStep> apply(NextStep step) {
        List<ActionView> actions = actions(step);
        if (actions.isEmpty()) {
            return Stream.of(step);
        }
        if (!actions.stream().allMatch(action -> action.type().equals(ActionView.CTL))) {
            // A step without a target is for the host whose agent has suggested it.
            return Stream.of(step.target() == null ? step.on(origin.name()) : step);
        }
        List<AgentHost> targets = findHosts(step.where());
        if (targets.isEmpty()) {
            return Stream.of(step);
        }
        return (takesList(step.where()) ? Stream.of(targets) : targets.stream().map(List::of))
                .map(selected -> step.withCallerCommand(actions.stream()
                        .map(action -> command(selected, ShellWords.join(action.arguments())))
                        .collect(Collectors.joining(" && "))));
    }

    public static List<ActionView> actions(NextStep step) {
        return Objects.requireNonNullElse(step.actions(), List.of());
    }

    /** Returns the command line that runs a subcommand on the given hosts. */
    public String command(List<AgentHost> selected, String arguments) {
        String addresses = AgentHost.joinAddresses(selected);
        // With a command after --, restart does not rely on the variable.
        boolean implied = listInVariable && selected.equals(hosts) && !arguments.contains(" -- ");
        String hostOption = implied ? "" : " --host " + ShellWords.quote(addresses);
        return Action.Ctl.PROGRAM + (addresses.isEmpty() ? "" : hostOption + options) + " " + arguments;
    }

    private boolean takesList(Place place) {
        return hosts.size() > 1 && (place.kind() == Place.Kind.WHOLE_CLUSTER || place.kind() == Place.Kind.HOST_LIST);
    }

    /** Returns the hosts of a place, or none unless each of them is known. */
    public List<AgentHost> findHosts(Place place) {
        if (takesList(place)) {
            return hosts;
        }
        return switch (place.kind()) {
            case HERE -> List.of(origin);
            case NAMED -> findAll(place.hosts());
            case WHOLE_CLUSTER -> place.hosts().isEmpty() ? List.of(origin) : findAll(place.hosts());
            case OTHER_HOSTS, EVERY_HOST, HEALTHY_HOST, NEW_HOST, OPERATOR_CHOOSES, HOST_LIST -> List.of();
        };
    }

    private List<AgentHost> findAll(List<String> names) {
        List<AgentHost> found =
                names.stream().flatMap(name -> find(name).stream()).toList();
        return found.size() == names.size() ? found : List.of();
    }

    /** Returns the one host that has the name. */
    public Optional<AgentHost> find(String name) {
        List<AgentHost> matches =
                hosts.stream().filter(host -> host.isKnownAs(name)).toList();
        return matches.size() == 1 ? Optional.of(matches.get(0)) : Optional.empty();
    }
}
