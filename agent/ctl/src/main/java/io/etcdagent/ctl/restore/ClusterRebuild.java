package io.etcdagent.ctl.restore;

import io.etcdagent.ctl.restore.RebuildResult.Status;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceDetails;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Restores a backup on several hosts, or rebuilds their cluster from the newest surviving data. Each step is an
 * operation of one agent, with its own gates.
 *
 * <ol>
 *   <li>If the backup is the operator's file, copy it to the first host that responds.
 *   <li>Examine every host, choose the source, and check the future join of each other host.
 *   <li>Show the plan, and get the operator's consent.
 *   <li>Prepare the source, and check the joins again against the staged data. Up to here, a failure is a refusal.
 *   <li>Stop the other members, which keeps them from starting, and commit on the source. A failure is undone.
 *   <li>Join the other hosts. One that fails does not hold up the rest.
 * </ol>
 *
 * <p>Until the commit is requested, the operator can cancel, which takes the same way back as a failure.
 *
 * <p>Invariant: the commit is requested only after every other host is kept from starting. Once it has been requested,
 * no host is released unless the source has proven that it did not commit and never will.
 */
public final class ClusterRebuild {

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** How many times the source is asked whether its cluster serves. Without a quorum, each answer takes seconds. */
    private static final int MAX_QUORUM_POLLS = 30;

    private final List<Host> hosts;
    private final Operator operator;
    private final OperationRequest request;

    /** What the agents have left to the operator so far. */
    private final List<NextStep> remainingSteps = new ArrayList<>();

    /** The hosts on which a service no longer runs. They do not hold up the joins, which the cluster needs all the same. */
    private final List<Obstacle> lostServices = new ArrayList<>();

    /** Creates the procedure. See {@link RebuildPlanner#RebuildPlanner} for the request. */
    public ClusterRebuild(List<Host> hosts, Operator operator, OperationRequest request) {
        this.hosts = List.copyOf(hosts);
        this.operator = operator;
        this.request = request;
    }

    /**
     * Runs what remains of the procedure.
     *
     * @throws HostException if no host can be examined or the file cannot be copied, in which case nothing was changed
     * @throws IOException if the operator's answer cannot be read
     */
    public RebuildResult run() throws HostException, IOException, InterruptedException {
        operator.showProgress("Checking " + describe(hosts) + ".");
        List<Obstacle> absent = new ArrayList<>();
        List<Host> idle = findIdleHosts(absent);
        if (!request.restoresFile() || idle.isEmpty()) {
            return carryOut(plan(idle, absent));
        }
        operator.showProgress(describeCopy(request, idle.get(0).name()));
        Host.Copy copy = idle.get(0).upload(request);
        try {
            return carryOut(plan(idle, absent));
        } finally {
            copy.delete();
        }
    }

    /** Returns the announcement that the request's file is copied to a host. */
    public static String describeCopy(OperationRequest request, String host) {
        return "Copying " + request.backup() + " to " + host + ".";
    }

    private RebuildResult carryOut(RebuildPlan plan) throws IOException, InterruptedException {
        if (plan.rebuilt() && plan.others().isEmpty()) {
            return joinOthers(plan, List.of());
        }
        operator.showPlan(plan, preview(plan));
        if (!plan.obstacles().isEmpty()) {
            return new RebuildResult(Status.REFUSED, plan, plan.obstacles());
        }
        List<String> consent = request.acceptLoss();
        if (consent == null && !request.dryRun() && operator.confirmLoss(plan.loss())) {
            consent = plan.loss();
        }
        if (consent == null || !consent.containsAll(plan.loss())) {
            return new RebuildResult(Status.NOT_ACCEPTED, plan, List.of());
        }
        if (request.dryRun()) {
            return new RebuildResult(Status.WOULD_PROCEED, plan, List.of());
        }
        operator.deferSignals();
        if (plan.rebuilt()) {
            operator.onPointOfNoReturn();
            return joinOthers(plan, consent);
        }
        return createCluster(plan, consent);
    }

