package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;

/** A running cluster with agents and writing clients, for the scenarios that focus on one kind of repair. */
public final class RepairFixture {

    static final String TOKEN = "production";

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

    /** Exceeds the verify timeout and the rescue timer together. */
    private static final Duration TIMEOUT = Duration.ofMinutes(30);

    /** Exceeds the time for which etcd rejects a membership change after a member has connected. */
    private static final Duration SETTLE_TIME = Duration.ofSeconds(20);

    public final Scheduler scheduler;
    final Random random;
    public final SimulatedEtcd etcd;
    public final SimulatedClients clients;
    public final List<SimulatedHost> hosts;
    private final Map<SimulatedHost, OperationView> lastSubmitted = new HashMap<>();

    /** Creates a cluster whose size is one of the given ones. */
    RepairFixture(Scheduler scheduler, int... sizes) {
        this(scheduler, UnaryOperator.identity(), sizes);
    }

    RepairFixture(Scheduler scheduler, UnaryOperator<NodeSettings> customizer, int... sizes) {
        this.scheduler = scheduler;
        random = scheduler.random();
        etcd = new SimulatedEtcd(scheduler);
        List<String> names = IntStream.rangeClosed(1, sizes[random.nextInt(sizes.length)])
                .mapToObj(number -> "host" + number)
                .toList();
        hosts = SimulatedHost.createCluster(
                scheduler, etcd, names, settings -> customizer.apply(settings.withToken(TOKEN)));
        clients = new SimulatedClients(scheduler, etcd);
        assertTrue(clients.write(names.get(0)).isPresent());
        clients.start(Duration.ofSeconds(3));
        settle();
    }

    static OperationRequest overriding(GateId gate, OperationRequest request) {
        return request.withOverrides(List.of(gate.wireName())).withReason("simulated");
    }

    <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    public EtcdNode node(SimulatedHost host) {
        return etcd.node(host.name());
    }

    void settle() {
        scheduler.sleep(SETTLE_TIME, "settle");
    }

    /** Submits a request, and returns the ID of the operation unless the request is rejected. */
    Optional<String> submit(SimulatedHost host, OperationRequest request) {
        try {
            if (request.kind() == OperationKind.REBOOT_LOCK) {
                SimulatedGuard.ask(host, SimulatedGuard.REBOOT_REQUEST);
                OperationView operation = lastOperation(host);
                assertEquals(OperationKind.REBOOT_LOCK, operation.kind());
                return Optional.of(operation.id());
            }
            Optional<OperationView> accepted =
                    host.call(api -> api.operations().start(request, Optional.empty(), OPERATOR));
            accepted.ifPresent(operation -> lastSubmitted.put(host, operation));
            return accepted.map(OperationView::id);
        } catch (ApiException e) {
            scheduler.record("rejected:", e);
            return Optional.empty();
        }
    }

    /** Returns the latest operation of the host's agent, which may be a dry run or a skipped one from {@link #submit}. */
    OperationView lastOperation(SimulatedHost host) throws ApiException {
        OperationView submitted = lastSubmitted.get(host);
        return host.call(api -> {
                    List<OperationView> listed = api.operations().operations();
                    if (submitted == null) {
                        return listed.get(0);
                    }
                    boolean unlisted = listed.isEmpty()
                            || Instant.parse(listed.get(0).startedAt()).isBefore(Instant.parse(submitted.startedAt()));
                    return unlisted ? api.operations().operation(submitted.id()) : listed.get(0);
                })
                .orElseThrow();
    }

    /** Waits until the checkpoint of the running operation is in a phase. Returns false if the operation ends first. */
    boolean awaitPhase(SimulatedHost host, Phase phase) {
        return awaitDuringOperation(
                host,
                () -> host.checkpoints()
                        .storedCheckpoint()
                        .filter(checkpoint ->
                                checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == phase)
                        .isPresent(),
                phase);
    }

    /** Waits until a condition is true. Returns false if the operation on the host ends first. */
    boolean awaitDuringOperation(SimulatedHost host, BooleanSupplier condition, Object description) {
        scheduler.waitUntil(
                () -> condition.getAsBoolean() || host.isIdle(), Duration.ofMinutes(2), "await", description);
        return condition.getAsBoolean();
    }

    /** Lets an operation run for a random time, or until a process or its data has changed a few times. */
    void runBriefly() {
        Duration duration = scheduler.randomLogDuration(Duration.ofSeconds(5));
        if (random.nextBoolean()) {
            scheduler.sleep(duration, "let the operation run");
        } else {
            long target = etcd.changeCount() + 1 + random.nextInt(3);
            scheduler.waitUntil(() -> etcd.changeCount() >= target, Duration.ofSeconds(5), "await a change");
        }
    }

    void awaitIdle(SimulatedHost host) {
        await("the agent on " + host.name() + " is idle", host::isIdle);
    }

    void await(String description, BooleanSupplier condition) {
        long deadline = scheduler.deadlineAfter(TIMEOUT);
        do {
            assertTrue(scheduler.nanos() < deadline, "timed out waiting until " + description);
            scheduler.sleep(POLL_INTERVAL, "await:", description);
        } while (!condition.getAsBoolean());
    }
}
