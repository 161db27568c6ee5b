package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import io.etcdagent.ctl.restore.Candidate;
import io.etcdagent.ctl.restore.RebuildPlan;
import io.etcdagent.ctl.restore.RebuildResult;
import io.etcdagent.ctl.restore.RebuildResult.Status;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Restores a working cluster, or rebuilds one without a quorum, with faults in the hosts, the connections and the
 * client.
 *
 * <ul>
 *   <li>There are never two serving clusters, although configuration management starts etcd at any time.
 *   <li>An obstacle that exists from the start is a refusal, and a refusal has touched no host.
 *   <li>The cluster ends with all its old writes, or with all writes of the source, once the printed steps are
 *       followed.
 *   <li>No copy of the operator's file remains.
 *   <li>No host has newer data or a newer backup than the plan announces, and a rebuild uses the newest data.
 * </ul>
 */
class ClusterRebuildSimulationTest {

    /** Added to the seeds, so that {@code -Dsimulation.runs} can try schedules that have never run. */
    private static final long FIRST_SEED = Long.getLong("simulation.firstSeed", 0);

    private static final int MAX_REPETITIONS = 6;

    private static final String FILE = "/srv/etcd.db";

    private static final class Schedule {

        private final Scheduler scheduler;
        private final RepairFixture fixture;
        private final Random random;
        private final List<SimulatedHost> hosts;
        private final Shell shell;
        private final SimulatedWorkstation workstation;
        private final ClusterId oldCluster;
        private OperationRequest request = OperationRequest.of(OperationKind.REBUILD);

        /** The writes that a new cluster must have. */
        private List<AcknowledgedWrite> requiredWrites = List.of();

        /**
         * The hosts that the operator has wiped. Starting a majority of them would create a cluster with or without us.
         */
        private final List<SimulatedHost> wiped = new ArrayList<>();

        private final Map<String, Long> revisions = new HashMap<>();
        private final Map<String, Long> backupRevisions = new HashMap<>();

        Schedule(Scheduler scheduler) {
            this.scheduler = scheduler;
            scheduler.random().setSeed(scheduler.random().nextLong() + FIRST_SEED);
            fixture = new RepairFixture(scheduler, 2, 3, 3, 3, 3, 5);
            random = fixture.random;
            hosts = fixture.hosts;
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            workstation = new SimulatedWorkstation(scheduler, hosts, this::checkPlan);
            oldCluster = fixture.etcd.servingClusters().get(0).data().clusterId();
            scheduler.addInvariant(
                    "at most one cluster serves",
                    () -> fixture.etcd.servingClusters().size() <= 1);
        }

        void run() throws Exception {
            if (random.nextInt(4) == 0) {
                loseQuorum();
            } else {
                takeBackup();
            }
            if (random.nextInt(3) == 0) {
                refuseObstacle();
            }
            int faults = random.nextInt(4);
            for (int fault = 0; fault < faults; fault++) {
                // Each host gets about five requests, of which the first only examines it.
                workstation.afterRequests(hosts.size() + random.nextInt(4 * hosts.size()), this::injectFault);
            }
            Optional<Status> status = workstation.run(request).map(RebuildResult::status);
            assertTrue(faults > 0 || status.equals(Optional.of(Status.COMPLETE)), "without faults: " + status);
            if (status.equals(Optional.of(Status.REFUSED))) {
                assertNoneBlocked();
            }
            if (!status.equals(Optional.of(Status.COMPLETE))) {
                afterInterruption();
            }
            endFaults();
            if (!status.equals(Optional.of(Status.COMPLETE))
                    && !(wiped.isEmpty() && random.nextInt(3) == 0 && goBack())) {
                repeatUntilComplete();
            }
            checkCluster();
            if (faults == 0 && request.backup() != null) {
                assertEquals(List.of("restore succeeded"), changesAndOutages());
            }
        }