    /**
     * Allows the members that an interrupted run has stopped to start again, provided that its source proves that it
     * has not committed. A member that is not released refuses its start, and says why.
     */
    public void releaseStoppedMembers() throws InterruptedException {
        List<Obstacle> absent = new ArrayList<>();
        List<Candidate> candidates = examine(findIdleHosts(absent), absent);
        Optional<List<Candidate>> sources = new RebuildPlanner(candidates, absent, request).findSourcesToRelease();
        if (sources.isPresent() && releaseAll(sources.get(), /* start= */ false).isEmpty()) {
            releaseAll(
                    candidates.stream().filter(Candidate::isStoppedForRebuild).toList(), /* start= */ false);
        }
    }

    // ---- planning ----

    private RebuildPlan plan(List<Host> idle, List<Obstacle> absent) throws HostException, InterruptedException {
        List<Candidate> candidates = examine(idle, absent);
        if (candidates.isEmpty()) {
            throw new HostException(absent.get(0));
        }
        RebuildPlan plan = new RebuildPlanner(candidates, absent, request).plan();
        SourceContents contents =
                plan.source().map(source -> source.details().contents()).orElse(null);
        return plan.rebuilt() || contents == null ? plan : plan.withObstacles(checkJoins(plan, contents));
    }

    /**
     * Waits for the operations that are running. The step of an interrupted run goes on, and the plan depends on it.
     * Learners are returned last, because the first host gets the file, and becomes a voter.
     */
    private List<Host> findIdleHosts(List<Obstacle> absent) throws InterruptedException {
        List<Host> idle = new ArrayList<>();
        List<Host> learners = new ArrayList<>();
        for (Host host : hosts) {
            try {
                HealthReport health = host.health();
                OperationView running = health.operation();
                if (running != null) {
                    operator.showProgress("Waiting for the " + running.kind().wireName() + " that is running on "
                            + host.name() + ".");
                    host.await(running);
                }
                (Candidate.isLearner(health) ? learners : idle).add(host);
            } catch (HostException e) {
                absent.add(e.obstacle());
            }
        }
        idle.addAll(learners);
        return idle;
    }

    private List<Candidate> examine(List<Host> selected, List<Obstacle> absent) throws InterruptedException {
        OperationRequest dryRun = request.withAcceptLoss(null).withDryRun(true);
        List<Candidate> candidates = new ArrayList<>();
        for (Map.Entry<Host, OperationView> entry :
                runOnAll(selected, host -> dryRun, absent).entrySet()) {
            Host host = entry.getKey();
            SourceView data = entry.getValue().source();
            if (data == null) {
                Call show = Call.of(Call.Kind.SHOW_OPERATION, entry.getValue().id());
                absent.add(Obstacle.of(
                        host,
                        "The agent on " + host.name() + " cannot describe its data.",
                        NextStep.here("To see why", show)));
                continue;
            }
            try {
                candidates.add(new Candidate(host, host.health(), entry.getValue(), data));
            } catch (HostException e) {
                absent.add(e.obstacle());
            }
        }
        return candidates;
    }

    /** Asks for the keys that the plan would change, unless it is refused for another reason than the loss of some. */
    private Optional<RestorePreview> preview(RebuildPlan plan) {
        if (plan.rebuilt() || plan.source().isEmpty()) {
            return Optional.empty();
        }
        Optional<RestorePreview> changes = plan.obstacles().isEmpty() && request.backup() != null
                ? Optional.of(plan.source().get().host().preview(request))
                : Optional.empty();
        return plan.candidates().stream()
                .filter(Candidate::hasV2Keys)
                .findFirst()
                .map(candidate -> candidate.host().preview(OperationRequest.newCluster(null)))
                .map(v2 -> changes.orElse(v2).withV2Keys(v2.v2Keys()))
                .or(() -> changes);
    }

    private List<Obstacle> checkJoins(RebuildPlan plan, SourceContents contents) throws InterruptedException {
        OperationRequest check =
                request.derive(OperationKind.CHECK_JOIN).withContents(contents).withDryRun(true);
        return requireOfAll(hostsOf(plan.others()), host -> check, "could not join the new cluster");
    }

