package io.etcdagent.simulation.operator;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.WriteSet;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell.Output;
import java.net.URI;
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
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A simulated operator that runs {@code health} on every host, and then runs only the actions of the suggested steps,
 * at their places. It parses no command line, and reads a purpose only for a quota that it is told to set.
 *
 * <p>It takes a conditional step only if the condition is true in the simulated world, never takes an optional one, and
 * starts over with {@code health} after each change. It waits before it accepts a loss, then takes the step that keeps
 * the most writes, and types the names that the refusal asks for. In a split, it chooses one cluster and sticks to it.
 */
public final class SimulatedOperator {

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
    private static final Pattern QUOTA_SETTING = Pattern.compile("Set ETCD_QUOTA_BACKEND_BYTES=(-?[0-9]+) for ");
    private static final int MAX_CHANGES = 25;
    private static final int LOSS_COST = 2;

    /** How many times a command may take effect in the same cluster state. Timing can cause legitimate repeats. */
    private static final int MAX_REPETITIONS = 3;

    /** Thrown when the advice does not lead to a healthy cluster. */
    public static final class RepairFailedException extends Exception {
        private static final long serialVersionUID = 1;

        private final String reason;

        private RepairFailedException(String reason, String transcript) {
            super(reason + "\nTranscript:\n" + transcript);
            this.reason = reason;
        }

        public String reason() {
            return reason;
        }
    }

    /** Checks the advice that the operator follows. */
    public interface Observer {
        default void onTranscript(String entry) {}

        default void beforeRound() {}

        /** Called with the health reports of a round, before any step is taken. Must not let time pass. */
        default void onReports(Map<SimulatedHost, HealthReport> reports) {}

        /**
         * Called after a command that a plan suggests first.
         *
         * @param accepted false if the command was refused without asking for consent
         * @return false to make the operator wait and ask again, instead of trying other steps
         */
        default boolean onFirstStep(String step, boolean accepted) {
            return true;
        }

        default void beforeRebuild(WriteSet source) {}
    }

    /**
     * A command to run on a host.
     *
     * @param host empty for a new host
     * @param cost the number of pauses before the task runs
     * @param first whether the command is the action of a plan rather than an alternative
     * @param preparation the stops that precede the command in its plan, if both are for a lost quorum
     */
    private record Task(
            Optional<SimulatedHost> host,
            NextStep step,
            Optional<Condition> condition,
            int cost,
            boolean first,
            List<Task> preparation) {
        /** Returns the command line, which names the task in the transcript and among the attempts. */
        String line() {
            return String.valueOf(step.command());
        }

        String key() {
            return host.map(SimulatedHost::name).orElse("new host") + "$ " + line()
                    + (preparation.isEmpty() ? "" : " (after a stop)");
        }

        boolean isStop() {
            return commands(this).equals(List.of(Command.Systemctl.STOP_ETCD));
        }
    }

    private final Scheduler scheduler;
    private final Inventory inventory;
    private final Shell shell;
    private final SimulatedEtcd etcd;
    private final Observer observer;
    private final Map<String, String> lastOutputs = new HashMap<>();
    private final List<String> transcript = new ArrayList<>();
    private final Map<String, Integer> repetitionCounts = new HashMap<>();
    private final Map<SimulatedHost, HealthReport> reports = new LinkedHashMap<>();
    private final List<Task> tasks = new ArrayList<>();
    private Optional<SimulatedHost> newHost = Optional.empty();
    private int changes;

    /** The data of the cluster that the operator has decided to keep in a split, at the time of that decision. */
    private Optional<EtcdData> chosenData = Optional.empty();

    public SimulatedOperator(Scheduler scheduler, Inventory inventory, Shell shell) {
        this(scheduler, inventory, shell, new Observer() {});
    }

    public SimulatedOperator(Scheduler scheduler, Inventory inventory, Shell shell, Observer observer) {
        this.etcd = shell.etcd();
        this.observer = observer;
        this.scheduler = scheduler;
        this.inventory = inventory;
        this.shell = shell;
    }

