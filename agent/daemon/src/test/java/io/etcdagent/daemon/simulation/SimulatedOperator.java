package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.simulation.Shell.Output;
import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A simulated operator that runs {@code health} on every host, and then runs only the suggested commands, verbatim and
 * on the specified hosts. It has no etcd-specific logic and ignores the description of each step.
 *
 * <p>It follows the latest output first, and starts over with {@code health} after each change. It waits before it
 * confirms that the quorum is lost, waits again before it accepts a loss of writes, and never takes an optional step.
 * Once it has stopped etcd for such a procedure, it completes that procedure first.
 */
final class SimulatedOperator {

    /**
     * The backoff delays used while no step makes progress. Together, the first four exceed the timeout of every
     * operation.
     */
    private static final List<Duration> PAUSES =
            Stream.of(10, 20, 60, 300, 540, 2800).map(Duration::ofSeconds).toList();

    /**
     * The number of pauses if no host is lost. The remaining pauses give the agents time to report a member as absent,
     * which takes longer if the member is under maintenance.
     */
    private static final int PAUSES_WITHOUT_LOST_HOST = 4;

    private static final Duration CHANGE_DELAY = Duration.ofSeconds(6);
    private static final int MAX_CHANGES = 25;
    private static final int LOSS_COST = 2;
    private static final int BACKUP_COST = 10;

    /** Ranks the rest of a procedure that the operator has already begun before all other steps, without a pause. */
    private static final int CONFIRMED_DISCOUNT = 100;

    /** How many times a command may take effect in the same cluster state. Timing can cause legitimate repeats. */
    private static final int MAX_REPETITIONS = 3;

    /** Thrown when the advice does not lead to a healthy cluster. */
    static final class RepairFailedException extends Exception {
        private static final long serialVersionUID = 1;

        private RepairFailedException(String message) {
            super(message);
        }
    }

    /**
     * A command to run on a host.
     *
     * @param host empty for a new host
     * @param cost the sort key, lowest first; also the number of pauses before the task runs, capped at {@link
     *     #LOSS_COST}
     * @param source the list of steps that the task came from
     */
    private record Task(
            Optional<SimulatedHost> host, String line, Optional<Condition> condition, int cost, List<NextStep> source) {
        String key() {
            return host.map(SimulatedHost::name).orElse("new host") + "$ " + line;
        }

        /** Returns the task without its delay, for a list whose condition the operator has already confirmed. */
        Task confirmed() {
            return new Task(host, line, condition, cost - CONFIRMED_DISCOUNT, source);
        }
    }

    private final Scheduler scheduler;
    private final Inventory inventory;
    private final Shell shell;
    private final List<String> transcript = new ArrayList<>();
    private final Map<String, Integer> repetitionCounts = new HashMap<>();
    private final Map<SimulatedHost, HealthReport> reports = new LinkedHashMap<>();
    private final List<Task> tasks = new ArrayList<>();
    private Optional<SimulatedHost> newHost = Optional.empty();
    private int changes;

    SimulatedOperator(Scheduler scheduler, Inventory inventory, Shell shell) {
        this.scheduler = scheduler;
        this.inventory = inventory;
        this.shell = shell;
    }

    /** Follows the advice until the cluster is reported as healthy and no step changes anything. */
    void repair() throws RepairFailedException {
        int pauses = 0;
        while (true) {
            boolean complete = checkHealth();
            Progress progress = followSteps(pauses);
            if (progress == Progress.CHANGED) {
                pauses = 0;
                scheduler.sleep(CHANGE_DELAY, "let the change take effect");
            } else if (complete && isHealthy() && (progress == Progress.NOTHING_TO_DO || pauses >= LOSS_COST)) {
                // A host that is no longer a member does not keep the cluster from being healthy.
                return;
            } else if (pauses >= maxPauses()) {
                throw deadEnd("no step makes progress");
            } else {
                log("waits for " + PAUSES.get(pauses));
                scheduler.sleep(PAUSES.get(pauses++), "wait for a change");
            }
        }
    }

    private int maxPauses() {
        return inventory.hosts().stream().map(SimulatedHost::name).anyMatch(this::isLostOrReinstalled)
                ? PAUSES.size()
                : PAUSES_WITHOUT_LOST_HOST;
    }

    /** Returns the number of commands that may have changed something. */
    int changes() {
        return changes;
    }

    String transcript() {
        return String.join("\n", transcript);
    }