    // ---- up to the point of no return ----

    private RebuildResult createCluster(RebuildPlan plan, List<String> consent) throws InterruptedException {
        Candidate source = plan.source().orElseThrow();
        OperationRequest rebuild = request.withAcceptLoss(consent);
        List<Obstacle> obstacles = new ArrayList<>(prepare(plan, rebuild));
        if (!obstacles.isEmpty() || operator.hasCanceled()) {
            // A source that an earlier run has stopped is not released, because a refusal changes nothing.
            List<Obstacle> leftovers = source.isStoppedForRebuild() ? List.of() : discardPreparation(source);
            obstacles.addAll(leftovers);
            return new RebuildResult(leftovers.isEmpty() ? Status.REFUSED : Status.INTERRUPTED, plan, obstacles);
        }
        obstacles.addAll(stopOthers(plan, consent));
        if (!obstacles.isEmpty() || operator.hasCanceled()) {
            // No commit was requested, so the old members need not wait for a source that has failed too.
            obstacles.addAll(discardPreparation(source));
            return startOldMembers(plan, obstacles);
        }
        operator.showProgress("Creating the new cluster on " + source.host().name() + ".");
        try {
            OperationView commit = source.host().submit(rebuild.withPrepared(true));
            operator.onPointOfNoReturn();
            keepShellSteps(source.host(), awaitSuccess(source.host(), commit, "has not completed the new cluster"));
        } catch (HostException e) {
            operator.deferSignals();
            obstacles.add(e.obstacle());
            return discardPreparation(source).isEmpty()
                    ? startOldMembers(plan, obstacles)
                    : new RebuildResult(Status.INTERRUPTED, plan, obstacles);
        }
        return joinOthers(plan, consent);
    }

    /** Stages and tests the data while the old cluster serves, and checks the joins against the result. */
    private List<Obstacle> prepare(RebuildPlan plan, OperationRequest rebuild) throws InterruptedException {
        Candidate source = plan.source().orElseThrow();
        operator.showProgress("Preparing the new cluster on " + source.host().name() + ". Nothing is stopped yet.");
        SourceView staged;
        try {
            staged = require(
                            source.host(),
                            rebuild.withKind(OperationKind.PREPARE_REBUILD),
                            "cannot prepare the new cluster")
                    .source();
        } catch (HostException e) {
            return List.of(e.obstacle());
        }
        SourceContents contents = Optional.ofNullable(staged)
                .map(SourceView::details)
                .map(SourceDetails::contents)
                .orElseThrow();
        return checkJoins(plan, contents);
    }

    /** Stops the other members, including those without data, which could bootstrap a cluster of their own. */
    private List<Obstacle> stopOthers(RebuildPlan plan, List<String> consent) throws InterruptedException {
        List<Host> others = hostsOf(plan.others());
        if (others.isEmpty()) {
            return List.of();
        }
        operator.showProgress("Stopping " + describe(others) + ".");
        OperationRequest stop = request.derive(OperationKind.STOP_FOR_REBUILD)
                .withAcceptLoss(consent)
                .withBackup(request.backup())
                .withMember(plan.source().orElseThrow().name());
        List<Obstacle> obstacles = requireOfAll(others, host -> stop, "could not be stopped");
        return obstacles.isEmpty() && request.backup() == null ? checkNoNewerData(plan) : obstacles;
    }

    /**
     * Compares the stopped members with the plan. The quorum may have come back for a while, such as during the prompt.
     */
    private List<Obstacle> checkNoNewerData(RebuildPlan plan) throws InterruptedException {
        List<Obstacle> failures = new ArrayList<>();
        List<Obstacle> obstacles = new ArrayList<>();
        for (Candidate stopped : examine(hostsOf(plan.others()), failures)) {
            if (stopped.details().memberRevision() > plan.presentRevision()) {
                obstacles.add(
                        Obstacle.of(stopped.host(), stopped.host().name() + " has newer data than the plan showed."));
            }
        }
        obstacles.addAll(failures);
        return obstacles;
    }