    /** Follows the advice until the cluster is reported as healthy and no step changes anything. */
    public void repair() throws RepairFailedException {
        int pauses = 0;
        while (true) {
            observer.beforeRound();
            boolean wasIdle = areAgentsIdle();
            boolean complete = checkHealth();
            Progress progress = followSteps(pauses);
            if (progress == Progress.CHANGED) {
                pauses = 0;
                scheduler.sleep(CHANGE_DELAY, "let the change take effect");
            } else if (complete
                    && wasIdle
                    && areAgentsIdle()
                    && isHealthy()
                    && (progress == Progress.NOTHING_TO_DO || pauses >= LOSS_COST)) {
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

    private boolean areAgentsIdle() {
        return inventory.survivingHosts().stream().allMatch(SimulatedHost::isIdle);
    }

    private int maxPauses() {
        return inventory.hosts().stream().map(SimulatedHost::name).anyMatch(this::isLostOrReinstalled)
                ? PAUSES.size()
                : PAUSES_WITHOUT_LOST_HOST;
    }

    /** Returns the number of commands that may have changed something. */
    public int changes() {
        return changes;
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
        observer.onReports(reports);
        reports.forEach((host, report) -> tasks.addAll(0, toTasks(host, report.next(), true)));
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
            Task task = Collections.min(
                    tasks,
                    Comparator.comparingInt(Task::cost)
                            .thenComparingInt(next -> next.cost() < LOSS_COST
                                    ? 0
                                    : -keptWrites(next).size()));
            tasks.remove(task);
            if (!isConfirmed(task) || !attempted.add(task.key())) {
                continue;
            }
            // A host that is busy has not shown yet what it could restore.
            boolean awaitsHost = task.cost() == LOSS_COST && pauses < PAUSES_WITHOUT_LOST_HOST && !areAgentsIdle();
            if (task.cost() > pauses || awaitsHost) {
                progress = Progress.BLOCKED;
                continue;
            }
            SimulatedHost host = task.host()
                    .or(this::newHost)
                    .filter(SimulatedHost::isPoweredOn)
                    .orElse(null);
            if (host == null) {
                continue;
            }
            Set<MemberId> membersBefore = listedMembers();
            Output output = run(host, task);
            boolean mutating = commands(task).stream().anyMatch(Command::isMutating);
            boolean accepted = output.outcome() != Outcome.REFUSED || output.asksForConsent();
            if (commands(task).stream().anyMatch(command -> !(command instanceof Command.Report))
                    && task.first()
                    && !observer.onFirstStep(task.key() + ": " + output.summary(), accepted)
                    && pauses < PAUSES_WITHOUT_LOST_HOST) {
                tasks.clear();
                return Progress.BLOCKED;
            }
            // A suspended recovery fails, but it has removed its member, so the other hosts have new advice.
            boolean changed = output.outcome() == Outcome.FAILED
                    ? request(task, OperationKind.RECOVER).isPresent()
                            && !listedMembers().containsAll(membersBefore)
                    : output.outcome() != Outcome.REFUSED;
            if (mutating && changed) {
                recordChange(task);
                tasks.clear();
                tasks.addAll(toTasks(host, output.steps(), false));
                return Progress.CHANGED;
            }
            progress = mutating ? Progress.BLOCKED : progress;
            if (!task.preparation().isEmpty() && output.asksForConsent()) {
                // The stop may have removed the cause of an earlier refusal.
                toTasks(host, output.steps(), false).stream().map(Task::key).forEach(attempted::remove);
            }
            tasks.addAll(0, toTasks(host, output.steps(), commands(task).contains(Command.Report.DIAGNOSE)));
            if (output.asksForConsent()) {
                tasks.addAll(
                        0,
                        toTasks(host, List.of(output.steps().get(output.steps().size() - 1)), task.first()));
            }
        }
        return progress;
    }

    private Set<MemberId> listedMembers() {
        return etcd.servingClusters().stream()
                .flatMap(cluster -> cluster.data().members().members().stream())
                .map(Member::id)
                .collect(Collectors.toSet());
    }

    private Output run(SimulatedHost host, Task task) {
        task.preparation().forEach(stop -> run(stop.host().orElseThrow(), stop));
        if (request(task, OperationKind.REBUILD)
                .or(() -> request(task, OperationKind.RESTORE))
                .map(OperationRequest::acceptLoss)
                .isPresent()) {
            observer.beforeRebuild(keptWrites(task));
        }
        QUOTA_SETTING
                .matcher(task.step().text())
                .results()
                .forEach(setting ->
                        host.changeSettings(settings -> settings.withQuota(Long.parseLong(setting.group(1)))));
        Output output = shell.run(host, task.step());
        log(host.name() + "$ " + task.line(), output.outcome() + " " + output.summary(), output.steps());

        return output;
    }

    private static Optional<OperationRequest> request(Task task, OperationKind kind) {
        return commands(task).get(0) instanceof Command.Operation operation
                        && operation.request().kind() == kind
                ? Optional.of(operation.request())
                : Optional.empty();
    }

    /** Returns the writes that the cluster would have after the task. A real operator compares the revisions. */
    private WriteSet keptWrites(Task task) {
        if (commands(task).get(0) instanceof Command.Backup) {
            return WriteSet.of(task.host().flatMap(SimulatedHost::data));
        }
        OperationRequest rebuild = request(task, OperationKind.REBUILD)
                .or(() -> request(task, OperationKind.RESTORE))
                .orElse(null);
        if (rebuild == null) {
            return WriteSet.of(joinedCluster(task).or(this::chosenCluster).map(ServingCluster::data));
        }
        // A member's copy is listed under the path of its WAL.
        String source = Objects.requireNonNullElse(rebuild.backup(), SimulatedDisk.DATA_DIRECTORY + "/member/")
                .replace("/snap/db", "/");
        return WriteSet.union(task.host().orElseThrow().allCopies().stream()
                .filter(copy -> copy.path().contains(source))
                .map(copy -> copy.data().writes()));
    }

    private Optional<ServingCluster> joinedCluster(Task task) {
        return request(task, OperationKind.JOIN)
                .map(OperationRequest::endpoint)
                .flatMap(endpoint -> etcd.servingClusters().stream()
                        .filter(cluster ->
                                cluster.hosts().contains(URI.create(endpoint).getHost()))
                        .findFirst());
    }

    /** Returns the cluster to keep: the one chosen before while it serves, or else the one with the most writes. */
    private Optional<ServingCluster> chosenCluster() {
        List<ServingCluster> clusters = etcd.servingClusters();
        Optional<ServingCluster> chosen = clusters.stream()
                .filter(cluster -> chosenData
                        .filter(data -> data.clusterId().equals(cluster.data().clusterId())
                                && data.log().isPrefixOf(cluster.data().log()))
                        .isPresent())
                .findFirst()
                .or(() -> clusters.stream()
                        .max(Comparator.comparingInt(
                                cluster -> cluster.data().writes().size())));
        if (clusters.size() > 1) {
            chosenData = chosen.map(ServingCluster::data);
        }
        return chosen;
    }

    /** Returns whether the host's cluster has no quorum, and would have none if all its intact voters were started. */
    private boolean isQuorumLost(SimulatedHost host) {
        EtcdData data = host.data().orElse(null);
        if (data == null) {
            return etcd.servingClusters().stream()
                    .noneMatch(cluster -> cluster.data().hosts().contains(host.name()));
        }
        List<EtcdNode> intact = inventory.survivingHosts().stream()
                .filter(peer -> !peer.wasRolledBack() && !peer.unit().isStartBlocked())
                .filter(peer -> peer.data()
                        .filter(copy -> copy.clusterId().equals(data.clusterId())
                                && copy.membership().equals(data.membership())
                                && data.membership().isVoter(copy.memberId()))
                        .isPresent())
                .map(peer -> etcd.node(peer.name()))
                .toList();
        return intact.stream().noneMatch(EtcdNode::hasQuorum)
                && (intact.size() < data.members().quorum() || intact.stream().allMatch(EtcdNode::isListening));
    }

    private static List<Command> commands(Task task) {
        return Invocation.of(task.step()).stream().map(Invocation::command).toList();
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
                    case QUORUM_LOST -> isQuorumLost(task.host().orElseThrow());
                    case LOSS_ACCEPTED ->
                        task.isStop()
                                ? chosenCluster()
                                        .filter(cluster -> cluster.hosts()
                                                .contains(task.host()
                                                        .orElseThrow()
                                                        .name()))
                                        .isEmpty()
                                : joinedCluster(task).isEmpty()
                                        || joinedCluster(task).equals(chosenCluster());
                    case OTHER, PREVIOUS_STEP -> false;
                })
                .orElse(true);
    }

