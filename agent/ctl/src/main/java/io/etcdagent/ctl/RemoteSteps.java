package io.etcdagent.ctl;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Makes the steps that a remote agent suggests usable on the caller's machine. A command of etcd-agentctl gets the
 * {@code --host} of its target, and any other says where to run it. An address is never guessed from a name, so a step
 * for a host that is not on the command line stays as it is.
 *
 * @param origin the host whose agent has suggested the steps
 * @param options the other options that a connection needs, each with a leading space
 */
record RemoteSteps(AgentHost origin, List<AgentHost> hosts, String options) {

    private static final String PROGRAM = "etcd-agentctl ";
    private static final String AND = " && ";
    private static final Set<String> READS_FILES = Set.of("db", "wal");

    /** With a list, these do for the whole cluster what the step would do on one host. */
    private static final Set<String> TAKES_LIST = Set.of("health", "rebuild", "restore");

    Notice apply(Notice notice) {
        return new Notice(notice.summary(), notice.details(), apply(notice.next()));
    }

    List<GateView> applyToGates(List<GateView> gates) {
        return gates.stream().map(gate -> gate.withNext(apply(gate.next()))).toList();
    }

    List<NextStep> apply(List<NextStep> steps) {
        return origin.address().isEmpty()
                ? steps
                : steps.stream().flatMap(this::apply).toList();
    }

    private Stream<NextStep> apply(NextStep step) {
        String command = step.command();
        if (command == null) {
            return Stream.of(step);
        }
        List<String> parts = List.of(command.split(AND, -1));
        if (!parts.stream().allMatch(part -> part.startsWith(PROGRAM) && !READS_FILES.contains(subcommand(part)))) {
            return Stream.of(step.target() == null ? step.on(origin.name()) : step);
        }
        List<AgentHost> targets = findTargets(step);
        if (targets.isEmpty()) {
            return Stream.of(step);
        }
        boolean all = hosts.size() > 1 && parts.size() == 1 && TAKES_LIST.contains(subcommand(command));
        return (all ? Stream.of(hosts) : targets.stream().map(List::of))
                .map(selected -> new NextStep(
                        step.purpose().isEmpty() ? "Run" : step.purpose(),
                        parts.stream()
                                .map(part -> command(selected, part.substring(PROGRAM.length())))
                                .collect(Collectors.joining(AND)),
                        null,
                        step.condition()));
    }

    /** Returns the command line that runs a subcommand on the given hosts. */
    String command(List<AgentHost> selected, String arguments) {
        return PROGRAM + "--host " + ShellWords.quote(AgentHost.joinAddresses(selected)) + options + " " + arguments;
    }

    private static String subcommand(String command) {
        return command.split(" ", -1)[1];
    }

    /** Returns the hosts on which to run the step, or none unless each of them is known. */
    List<AgentHost> findTargets(NextStep step) {
        NextStep.Target target = step.target();
        if (target == null) {
            return List.of(origin);
        }
        List<AgentHost> targets =
                target.names().stream().flatMap(name -> find(name).stream()).toList();
        return targets.size() == target.names().size() ? targets : List.of();
    }

    /** Returns the one host that has the name. */
    Optional<AgentHost> find(String name) {
        List<AgentHost> matches =
                hosts.stream().filter(host -> host.isKnownAs(name)).toList();
        return matches.size() == 1 ? Optional.of(matches.get(0)) : Optional.empty();
    }
}