    /** Releases the source. If this returns no obstacle, the source has not committed, and no longer can. */
    private List<Obstacle> discardPreparation(Candidate source) throws InterruptedException {
        return releaseAll(List.of(source), /* start= */ source.isStoppedForRebuild());
    }

    /** Releases the hosts. With {@code start}, those whose etcd ran before the procedure start it again. */
    private List<Obstacle> releaseAll(List<Candidate> selected, boolean start) throws InterruptedException {
        Map<Host, OperationRequest> releases = new HashMap<>();
        for (Candidate candidate : selected) {
            releases.put(
                    candidate.host(),
                    request.derive(OperationKind.RELEASE)
                            .withStartEtcd(start && candidate.shouldRun())
                            .withCluster(candidate.clusterId().orElse(null)));
        }
        return requireOfAll(
                hostsOf(selected),
                host -> Objects.requireNonNull(releases.get(host)),
                "has not gone back to its old state");
    }

    private RebuildResult startOldMembers(RebuildPlan plan, List<Obstacle> causes) throws InterruptedException {
        operator.showProgress("Going back to the old data.");
        List<Obstacle> failures = releaseAll(plan.others(), /* start= */ true);
        if (failures.isEmpty() && plan.isServing()) {
            try {
                awaitQuorum(plan.source().orElseThrow().host());
            } catch (HostException e) {
                failures = List.of(e.obstacle());
            }
        }
        return new RebuildResult(
                failures.isEmpty() ? Status.UNDONE : Status.INTERRUPTED,
                plan,
                Stream.concat(causes.stream(), failures.stream()).distinct().toList(),
                Optional.empty(),
                List.copyOf(remainingSteps));
    }

    private HealthReport awaitQuorum(Host host) throws HostException, InterruptedException {
        for (int poll = 0; poll < MAX_QUORUM_POLLS; poll++) {
            HealthReport health = host.health();
            if (health.cluster().hasQuorum()) {
                return health;
            }
            operator.sleep(POLL_INTERVAL);
        }
        throw new HostException(
                Obstacle.of(host, "The cluster of " + host.name() + " does not serve yet.", NextStep.findCause()));
    }

    // ---- past the point of no return ----

    private RebuildResult joinOthers(RebuildPlan plan, List<String> consent) throws InterruptedException {
        OperationRequest join;
        try {
            join = newJoinRequest(plan).withAcceptLoss(consent);
        } catch (HostException e) {
            return new RebuildResult(
                    Status.JOINS_REMAIN, plan, List.of(e.obstacle()), Optional.empty(), List.copyOf(remainingSteps));
        }
        List<Obstacle> obstacles = new ArrayList<>();
        for (Candidate other : plan.others().stream()
                .sorted(Comparator.comparing(Candidate::isLearner))
                .toList()) {
            Host host = other.host();
            // Every voter begins as a learner, and etcd allows only one at a time, so a learner must be the last.
            if (other.isLearner() && !obstacles.isEmpty()) {
                obstacles.add(Obstacle.of(host, host.name() + " is a learner, and joins after the voters."));
                continue;
            }
            operator.showProgress("Joining " + host.name() + ".");
            try {
                Notice notice = require(host, join, "has not joined").notice();
                // The only step with etcdctl is the promotion of a learner, which nobody has asked for.
                remainingSteps.addAll(
                        host.adapt(findSteps(notice, step -> !hasAction(step, NextStep.ActionView.ETCDCTL))));
            } catch (HostException e) {
                obstacles.add(e.obstacle());
            }
        }
        plan.absent().stream()
                .filter(failure -> request.backup() != null || !failure.hostMayBeDown())
                .forEach(obstacles::add);
        return new RebuildResult(
                obstacles.isEmpty() ? Status.COMPLETE : Status.JOINS_REMAIN,
                plan,
                Stream.concat(obstacles.stream(), lostServices.stream()).toList(),
                Optional.ofNullable(join.cluster()),
                List.copyOf(remainingSteps));
    }