    /** Runs {@code health} on all hosts in a random order, and returns whether each host that is not lost has responded. */
    private boolean checkHealth() {
        List<SimulatedHost> hosts = new ArrayList<>(inventory.reachableHosts());
        Collections.shuffle(hosts, scheduler.random());
        reports.clear();
        for (SimulatedHost host : hosts) {
            shell.health(host).ifPresent(report -> {
                reports.put(host, report);
                log(host.name() + "$ etcd-agentctl health", Shell.summarize(report), report.next());
            });
        }
        reports.forEach((host, report) -> tasks.addAll(toTasks(host, report.next(), 0)));
        return List.copyOf(inventory.hosts()).stream()
                .allMatch(host -> reports.containsKey(host) || inventory.isLost(host.name()));
    }

    /** Returns whether at least one host is healthy and all members listed by healthy hosts are also healthy. */
    private boolean isHealthy() {
        List<HealthReport> healthyReports = reports.values().stream()
                .filter(report -> report.verdict() == Verdict.HEALTHY)
                .toList();
        return !healthyReports.isEmpty()
                && healthyReports.stream()
                        .flatMap(report -> report.members().stream())
                        .allMatch(member -> healthyReports.stream()
                                .anyMatch(report ->
                                        member.id().equals(report.node().memberId())));
    }

    private enum Progress {
        CHANGED,
        /** A step was refused, or has to wait. */
        BLOCKED,
        NOTHING_TO_DO
    }

    private Progress followSteps(int pauses) throws RepairFailedException {
        Set<String> attempted = new HashSet<>();
        reports.keySet().forEach(host -> attempted.add(host.name() + "$ etcd-agentctl health"));
        Progress progress = Progress.NOTHING_TO_DO;
        while (!tasks.isEmpty()) {
            Task task = Collections.min(tasks, Comparator.comparingInt(Task::cost));
            tasks.remove(task);
            if (!isConfirmed(task) || !attempted.add(task.key())) {
                continue;
            }
            if (Math.min(task.cost(), LOSS_COST) > pauses) {
                progress = Progress.BLOCKED;
                continue;
            }
            Optional<SimulatedHost> host = task.host().or(this::newHost).filter(SimulatedHost::isPoweredOn);
            if (host.isEmpty()) {
                continue;
            }
            Output output = shell.run(host.get(), task.line());
            log(host.get().name() + "$ " + task.line(), output.outcome() + " " + output.summary(), output.steps());
            List<Command> commands = commands(task);
            boolean mutating = commands.stream().anyMatch(Command::isMutating);
            if (mutating && output.outcome() != Outcome.REFUSED && output.outcome() != Outcome.FAILED) {
                recordChange(task);
                // systemctl prints nothing, so the operator continues with the list that the command came from.
                List<Task> remaining = commands.get(commands.size() - 1) instanceof Command.Systemctl
                        ? tasks.stream()
                                .takeWhile(next -> next.source().equals(task.source())
                                        && next.condition().equals(task.condition())
                                        && task.condition().isPresent())
                                // Several hosts may have printed the same list.
                                .takeWhile(next -> !next.equals(task))
                                .map(Task::confirmed)
                                .toList()
                        : toTasks(host.get(), output.steps(), 0);
                tasks.clear();
                tasks.addAll(remaining);
                return Progress.CHANGED;
            }
            progress = mutating ? Progress.BLOCKED : progress;
            tasks.addAll(
                    0,
                    toTasks(host.get(), output.steps(), task.cost()).stream()
                            .map(next -> task.cost() < 0 && next.condition().isPresent() ? next.confirmed() : next)
                            .toList());
        }
        return progress;
    }

    private static List<Command> commands(Task task) {
        return CommandParser.parse(task.line()).stream()
                .map(CommandParser.Part::command)
                .toList();
    }

    private void recordChange(Task task) throws RepairFailedException {
        if (task.host().isEmpty()) {
            newHost = Optional.empty();
        }
        List<String> clusterState = reports.entrySet().stream()
                .map(entry -> entry.getKey().name()
                        + entry.getValue().verdict()
                        + entry.getValue().members().stream()
                                .map(member -> member.id() + member.verdict())
                                .toList())
                .sorted()
                .toList();
        if (repetitionCounts.merge(clusterState + task.key(), 1, Integer::sum) > MAX_REPETITIONS) {
            throw deadEnd("the advice loops at " + task.key());
        }
        if (++changes > MAX_CHANGES) {
            throw deadEnd("the repair did not finish within " + MAX_CHANGES + " changes");
        }
    }

    private Optional<SimulatedHost> newHost() {
        if (newHost.isEmpty()) {
            newHost = inventory.provision();
            newHost.ifPresent(host -> scheduler.sleep(CHANGE_DELAY, "provision", host.name()));
        }
        return newHost;
    }