    /** A host counts as reinstalled if its disk was replaced and its etcd does not serve. */
    private boolean isLostOrReinstalled(String name) {
        return inventory.isLost(name)
                || (inventory.wasDiskReplaced(name) && !etcd.node(name).hasQuorum());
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
        String subject = command instanceof Command.RemoveMember remove
                ? remove.id()
                : ((Command.Operation) command).request().member();
        return etcd.servingClusters().stream()
                .flatMap(cluster -> cluster.data().members().members().stream())
                .filter(member ->
                        member.id().hex().equals(subject) || member.name().equals(subject))
                .anyMatch(member -> isLostOrReinstalled(inventory.hostOf(member).name()));
    }

    private List<Task> toTasks(SimulatedHost origin, List<NextStep> steps, boolean isPlan) {
        List<Task> result = new ArrayList<>();
        for (int index = 0; index < steps.size(); index++) {
            NextStep step = steps.get(index);
            if (!step.isManual()
                    && step.condition() != Condition.OTHER
                    && step.condition() != Condition.PREVIOUS_STEP) {
                Optional<Condition> condition = Optional.ofNullable(step.condition());
                int cost = condition
                        .map(value -> value == Condition.HOST_LOST ? 1 : LOSS_COST)
                        .orElse(0);
                boolean first = isPlan && (index == 0 || condition.isEmpty());
                List<Task> preparation = result.stream()
                        .filter(task -> !step.is(Control.STOP)
                                && step.condition() == Condition.QUORUM_LOST
                                && task.condition().equals(condition)
                                && task.isStop())
                        .toList();
                targets(origin, step)
                        .forEach(host -> result.add(new Task(host, step, condition, cost, first, preparation)));
            }
        }
        result.removeAll(
                result.stream().flatMap(task -> task.preparation().stream()).toList());
        return result;
    }