    /** Returns a join that is refused if the source's endpoint has come to belong to another cluster. */
    private OperationRequest newJoinRequest(RebuildPlan plan) throws HostException, InterruptedException {
        Candidate source = plan.source().orElseThrow();
        HealthReport health = source.health();
        SourceView data = source.data();
        if (!plan.rebuilt()) {
            // The source has a new cluster ID, and may have learned its own URLs only now.
            Host host = source.host();
            health = awaitQuorum(host);
            data = host.await(host.submit(
                            OperationRequest.of(OperationKind.REBUILD).withDryRun(true)))
                    .source();
        }
        if (data == null || data.clientUrls().isEmpty()) {
            throw new HostException(Obstacle.of(source.host(), source.name() + " has reported no client URL."));
        }
        return request.derive(OperationKind.JOIN)
                .withEndpoint(data.clientUrls().get(0))
                .withCluster(health.cluster().id());
    }

    // ---- requests ----

    /** Runs an operation, and throws unless it succeeds. See {@link Obstacle#of} for {@code failure}. */
    private OperationView require(Host host, OperationRequest operation, String failure)
            throws HostException, InterruptedException {
        return awaitSuccess(host, host.submit(operation), failure);
    }

    private OperationView awaitSuccess(Host host, OperationView running, String failure)
            throws HostException, InterruptedException {
        OperationView result = host.await(running);
        if (!result.hasDoneItsWork()) {
            throw new HostException(Obstacle.of(host, failure, result));
        }
        if (result.stoppedServices() != null) {
            lostServices.add(
                    Obstacle.of(host, Objects.requireNonNull(result.notice()).summary()));
        }
        return result;
    }

    /** Runs an operation on all hosts at once, and returns an obstacle for each on which it has not succeeded. */
    private List<Obstacle> requireOfAll(List<Host> selected, Function<Host, OperationRequest> operation, String failure)
            throws InterruptedException {
        List<Obstacle> failures = new ArrayList<>();
        List<Obstacle> obstacles = new ArrayList<>();
        runOnAll(selected, operation, failures).forEach((host, result) -> {
            if (!result.hasDoneItsWork()) {
                obstacles.add(Obstacle.of(host, failure, result));
            } else {
                keepShellSteps(host, result);
            }
        });
        obstacles.addAll(failures);
        return obstacles;
    }

    /**
     * Runs an operation on all hosts at once, and returns the results. A host that gives none is added to the failures.
     */
    private static Map<Host, OperationView> runOnAll(
            List<Host> selected, Function<Host, OperationRequest> operation, List<Obstacle> failures)
            throws InterruptedException {
        Map<Host, OperationView> running = new LinkedHashMap<>();
        for (Host host : selected) {
            try {
                running.put(host, host.submit(operation.apply(host)));
            } catch (HostException e) {
                failures.add(e.obstacle());
            }
        }
        Map<Host, OperationView> results = new LinkedHashMap<>();
        for (Map.Entry<Host, OperationView> entry : running.entrySet()) {
            try {
                results.put(entry.getKey(), entry.getKey().await(entry.getValue()));
            } catch (HostException e) {
                failures.add(e.obstacle());
            }
        }
        return results;
    }

    /** Keeps the steps for a host's own tools, such as the start of a service. The others are this procedure's work. */
    private void keepShellSteps(Host host, OperationView result) {
        remainingSteps.addAll(
                host.adapt(findSteps(result.notice(), step -> hasAction(step, NextStep.ActionView.SHELL))));
    }

    private static List<NextStep> findSteps(@Nullable Notice notice, Predicate<NextStep> filter) {
        return notice == null
                ? List.of()
                : notice.next().stream().filter(filter).toList();
    }

    private static boolean hasAction(NextStep step, String type) {
        return Stream.ofNullable(step.actions())
                .flatMap(List::stream)
                .anyMatch(action -> action.type().equals(type));
    }

    private static List<Host> hostsOf(List<Candidate> candidates) {
        return candidates.stream().map(Candidate::host).toList();
    }

    private static String describe(List<Host> selected) {
        return selected.stream().map(Host::name).collect(Collectors.joining(", "));
    }
}