    /** Returns whether the operator can truthfully confirm the condition of a task. */
    private boolean isConfirmed(Task task) {
        return task.condition()
                .map(condition -> switch (condition) {
                    case HOST_LOST -> isSubjectLost(task);
                    case QUORUM_LOST ->
                        reports.values().stream()
                                .anyMatch(report -> report.cluster().verdict() == Verdict.UNAVAILABLE);
                    case LOSS_ACCEPTED -> true;
                    case OTHER -> false;
                })
                .orElse(true);
    }

    /** A host counts as reinstalled if its disk was replaced and its agent has not identified a member since. */
    private boolean isLostOrReinstalled(String name) {
        return inventory.isLost(name)
                || (inventory.wasDiskReplaced(name)
                        && inventory
                                .find(name)
                                .map(reports::get)
                                .filter(report -> report.node().memberId() == null)
                                .isPresent());
    }

    /** Returns whether the host of the member or operation named in the command is lost. */
    private boolean isSubjectLost(Task task) {
        Command command = commands(task).get(0);
        if (command instanceof Command.Unlock unlock) {
            return reports.values().stream()
                    .flatMap(report -> Stream.ofNullable(report.disruption()))
                    .anyMatch(record -> record.operation()
                                    .equals(unlock.request().operation())
                            && (inventory.isLost(record.host())
                                    || inventory.wasDiskReplacedSince(record.host(), Instant.parse(record.since()))));
        }
        if (command instanceof Command.Operation operation) {
            String subject = operation.request().member();
            return reports.values().stream()
                    .flatMap(report -> report.members().stream())
                    .filter(member ->
                            member.id().equals(subject) || member.name().equals(subject))
                    .map(MemberHealth::name)
                    .anyMatch(this::isLostOrReinstalled);
        }
        return inventory.hasLostHost();
    }

    private List<Task> toTasks(SimulatedHost origin, List<NextStep> steps, int minCost) {
        List<Task> result = new ArrayList<>();
        for (NextStep step : steps) {
            String line = step.command();
            if (line != null && step.condition() != Condition.OTHER) {
                Optional<Condition> condition = Optional.ofNullable(step.condition());
                int cost = Math.max(minCost, cost(line, condition));
                targets(origin, step).forEach(host -> result.add(new Task(host, line, condition, cost, steps)));
            }
        }
        return result;
    }

    /** Ranks a step. Among steps that lose writes, fewer overrides are preferred, and restoring a backup comes last. */
    private static int cost(String line, Optional<Condition> condition) {
        if (condition.equals(Optional.of(Condition.LOSS_ACCEPTED))) {
            int overrides = line.split("--override", -1).length - 1;
            return LOSS_COST + overrides + (line.contains("--backup") ? BACKUP_COST : 0);
        }
        return condition.equals(Optional.of(Condition.QUORUM_LOST)) ? 1 : 0;
    }

    private List<Optional<SimulatedHost>> targets(SimulatedHost origin, NextStep step) {
        NextStep.Target target = step.target();
        if (target == null) {
            return List.of(Optional.of(origin));
        }
        Stream<SimulatedHost> hosts = switch (target.scope()) {
            case NAMED ->
                target.names().stream()
                        .map(name -> inventory
                                .find(name)
                                .orElseThrow(() -> new IllegalStateException("unknown host in: " + step.text())));
            case OTHER_HOSTS -> reports.keySet().stream().filter(host -> host != origin);
            // Only a dry run on each host shows which one has the latest data.
            case LATEST_DATA -> reports.keySet().stream();
            case HEALTHY_HOST ->
                reports.entrySet().stream()
                        .filter(entry -> entry.getValue().node().verdict() != Verdict.UNAVAILABLE)
                        .map(Map.Entry::getKey)
                        .limit(1);
            case NEW_HOST -> Stream.empty();
        };
        return target.scope() == NextStep.Scope.NEW_HOST
                ? List.of(Optional.empty())
                : hosts.map(Optional::of).toList();
    }

    private void log(String action) {
        transcript.add(String.format(Locale.ROOT, "%9.1f  %s", scheduler.nanos() / 1e9, action));
    }

    private void log(String command, String output, List<NextStep> steps) {
        log(command);
        if (!output.strip().equals(Outcome.SUCCEEDED.toString())) {
            transcript.add("             " + output);
        }
        steps.forEach(step -> transcript.add(
                "               " + (step.condition() == null ? "" : "[" + step.condition() + "] ") + step.text()));
    }

    private RepairFailedException deadEnd(String reason) {
        return new RepairFailedException(reason + "\nTranscript:\n" + transcript());
    }
}