        /** Returns the merged requests that were not refused, latest first, and each host's outages and elections since. */
        private List<String> changesAndOutages() throws Exception {
            List<HistoryView> histories = new ArrayList<>();
            for (SimulatedHost host : hosts) {
                histories.add(host.call(api -> api.health().history()).orElseThrow());
            }
            List<HistoryEntry> changes =
                    HistoryEntry.merge(histories.stream()
                                    .flatMap(history -> history.requests().stream())
                                    .toList())
                            .stream()
                            .filter(entry -> entry.outcome() != RequestOutcome.REFUSED)
                            .toList();
            Instant first = Instant.parse(changes.get(changes.size() - 1).startedAt());
            Stream<Incident> outages = histories.stream()
                    .flatMap(history -> history.incidents().stream())
                    .filter(incident -> incident.kind() != IncidentKind.DEGRADED)
                    .filter(incident -> incident.endedAt() == null
                            || Instant.parse(incident.endedAt()).isAfter(first));
            return Stream.concat(
                            changes.stream()
                                    .map(entry -> entry.kind().wireName() + " "
                                            + entry.outcome().wireName()),
                            outages.map(Incident::toString))
                    .toList();
        }

        // ---- situations ----

        private void takeBackup() {
            takeBackup(/* asFile= */ random.nextBoolean());
        }

        /** Requests the restore of a new backup, by its name or as a file on the workstation. */
        private void takeBackup(boolean asFile) {
            SimulatedHost host = fixture.pick(hosts);
            boolean withAlarm = random.nextInt(5) == 0;
            requiredWrites = List.copyOf(fixture.clients.acknowledged());
            if (withAlarm) {
                fixture.etcd.raise(new Alarm(fixture.node(host).runningData().memberId(), "NOSPACE"));
            }
            SimulatedHost.DataCopy backup = backUp(host);
            if (withAlarm) {
                shell.run(host, "etcdctl alarm disarm");
            }
            if (random.nextInt(4) == 0) {
                fixture.pick(hosts).copyFrom(host, backup.path());
            }
            workstation.writeFile(
                    FILE,
                    host.disk().find(backup.path()).orElseThrow().content().bytes());
            request = OperationRequest.newCluster(asFile ? FILE : backup.name());
            scheduler.sleep(Duration.ofSeconds(5), "write after the backup");
        }