    private List<Optional<SimulatedHost>> targets(SimulatedHost origin, NextStep step) {
        Place place = step.where();
        Stream<SimulatedHost> hosts = switch (place.kind()) {
            case HERE, NAMED, WHOLE_CLUSTER ->
                place.hosts().isEmpty()
                        ? Stream.of(origin)
                        : place.hosts().stream()
                                .map(name -> inventory
                                        .find(name)
                                        .orElseThrow(
                                                () -> new IllegalStateException("unknown host in: " + step.text())));
            case OTHER_HOSTS -> reports.keySet().stream().filter(host -> host != origin);
            case HEALTHY_HOST ->
                reports.entrySet().stream()
                        .filter(entry -> entry.getValue().node().verdict() != Verdict.UNAVAILABLE)
                        .map(Map.Entry::getKey)
                        .limit(1);
            case EVERY_HOST -> reports.keySet().stream();
            case NEW_HOST, OPERATOR_CHOOSES, HOST_LIST -> Stream.empty();
        };
        return place.equals(Place.NEW_HOST)
                ? List.of(Optional.empty())
                : hosts.map(Optional::of).toList();
    }

    private void log(String action) {
        transcript.add(String.format(Locale.ROOT, "%9.1f  %s", scheduler.nanos() / 1e9, action));
        observer.onTranscript(action);
    }

    /** Adds a command to the transcript, unless its output is the same as before. */
    private void log(String command, String output, List<NextStep> steps) {
        String text = output
                + steps.stream()
                        .map(step -> "\n               "
                                + (step.condition() == null ? "" : "[" + step.condition() + "] ") + step.text())
                        .distinct()
                        .collect(Collectors.joining());
        if (!text.equals(lastOutputs.put(command, text))) {
            log(command + "\n             " + text);
        }
    }

    private RepairFailedException deadEnd(String reason) {
        return new RepairFailedException(reason, String.join("\n", transcript));
    }
}
