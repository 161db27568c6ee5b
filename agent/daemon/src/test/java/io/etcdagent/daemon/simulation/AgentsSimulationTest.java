package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.rollout.Rollout;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Phase;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * Three agents restart, stop and start their members, one by one or in a rollout. A seed decides what they do, and
 * breaks agents, members, links and answers. After each step, the rules S1 to S3 (see {@link World}) are checked, based
 * on what the simulated units and members do and not on what agents report. Once nothing breaks any more, everything
 * must become healthy.
 */
class AgentsSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");

    private static final int MOST_EVENTS = 14;

    /** How old an agent's knowledge may be when it asks for a stop. */
    private static final Duration EVIDENCE_LASTS = Duration.ofSeconds(10);

    /** systemd kills an agent that gives no sign of life for this long (WatchdogSec= of etcd-agent.service). */
    private static final Duration WATCHDOG = Duration.ofSeconds(60);

    /** Longer than anything that agents wait for: a rescue timer, a member to verify, a stalled rollout. */
    private static final Duration ALL_WELL_WITHIN = Duration.ofMinutes(30);

    /** One host. Its fields outlive its agents. */
    private static final class Host {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final String name;
        private final SimulatedUnit unit;
        private final SimulatedReboot step;
        private final SimulatedDisk disk;
        private final MemberCache memberCache;

        /** Where the agent looks for its member. */
        private URI endpoint;

        private SimulatedTime process;
        private Optional<SimulatedAgent> agent = Optional.empty();

        /** How many requests the present agent still has to answer. */
        private int unanswered;

        /** Whether the host has a new disk after each boot. */
        private boolean losesJournal;

        /** Whether the operator has ever wanted this member to stay down. */
        private boolean stopAsked;

        /** Whether its next start was made harmful; it may then stay down until the operator starts it. */
        private boolean hadHarmfulStart;

        private Host(Scheduler scheduler, SimulatedEtcd etcd, String name) {
            this.scheduler = scheduler;
            this.etcd = etcd;
            this.name = name;
            this.unit = new SimulatedUnit(scheduler, etcd, name);
            this.step = new SimulatedReboot(scheduler, unit::isLeftDown, this::reboot);
            this.disk = new SimulatedDisk(scheduler);
            this.memberCache = SimulatedAgent.memberCache(scheduler);
            this.endpoint = etcd.endpoint(name);
            this.process = scheduler.process(name);
            startAgent(process, Duration.ZERO);
        }

        private void startAgent(SimulatedTime started, Duration after) {
            started.start("main", () -> {
                scheduler.sleep(after, "is not there yet");
                SimulatedAgent made =
                        new SimulatedAgent(started, name, endpoint, etcd, unit, step, step::bootId, disk, memberCache);
                made.start();
                agent = Optional.of(made);
            });
        }

        private void crash(Duration startAfter) {
            SimulatedTime ended = process;
            agent = Optional.empty();
            unanswered = 0;
            // Before other threads run: a host never has two agents, even if two threads crash it at the same time.
            SimulatedTime next = scheduler.process(name);
            process = next;
            ended.crash();
            startAgent(next, startAfter);
        }

        private void reboot() {
            Duration away = Duration.ofSeconds(5).plus(scheduler.upTo(Duration.ofMinutes(4)));
            step.nextBoot();
            if (losesJournal) {
                disk.lose();
            }
            unit.reboot(away);
            crash(away.plus(scheduler.upTo(Duration.ofSeconds(20))));
        }

        private boolean isInFirstBoot() {
            return step.bootId().equals("boot 1");
        }

        private void restartAgent() {
            agent.ifPresent(SimulatedAgent::close);
            crash(Duration.ofSeconds(1));
        }

        /** Freezes the agent. If that takes too long, systemd kills it. */
        private void freeze(Duration time) {
            SimulatedTime frozen = process;
            if (time.compareTo(WATCHDOG) > 0) {
                scheduler.process("systemd").start("watchdog", () -> {
                    scheduler.sleep(WATCHDOG, "waits for a sign of life of " + name);
                    if (process == frozen) {
                        crash(Duration.ofSeconds(5));
                    }
                });
            }
            frozen.freeze(time);
        }

        private boolean keptDownOnPurpose() {
            return stopAsked
                    && disk.last()
                            .filter(entry -> entry.kind() != OperationKind.RESTART)
                            .isPresent();
        }

        /** Whether etcd will start again, whatever happens to its agent. */
        private boolean isCaredFor() {
            return !unit.isLeftDown()
                    || unit.isRescueTimerArmed()
                    || unit.isBooting()
                    || keptDownOnPurpose()
                    || hadHarmfulStart;
        }

        // What operators request. Each request has its own thread of the agent, as in reality.

        private interface Question {
            void ask(SimulatedAgent agent) throws RequestRefusedException;
        }

        private void ask(String what, Question question) {
            agent.ifPresent(asked -> {
                unanswered++;
                asked.time().start("request", () -> answer(what, question, asked));
            });
        }

        private void answer(String what, Question question, SimulatedAgent asked) {
            try {
                question.ask(asked);
                scheduler.note(what + ": accepted");
            } catch (RequestRefusedException e) {
                scheduler.note(what + ": " + e.getMessage());
            }
            unanswered--;
        }

        private void order(OperationKind kind) {
            order(kind, Optional.empty());
        }

        private void order(OperationKind kind, Optional<String> between) {
            Duration patience = scheduler.upTo(Duration.ofMinutes(1));
            int settle = scheduler.random().nextInt(3);
            stopAsked |= kind == OperationKind.STOP;
            OperationRequest request =
                    OperationRequest.of(kind).withSettleSeconds((double) settle).withHook(between.orElse(null));
            ask(
                    "asks for a " + kind.wireName(),
                    asked -> asked.operations().submit(request, "op", patience, Optional.empty()));
        }

        private boolean isIdle() {
            return unanswered == 0
                    && agent.filter(it -> it.operations().current().isEmpty()).isPresent();
        }

        private void cancel() {
            ask("cancels", asked -> {
                Optional<OperationView> running = asked.operations().current();
                if (running.isPresent()) {
                    asked.operations().cancel(running.get().id());
                }
            });
        }

        private void declareRollout(List<Host> members, Optional<String> between) {
            declareRollout(members, between, scheduler.random().nextInt(3));
        }

        private void declareRollout(List<Host> members, Optional<String> between, double settleSeconds) {
            RolloutRequest request = RolloutRequest.defaults()
                    .withHook(between.orElse(null))
                    .withSettleSeconds(settleSeconds)
                    .withMembers(members.stream().map(host -> host.name).toList())
                    .withFailureBudget(scheduler.random().nextInt(2));
            ask("declares a rollout", asked -> asked.rollouts().submit(request, "op", Optional.empty()));
        }

        private void changeRollout(int how) {
            RolloutState wanted = switch (how) {
                case 0 -> RolloutState.PAUSED;
                case 1 -> RolloutState.ABORTED;
                default -> RolloutState.RUNNING;
            };
            ask(
                    "changes the rollout",
                    asked -> asked.rollouts().change(Optional.empty(), Optional.empty(), wanted, "op", ""));
        }
    }

    /** The cluster, its hosts, and what must hold there. */
    private static final class World {
        private final Scheduler scheduler;
        private final Random random;
        private final SimulatedEtcd etcd;
        private final List<Host> hosts = new ArrayList<>();

        /** Whether agents still freeze at the worst moments. */
        private boolean breaks = true;

        /** What is wrong with a stop that an agent has asked for; empty if nothing is. */
        private String wrongStop = "";

        private World(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.random = scheduler.random();
            this.etcd = new SimulatedEtcd(scheduler, HOSTS);
            scheduler.always("S1: one member at a time is down on purpose", this::atMostOneIsDownByStop);
            scheduler.always("S2: a member is stopped only if the others can spare it", () -> wrongStop.isEmpty());
            scheduler.always("S3: no member is left down", this::noneIsLeftDown);
            scheduler.always(
                    "S6: no agent makes a harmful start",
                    () -> hosts.stream().noneMatch(host -> host.unit.wasStartedHarmfully()));
            for (String name : HOSTS) {
                Host host = new Host(scheduler, etcd, name);
                // The worst moments, for longer than the agent may rely on what it has seen, and for longer than its
                // lease.
                host.unit.beforeLastCheck(() -> mayFreeze(host, EVIDENCE_LASTS, Duration.ofSeconds(25)));
                host.unit.beforeStop(() -> {
                    lookAtStop(host);
                    mayFreeze(host, Duration.ofSeconds(20), Duration.ofSeconds(80));
                });
                // Any write to a disk can take long.
                host.disk.beforeWrite(entry -> {
                    if (entry.kind() == OperationKind.RESTART
                            && entry.between() == null
                            && host.unit.waitsForStart()
                            && !host.hadHarmfulStart) {
                        throw new IllegalStateException("the agent writes, and its member waits to be started");
                    }
                });
                hosts.add(host);
            }
        }

        private void mayFreeze(Host host, Duration least, Duration most) {
            if (breaks && random.nextInt(5) == 0) {
                host.freeze(scheduler.between(least, most));
            }
        }

        private boolean atMostOneIsDownByStop() {
            int down = 0;
            for (Host host : hosts) {
                down += host.unit.isDownByStop() ? 1 : 0;
            }
            return down <= 1;
        }

        private boolean noneIsLeftDown() {
            for (Host host : hosts) {
                if (!host.isCaredFor()) {
                    return false;
                }
            }
            return true;
        }

        /**
         * Checks a stop that an agent asks for right after its last check of the cluster. Nobody can know what happens
         * after that check. But every other member must have served a read in it, and it must have been recent, under
         * the agent's own record, and after everything that had to be written down.
         */
        private void lookAtStop(Host host) {
            Optional<KeyValue> record = recordOf(host);
            if (record.isEmpty()) {
                wrongStop = host.name + " is stopped without a record";
                return;
            }
            if (!host.disk.tellsOfStop()) {
                wrongStop = host.name + " is stopped, and its journal does not say so";
            }
            long earliest = Math.max(host.disk.writtenAt(), scheduler.nanos() - EVIDENCE_LASTS.toNanos());
            for (Host other : hosts) {
                boolean served = etcd.lastRead(host.name, other.name)
                        .filter(read -> read.revision() >= record.get().createRevision())
                        .filter(read -> read.heardAt() >= earliest)
                        .isPresent();
                if (other != host && !served) {
                    wrongStop = host.name + " is stopped, and " + other.name + " was not seen well just before";
                }
            }
            scheduler.note(wrongStop);
        }

        private Optional<KeyValue> recordOf(Host host) {
            return etcd.stored(SimulatedAgent.KEYS.disruption()).stream()
                    .filter(key -> isOf(host, key))
                    .findFirst();
        }

        private boolean hasRecord(Host host) {
            return recordOf(host).isPresent();
        }

        private boolean isQueued(Host host) {
            return etcd.stored(SimulatedAgent.KEYS.restartLockQueue()).stream().anyMatch(key -> isOf(host, key));
        }

        /** Whether an operation on this host wrote the key, which is the record or a place in the queue. */
        private static boolean isOf(Host host, KeyValue key) {
            return key.value().contains("\"host\":\"" + host.name + "\"");
        }

        private Host anyHost() {
            return hosts.get(random.nextInt(hosts.size()));
        }

        private List<Host> someHosts() {
            Host one = anyHost();
            return hosts.stream()
                    .filter(host -> host == one || random.nextInt(3) == 0)
                    .toList();
        }

        private Optional<String> anyStep() {
            return random.nextInt(6) == 0 ? Optional.of(OperationRequest.REBOOT) : Optional.empty();
        }

        private void letThemWork() {
            if (random.nextBoolean()) {
                scheduler.sleepSteps(random.nextInt(200));
            } else {
                scheduler.sleep(scheduler.upTo(Duration.ofSeconds(20)), "lets them work");
            }
        }

        /** Requests something that keeps the agents busy for a while. */
        private void beginSomething() {
            switch (random.nextInt(7)) {
                case 0 -> anyHost().order(OperationKind.STOP);
                case 1 -> anyHost().declareRollout(someHosts(), anyStep());
                default -> someHosts().forEach(host -> host.order(OperationKind.RESTART, anyStep()));
            }
        }

        private void askForSomethingElse() {
            boolean rollout = !etcd.stored(SimulatedAgent.KEYS.currentRollout()).isEmpty();
            if (rollout && random.nextBoolean()) {
                anyHost().changeRollout(random.nextInt(4));
                return;
            }
            switch (random.nextInt(4)) {
                case 0 -> hosts.forEach(host -> host.order(OperationKind.START));
                case 1 -> anyHost().cancel();
                default -> beginSomething();
            }
        }

        private void breakSomething() {
            Host host = anyHost();
            switch (random.nextInt(16)) {
                case 0, 1, 2 -> host.crash(scheduler.upTo(Duration.ofMinutes(8)));
                case 3, 4 -> host.freeze(scheduler.between(Duration.ZERO, Duration.ofSeconds(80)));
                case 5 -> etcd.cut(host.name, anyHost().name);
                case 6 -> etcd.isolate(host.name);
                case 7 -> etcd.mendLinks();
                case 8, 9 -> host.unit.kill(scheduler.upTo(Duration.ofMinutes(1)));
                case 10 -> etcd.changeLeader();
                case 11 ->
                    etcd.leases().stream().skip(random.nextInt(4)).findFirst().ifPresent(etcd::expire);
                case 12 -> etcd.loseCalls(random.nextInt(3) * 0.1);
                case 13 -> host.disk.refuse(1 + random.nextInt(4));
                case 14 -> host.reboot();
                default -> {
                    if (random.nextBoolean()) {
                        host.unit.refuse(1 + random.nextInt(3));
                    } else {
                        host.restartAgent();
                    }
                }
            }
        }

        private void breakNothingAnyMore() {
            scheduler.note("from now on nothing breaks");
            breaks = false;
            etcd.loseCalls(0);
            etcd.mendLinks();
            hosts.forEach(host -> {
                host.unit.refuse(0);
                host.disk.refuse(0);
            });
        }

        /**
         * Starts the members that were stopped on purpose, even if somebody else has started them already. This
         * includes a member whose agent has lost its journal with its host, so that only the record shows the stop.
         */
        private void startWhatWasStopped() {
            hosts.stream()
                    .filter(host -> host.keptDownOnPurpose()
                            || (host.stopAsked && host.disk.last().isEmpty()))
                    .filter(host -> host.unit.isLeftDown() || hasRecord(host))
                    .forEach(host -> host.order(OperationKind.START));
        }

        /** What is not as it should be; empty if all is well. */
        private String unfinished() {
            List<String> left = new ArrayList<>();
            for (Host host : hosts) {
                if (host.agent.isEmpty() || host.process.frozenUntil() > scheduler.nanos()) {
                    left.add("the agent on " + host.name + " does not run");
                } else if (!host.isIdle()) {
                    left.add("the agent on " + host.name + " is at work");
                }
                if (etcd.node(host.name).phase() != Phase.READY) {
                    left.add(host.name + " is " + etcd.node(host.name).phase());
                }
                if (host.unit.isRescueTimerArmed()) {
                    left.add("the rescue timer of " + host.name + " is armed");
                }
            }
            etcd.stored(SimulatedAgent.KEYS.disruption()).forEach(key -> left.add("record " + key.value()));
            etcd.stored(SimulatedAgent.KEYS.restartLockQueue()).forEach(key -> left.add("lock " + key.value()));
            for (KeyValue key : etcd.stored(SimulatedAgent.KEYS.rollouts())) {
                if (!key.key().equals(SimulatedAgent.KEYS.currentRollout())) {
                    RolloutView rollout = rollout(key);
                    boolean atRest = rollout.state() != RolloutState.RUNNING
                            && !rollout.message().isEmpty();
                    if (!atRest) {
                        left.add("rollout " + rollout.state() + ": " + rollout.message());
                    }
                }
            }
            return String.join("; ", left);
        }

        /** @param meanwhile what to do about it while waiting */
        private void awaitAllWell(Runnable meanwhile) {
            long end = scheduler.later(ALL_WELL_WITHIN);
            while (!unfinished().isEmpty()) {
                if (scheduler.nanos() > end) {
                    throw new IllegalStateException("not all is well in the end: " + unfinished());
                }
                meanwhile.run();
                scheduler.sleep(Duration.ofSeconds(2), "waits until all is well");
            }
        }

        /**
         * In a calm cluster, a restart removes its record before it leaves the queue, even if it is cancelled.
         * Otherwise the next in the queue could be refused because of a restart that is over.
         */
        private void restartAll() {
            scheduler.always(
                    "no restart leaves its record to the next in the queue",
                    () -> hosts.stream().filter(this::hasRecord).allMatch(this::isQueued));
            hosts.forEach(host -> host.order(OperationKind.RESTART));
            scheduler.waitUntil(
                    () -> hosts.stream().anyMatch(this::hasRecord), Duration.ofMinutes(1), "lets one begin");
            scheduler.sleepSteps(random.nextInt(80));
            hosts.stream().filter(this::hasRecord).forEach(Host::cancel);
            while (!hosts.stream().allMatch(Host::isIdle)) {
                scheduler.sleep(Duration.ofSeconds(1), "waits for the restarts");
            }
        }

        private boolean mayReboot(Host host) {
            return recordOf(host)
                    .filter(key -> key.value().contains("\"phase\":\"hook\""))
                    .isPresent();
        }

        private void rebootOnceAllowed(Host host) {
            if (!mayReboot(host)) {
                host.order(OperationKind.REBOOT_LOCK);
                return;
            }
            for (String name : HOSTS) {
                assertEquals(Phase.READY, etcd.node(name).phase(), name + " when " + host.name + " is rebooted");
            }
            host.reboot();
        }

        private boolean rolloutRuns() {
            return etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                    .anyMatch(key -> rollout(key).state() == RolloutState.RUNNING);
        }

        /** The host whose agent has just recorded that it is its member's turn. */
        private Optional<Host> atItsTurn() {
            return etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> key.value().contains("\"it is its turn\""))
                    .flatMap(key -> rollout(key).members().stream())
                    .filter(member -> member.state() == RolloutMemberState.RUNNING)
                    .flatMap(member -> hosts.stream().filter(host -> host.name.equals(member.name())))
                    .findFirst();
        }

        private static RolloutView rollout(KeyValue key) {
            try {
                return VersionedJson.read(key.value(), Rollout.class, key.key()).view();
            } catch (CoordinationException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /**
     * An operator requests something. While the agents are working on it, there are more requests, and things break:
     * usually a few, so that many schedules can be tried, and sometimes many.
     */
    static void story(Scheduler scheduler) {
        Random random = scheduler.random();
        World world = new World(scheduler);
        scheduler.sleep(Duration.ofSeconds(2), "lets agents start");
        world.beginSomething();
        world.letThemWork();
        for (int left = random.nextInt(1 + random.nextInt(1 + MOST_EVENTS)); left > 0; left--) {
            if (random.nextInt(3) == 0) {
                world.askForSomethingElse();
            } else {
                world.breakSomething();
            }
            world.letThemWork();
        }
        world.breakNothingAnyMore();
        world.awaitAllWell(world::startWhatWasStopped);
        if (random.nextInt(8) == 0) {
            world.restartAll();
        }
    }

    @Test
    void neverAreTwoDownOnPurposeAndInTheEndAllIsWell() {
        Scheduler.runMany(2_000, AgentsSimulationTest::story);
    }

    /**
     * One restart. While its member is about to go down, or is down, something happens that random faults rarely hit.
     */
    static void storyOfRareTrouble(Scheduler scheduler) {
        World world = new World(scheduler);
        world.breaks = false;
        scheduler.sleep(Duration.ofSeconds(2), "lets agents start");
        Host host = world.anyHost();
        SimulatedUnit unit = host.unit;
        int trouble = world.random.nextInt(4);
        if (trouble == 0) {
            unit.letStopsWait(Duration.ofSeconds(20));
        }
        host.order(OperationKind.RESTART);
        await(scheduler, () -> trouble == 0 ? unit.isStopping() : unit.isLeftDown(), "stopped");
        switch (trouble) {
            // The next agent finds etcd running, and a stop that is still to come.
            case 0 -> host.crash(Duration.ofSeconds(1));
            // Only the rescue timer can help.
            case 1 -> unit.refuseStarts();
            // The same, but the next agent has only the record.
            case 2 -> {
                unit.refuseStarts();
                host.disk.lose();
                host.crash(Duration.ofSeconds(1));
            }
            // The alarm stays active until all members are healthy.
            default -> world.etcd.raise(new Alarm(MemberId.NONE, "NOSPACE"));
        }
        await(
                scheduler,
                () -> world.etcd.node(host.name).phase() == Phase.READY
                        && (trouble == 1 || trouble == 2 || !world.hasRecord(host)),
                "back");
        scheduler.sleep(Duration.ofSeconds(30), "sees whether it stays");
    }

    /**
     * A member's next start becomes harmful, before its restart or while it is being stopped, and its agent may die. The
     * member stays up, or stays down with its record, until the operator has repaired the cause and runs the advised start.
     */
    static void storyOfHarmfulStart(Scheduler scheduler) {
        World world = new World(scheduler);
        world.breaks = false;
        scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
        Host host = world.anyHost();
        boolean beforeRestart = world.random.nextInt(4) == 0;
        Runnable harm = () -> {
            host.hadHarmfulStart = true;
            host.unit.setPreflight(PreflightFinding.Kind.FORCE_NEW_CLUSTER);
        };
        if (beforeRestart) {
            harm.run();
        }
        host.order(OperationKind.RESTART);
        if (!beforeRestart) {
            await(scheduler, host.unit::isStopping, "stopping");
            harm.run();
            await(scheduler, host.unit::isLeftDown, "stopped");
        }
        for (int crashes = world.random.nextInt(3); crashes > 0; crashes--) {
            scheduler.sleepSteps(world.random.nextInt(20));
            host.disk.refuse(world.random.nextInt(2));
            host.crash(scheduler.upTo(Duration.ofMinutes(6)));
        }
        world.hosts.stream()
                .filter(other -> other != host && !beforeRestart)
                .forEach(other -> other.order(OperationKind.RESTART));
        scheduler.sleep(Duration.ofMinutes(8), "waits for longer than the rescue timer");

        assertEquals(!beforeRestart, host.unit.isLeftDown(), "whether the member is down");
        assertEquals(!beforeRestart, world.hasRecord(host), "whether it has a record");
        assertFalse(host.unit.isRescueTimerArmed());

        host.unit.setPreflight();
        host.disk.refuse(0);
        host.order(OperationKind.START);
        world.awaitAllWell(() -> {});
    }

    @Test
    void aHarmfulStartIsNeverMadeAndTheAdviceBringsTheMemberBack() {
        Scheduler.runMany(40, AgentsSimulationTest::storyOfHarmfulStart);
    }

    private static void await(Scheduler scheduler, BooleanSupplier condition, String what) {
        // A minute longer than the rescue timer takes.
        if (!scheduler.waitUntil(condition, Duration.ofMinutes(6), "waits until the member is", what)) {
            throw new IllegalStateException("the member is not " + what + " after six minutes");
        }
    }

    @Test
    void aMemberThatIsRestartedComesBackWhateverHappens() {
        Scheduler.runMany(20, AgentsSimulationTest::storyOfRareTrouble);
    }

    /**
     * Its agent dies before it has stopped anything, and systemd tells the next one nothing. So no agent can continue.
     */
    @Test
    void aTurnThatItsAgentCannotGoOnWithPausesTheRollout() {
        Scheduler.runMany(5, scheduler -> {
            World world = new World(scheduler);
            world.breaks = false;
            while (world.atItsTurn().isEmpty()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                world.hosts.get(0).declareRollout(world.hosts, Optional.empty());
                scheduler.waitUntil(
                        () -> world.atItsTurn().isPresent(), Duration.ofSeconds(20), "waits until one begins");
            }
            Host first = world.atItsTurn().orElseThrow();
            first.unit.refuse(Integer.MAX_VALUE);
            first.crash(Duration.ofSeconds(1));
            long end = scheduler.later(Duration.ofMinutes(20));
            while (world.rolloutRuns()) {
                if (scheduler.nanos() > end) {
                    throw new IllegalStateException("the rollout waits for " + first.name + " without a word");
                }
                scheduler.sleep(Duration.ofSeconds(10), "waits until it is paused");
            }
        });
    }

    /** It must stay healthy for six minutes, and has five to become healthy. Its agent dies meanwhile. */
    @Test
    void aMemberThatHasToSettleForLongIsNotTakenForOneThatFailed() {
        Scheduler.runMany(5, scheduler -> {
            World world = new World(scheduler);
            world.breaks = false;
            Host host = world.anyHost();
            while (!world.rolloutRuns()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                host.declareRollout(List.of(host), Optional.empty(), 360);
                scheduler.waitUntil(world::rolloutRuns, Duration.ofSeconds(20), "waits until it is declared");
            }
            scheduler.waitUntil(
                    () -> world.recordOf(host)
                            .filter(key -> key.value().contains("\"phase\":\"verify\""))
                            .isPresent(),
                    Duration.ofMinutes(2),
                    "waits until etcd was started");
            scheduler.sleep(scheduler.upTo(Duration.ofMinutes(5)), "lets it settle");
            host.crash(Duration.ofSeconds(1));
            world.awaitAllWell(() -> {});

            assertEquals(
                    List.of(RolloutMemberState.SUCCEEDED),
                    world.etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                            .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                            .flatMap(key -> World.rollout(key).members().stream())
                            .map(RolloutView.RolloutMemberView::state)
                            .toList());
        });
    }

    /** One after the other, and each once, although every agent ends with its host. */
    @Test
    void aRolloutRebootsEveryHost() {
        reboot(false, boots -> boots.equals(List.of("boot 2", "boot 2", "boot 2")));
    }

    /** Otherwise it would be rebooted forever. */
    @Test
    void aHostThatLosesItsJournalInARebootIsNotRebootedAgain() {
        reboot(true, boots -> boots.contains("boot 2") && !boots.contains("boot 3"));
    }

    private static void reboot(boolean journalsAreLost, Predicate<List<String>> isRight) {
        Scheduler.runMany(5, scheduler -> {
            World world = new World(scheduler);
            world.breaks = false;
            world.hosts.forEach(host -> host.losesJournal = journalsAreLost);
            while (!world.rolloutRuns()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                world.hosts.get(0).declareRollout(world.hosts, Optional.of(OperationRequest.REBOOT));
                scheduler.waitUntil(world::rolloutRuns, Duration.ofSeconds(20), "waits until it is declared");
            }
            world.awaitAllWell(() -> {});
            List<String> boots =
                    world.hosts.stream().map(host -> host.step.bootId()).toList();
            assertTrue(isRight.test(boots), boots.toString());
        });
    }

    /** At the same moment, as after automatic upgrades in one night. */
    @Test
    void hostsGoDownOneByOneWhereTheirRebootsAskForTheLock() {
        Scheduler.runMany(5, scheduler -> {
            World world = new World(scheduler);
            world.breaks = false;
            while (world.hosts.stream().anyMatch(Host::isInFirstBoot)) {
                world.hosts.stream().filter(Host::isInFirstBoot).forEach(world::rebootOnceAllowed);
                scheduler.sleep(Duration.ofSeconds(5), "waits for the next reboot");
            }
            world.awaitAllWell(() -> {});
        });
    }

    /** The settings of its agent may have been copied from that host. */
    @Test
    void anAgentAtTheEndpointOfAnotherHostDoesNotRemoveTheRecordOfThatHost() {
        Scheduler.runMany(5, scheduler -> {
            World world = new World(scheduler);
            world.breaks = false;
            Host locked = world.hosts.get(0);
            Host mistaken = world.hosts.get(1);
            mistaken.endpoint = locked.endpoint;
            mistaken.crash(Duration.ofSeconds(1));
            scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
            locked.order(OperationKind.REBOOT_LOCK);
            assertTrue(scheduler.waitUntil(
                    () -> world.mayReboot(locked), Duration.ofMinutes(2), "waits until the host may be rebooted"));

            scheduler.sleep(Duration.ofMinutes(1), "lets the other agent look");

            assertTrue(world.mayReboot(locked));
        });
    }

    /** Otherwise a failure could not be reproduced. Messages differ, because operations have random ids. */
    @Test
    void theSameSeedMakesTheSameRun() {
        assertEquals(whoDidSomethingWhen(1), whoDidSomethingWhen(1));
    }

    private static List<String> whoDidSomethingWhen(long seed) {
        return Scheduler.trace(seed, AgentsSimulationTest::story).stream()
                .map(step -> step.substring(0, 34))
                .toList();
    }
}