        private SimulatedHost.DataCopy backUp(SimulatedHost host) {
            scheduler.sleep(Duration.ofSeconds(1), "replicate");
            assertEquals(
                    Statistics.Outcome.SUCCEEDED,
                    shell.run(host, "etcd-agentctl backup now").outcome());
            SimulatedHost.DataCopy backup = host.restorableCopies().stream()
                    .filter(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                    .findFirst()
                    .orElseThrow();
            backupRevisions.put(host.name(), backup.data().revision());
            return backup;
        }

        /** Stops the members one after another, so that their data differs, and wipes some of them. */
        private void loseQuorum() {
            List<SimulatedHost> order = new ArrayList<>(hosts);
            Collections.shuffle(order, random);
            for (SimulatedHost host : order) {
                if (random.nextInt(3) == 0) {
                    backUp(host);
                }
                host.unit().setEnabled(false);
                host.unit().stopManually();
                fixture.await("etcd has stopped", host.unit()::isStopped);
                scheduler.sleep(Duration.ofSeconds(5), "write without that member");
            }
            Collections.shuffle(order, random);
            wiped.addAll(order.subList(0, 1 + random.nextInt(hosts.size() - 1)));
            wiped.forEach(SimulatedHost::wipeData);
            hosts.forEach(host -> host.data()
                    .ifPresent(
                            data -> revisions.put(host.name(), data.database().revision())));
        }

        private void refuseObstacle() throws Exception {
            SimulatedHost host = fixture.pick(hosts);
            switch (random.nextInt(3)) {
                case 0 -> host.disk().volume(Area.DATA).limitUsableSpace(OptionalLong.of(1 << 20));
                case 1 -> host.installVersion(new EtcdVersion(3, 4, 23));
                default -> host.setForceNewCluster();
            }
            boolean oldSourceVersion =
                    request.backup() == null && host.unit().settings().version().minor() == 4;
            List<Object> before = describeHosts();
            // A member's own data is tested only by its start, so an older etcd on the source is no known obstacle.
            if (!oldSourceVersion) {
                assertEquals(
                        Status.REFUSED, workstation.run(request).orElseThrow().status(), "a known obstacle");
            }
            assertEquals(before, describeHosts(), "a refusal has touched a host");
            host.disk().volume(Area.DATA).limitUsableSpace(OptionalLong.empty());
            host.repairSettings();
        }

        private List<Object> describeHosts() {
            return hosts.stream()
                    .<Object>map(host -> List.of(
                            fixture.node(host).phase(),
                            fixture.node(host).startCount(),
                            host.unit().isStartBlocked(),
                            host.allCopies().stream()
                                    .map(SimulatedHost.DataCopy::path)
                                    .toList()))
                    .toList();
        }

        // ---- faults ----

        private void injectFault() {
            SimulatedHost host = fixture.pick(hosts);
            if (random.nextBoolean()) {
                fixture.runBriefly();
            }
            Duration duration = scheduler.randomDuration(Duration.ofSeconds(1), Duration.ofSeconds(90));
            switch (random.nextInt(12)) {
                case 0, 1 -> throw new SimulatedWorkstation.TurnedOffException();
                case 2 -> workstation.disconnect(host, duration);
                case 3 -> workstation.delayNextRequest();
                case 4 -> host.crash(duration);
                case 5 -> host.reboot();
                case 6 -> host.powerOff();
                case 7 -> host.crashBeforeFileChange(Area.DATA, 1 + random.nextInt(12), random.nextBoolean());
                case 8 -> host.fillDisk(fixture.pick(List.of(Area.values())));
                case 9 -> fixture.etcd.isolate(host.name());
                case 10 -> workstation.signal();
                default -> startAllUnits();
            }
        }

        /**
         * What configuration management does. In an outage, only the hosts that the procedure has stopped are its
         * concern.
         */
        private void startAllUnits() {
            hosts.stream()
                    .filter(host -> host.isPoweredOn()
                            && (wiped.isEmpty() || host.unit().isStartBlocked()))
                    .forEach(host -> host.unit().startManually());
        }

        /** Does what may happen while the faults last, none of which may give a second cluster. */
        private void afterInterruption() throws Exception {
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(10)), "the operator reads the screen");
            switch (random.nextInt(wiped.isEmpty() ? 5 : 2)) {
                case 0 -> startAllUnits();
                case 1 -> fixture.pick(hosts).reboot();
                case 2 -> requestStarts();
                case 3 -> goBack();
                default -> workstation.run(request);
            }
        }

        private void endFaults() {
            fixture.etcd.healPartitions();
            for (SimulatedHost host : hosts) {
                host.crashBeforeFileChange(Area.DATA, 0, false);
                host.freeDisk();
                host.powerOn();
                workstation.disconnect(host, Duration.ZERO);
            }
            fixture.await("all agents run", () -> hosts.stream().allMatch(SimulatedHost::isAgentResponsive));
            fixture.settle();
        }

        // ---- the printed steps ----

        private void requestStarts() {
            hosts.forEach(host -> fixture.submit(host, OperationRequest.of(OperationKind.START)));
        }

        /**
         * Returns whether the old cluster is back. Otherwise the starts were refused, and the operator has to go on.
         */
        private boolean goBack() throws InterruptedException {
            workstation.releaseStoppedMembers();
            requestStarts();
            fixture.settle();
            return oldClusterServes();
        }

        private boolean oldClusterServes() {
            return fixture.etcd.servingClusters().stream()
                    .anyMatch(cluster -> cluster.data().clusterId().equals(oldCluster));
        }

        private void repeatUntilComplete() throws Exception {
            Optional<RebuildResult> result = Optional.empty();
            for (int repetition = 0; repetition < MAX_REPETITIONS; repetition++) {
                boolean quorumReturned = request.backup() == null && oldClusterServes();
                result = workstation.run(request);
                if (result.map(RebuildResult::status).equals(Optional.of(Status.COMPLETE))) {
                    return;
                }
                if (quorumReturned) {
                    // Something has started the members with data. The refusal points to health, and no write may be
                    // lost.
                    assertEquals(Optional.of(Status.REFUSED), result.map(RebuildResult::status));
                    Inventory inventory = new Inventory(hosts, name -> fail("no host is lost"));
                    new SimulatedOperator(scheduler, inventory, shell).repair();
                    return;
                }
                followStartAdvice();
            }
            throw new AssertionError("repeating does not complete: " + result.map(RebuildResult::obstacles));
        }

        /** Starts the members whose health says so, such as one that a reboot has left down. Replaces no member. */
        private void followStartAdvice() {
            for (SimulatedHost host : hosts) {
                boolean advised = shell.health(host).stream()
                        .flatMap(report -> report.next().stream().limit(1))
                        .anyMatch(step -> step.is(Operate.START) && step.where().isHere());
                if (advised
                        && (wiped.isEmpty()
                                || host.data()
                                        .filter(data -> !data.clusterId().equals(oldCluster))
                                        .isPresent())) {
                    fixture.submit(host, OperationRequest.of(OperationKind.START));
                }
            }
            fixture.settle();
        }

        // ---- invariants ----

        private void checkPlan(RebuildPlan plan) {
            if (plan.rebuilt() || !plan.obstacles().isEmpty()) {
                return;
            }
            Candidate source = plan.source().orElseThrow();
            long announcedBackup = plan.findNewerBackup()
                    .map(newer -> newer.details().latestBackupRevision())
                    .orElse(source.data().revision());
            for (Candidate candidate : plan.candidates()) {
                assertTrue(
                        revisions.getOrDefault(candidate.name(), 0L)
                                <= source.data().revision(),
                        "newer data is passed over");
                assertTrue(
                        backupRevisions.getOrDefault(candidate.name(), 0L) <= announcedBackup,
                        "a newer backup is not announced");
            }
            plan.absent()
                    .forEach(failure ->
                            assertTrue(plan.loss().contains(failure.host().name()), "a lost host is not named"));
            if (request.backup() == null) {
                EtcdData data = hosts.stream()
                        .filter(host -> host.name().equals(source.name()))
                        .findFirst()
                        .flatMap(SimulatedHost::data)
                        .orElseThrow();
                requiredWrites = fixture.clients.acknowledged().stream()
                        .filter(data.database()::contains)
                        .toList();
            }
        }

        private void assertNoneBlocked() {
            hosts.forEach(host -> assertFalse(host.unit().isStartBlocked(), host.name() + " cannot start"));
        }

        private boolean allServe() {
            return hosts.stream()
                    .allMatch(host -> fixture.node(host).hasQuorum()
                            && host.isIdle()
                            && !host.unit().isStartBlocked());
        }

        private void checkCluster() throws Exception {
            for (int repetition = 0; repetition < MAX_REPETITIONS && !allServe(); repetition++) {
                followStartAdvice();
                if (!wiped.isEmpty()) {
                    // A host that was left out as lost has come back.
                    repeatUntilComplete();
                }
            }
            assertTrue(
                    allServe(),
                    () -> "not all members serve: "
                            + hosts.stream()
                                    .map(host -> shell.health(host)
                                            .map(report -> Shell.summarize(report) + NextStep.join(report.next())))
                                    .toList());
            EtcdData data = fixture.etcd.servingClusters().get(0).data();
            List<AcknowledgedWrite> required =
                    data.clusterId().equals(oldCluster) ? fixture.clients.acknowledged() : requiredWrites;
            assertEquals(hosts.size(), data.members().voters().size());
            assertEquals(
                    List.of(),
                    required.stream().filter(write -> !data.contains(write)).toList(),
                    "lost writes");
            awaitNoCopies();
        }

        private List<String> findCopies() {
            List<String> copies = new ArrayList<>();
            hosts.forEach(host -> host.disk()
                    .find(SimulatedDisk.STATE_DIRECTORY)
                    .orElseThrow()
                    .forEachFile(host.name(), (path, file) -> copies.add(path)));
            return copies.stream()
                    .filter(path -> path.contains("copy-for-restore"))
                    .toList();
        }

        private void awaitNoCopies() {
            fixture.await("no copy of the file remains", () -> findCopies().isEmpty());
        }

        /** Runs a restore of the file that must end before it has touched any host. */
        private void assertChangesNothing(OperationRequest attempt, Optional<Status> expected) throws Exception {
            List<Object> before = describeHosts();
            assertEquals(expected, workstation.run(attempt).map(RebuildResult::status));
            endFaults();
            awaitNoCopies();
            assertEquals(before, describeHosts());
        }
    }

    @Test
    void firstSeeds_keepInvariants() {
        Scheduler.runSample(3, scheduler -> new Schedule(scheduler).run());
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    @Tag("ci")
    void randomSchedule_keepsInvariants() {
        Scheduler.runMany(Scheduler.longRuns(100), scheduler -> new Schedule(scheduler).run());
    }

    @Test
    void restore_repeatedAfterItsEnd_restoresAgain() {
        Scheduler.runMany(2, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.takeBackup();
            Set<ClusterId> clusters = new HashSet<>();
            for (int run = 0; run < 2; run++) {
                assertEquals(
                        Optional.of(Status.COMPLETE),
                        schedule.workstation.run(schedule.request).map(RebuildResult::status));
                schedule.checkCluster();
                assertTrue(clusters.add(
                        schedule.fixture.etcd.servingClusters().get(0).data().clusterId()));
            }
        });
    }

    @Test
    void file_copyFailsOrIsLost_changesNothingAndLeavesNoCopy() {
        Scheduler.runMany(2, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.takeBackup(/* asFile= */ true);
            OperationRequest request = schedule.request;
            SimulatedHost first = schedule.hosts.get(0);

            schedule.workstation.cutNextCopy();
            schedule.assertChangesNothing(request, Optional.empty());

            first.disk().volume(Area.STATE).limitUsableSpace(OptionalLong.of(200 << 20));
            schedule.assertChangesNothing(request, Optional.empty());
            first.disk().volume(Area.STATE).limitUsableSpace(OptionalLong.empty());

            schedule.workstation.afterRequests(schedule.hosts.size() + 1, () -> {
                assertEquals(1, schedule.findCopies().size());
                first.crash(Duration.ofSeconds(2));
            });
            schedule.assertChangesNothing(request, Optional.of(Status.REFUSED));

            List<String> names =
                    schedule.hosts.stream().map(SimulatedHost::name).toList();
            schedule.assertChangesNothing(
                    request.withAcceptLoss(names).withDryRun(true), Optional.of(Status.WOULD_PROCEED));

            assertEquals(
                    Optional.of(Status.COMPLETE),
                    schedule.workstation.run(request).map(RebuildResult::status));
            schedule.checkCluster();
        });
    }

    @Test
    void file_connectionEndsDuringRestore_isKeptForThatOperation() {
        Scheduler.runMany(2, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.takeBackup(/* asFile= */ true);
            SimulatedHost first = schedule.hosts.get(0);
            // The first change creates the staging directory, before the restore tool has opened the copy.
            first.disk().runBeforeChange(Area.DATA, 1, () -> schedule.workstation.disconnect(first, Duration.ZERO));

            assertEquals(
                    Optional.of(Status.COMPLETE),
                    schedule.workstation.run(schedule.request).map(RebuildResult::status));
            schedule.checkCluster();
        });
    }

    @Test
    void undo_wipedMajorityWasStartedMeanwhile_formsNoEmptyCluster() {
        Scheduler.runMany(3, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.loseQuorum();
            SimulatedHost source = schedule.hosts.stream()
                    .filter(host -> !schedule.wiped.contains(host))
                    .findFirst()
                    .orElseThrow();
            List<String> names =
                    schedule.hosts.stream().map(SimulatedHost::name).toList();
            for (SimulatedHost host : schedule.hosts) {
                if (host != source) {
                    host.wipeData();
                    schedule.fixture.submit(
                            host,
                            OperationRequest.of(OperationKind.STOP_FOR_REBUILD)
                                    .withAcceptLoss(names)
                                    .withMember(source.name()));
                    schedule.fixture.await(
                            "etcd is kept from starting", () -> host.unit().isStartBlocked());
                }
            }
            schedule.fixture.settle();
            schedule.startAllUnits();

            schedule.workstation.releaseStoppedMembers();
            schedule.fixture.settle();

            schedule.assertNoneBlocked();
            assertEquals(List.of(), schedule.fixture.etcd.servingClusters());
        });
    }

    @Test
    @Tag("ci")
    void withoutPreparation_knownObstacleStopsCluster() {
        AssertionError failure = assertThrows(
                AssertionError.class,
                () -> Scheduler.runQuietly(() -> {
                    for (int seed = 0; seed < 20; seed++) {
                        Scheduler.run(seed, scheduler -> {
                            Schedule schedule = new Schedule(scheduler);
                            schedule.workstation.skipChecks();
                            schedule.takeBackup();
                            schedule.refuseObstacle();
                        });
                    }
                }));

        assertTrue(String.valueOf(failure.getMessage()).contains("a known obstacle"), failure::getMessage);
    }

    @Test
    @Tag("ci")
    void signal_afterAnyRequestBeforeCommit_leavesOldClusterServing() {
        Scheduler.runMany(3, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.takeBackup();
            Set<Status> results = EnumSet.noneOf(Status.class);
            // Each host is examined. The source is prepared, and each other host is checked twice and stopped.
            int requestsBeforeCommit = schedule.hosts.size() + 1 + 3 * (schedule.hosts.size() - 1);
            for (int requests = 1; requests <= requestsBeforeCommit; requests++) {
                schedule.workstation.afterRequests(requests, schedule.workstation::signal);

                schedule.workstation.run(schedule.request).ifPresent(result -> results.add(result.status()));

                schedule.fixture.await("all members serve", schedule::allServe);
                assertTrue(schedule.oldClusterServes());
            }
            assertEquals(Set.of(Status.REFUSED, Status.UNDONE), results);
            assertEquals(Set.of("restore undone"), Set.copyOf(schedule.changesAndOutages()));
            schedule.checkCluster();
        });
    }

    @Test
    void history_clientDiesAfterStops_hasOutageAndOneRestoreOnceRepeated() {
        Scheduler.runMany(2, scheduler -> {
            Schedule schedule = new Schedule(scheduler);
            schedule.takeBackup();
            schedule.workstation.afterRequests(4 * schedule.hosts.size() - 2, () -> {
                throw new SimulatedWorkstation.TurnedOffException();
            });
            assertEquals(Optional.empty(), schedule.workstation.run(schedule.request));
            scheduler.sleep(Duration.ofMinutes(1), "the members stop");
            assertEquals(List.of("restore unfinished"), schedule.changesAndOutages());

            scheduler.sleep(Duration.ofMinutes(5), "nobody continues");
            schedule.repeatUntilComplete();

            List<String> history = schedule.changesAndOutages();
            assertEquals(
                    List.of("restore succeeded"),
                    history.stream()
                            .filter(line -> !line.startsWith("Incident"))
                            .toList());
            assertTrue(history.toString().contains("NO_QUORUM"), history::toString);
        });
    }
}
