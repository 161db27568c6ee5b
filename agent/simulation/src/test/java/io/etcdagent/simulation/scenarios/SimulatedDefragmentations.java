package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.filesystem.Inode;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * A fragmented cluster under write load. Checks the {@link MaintenanceInvariants}, and:
 *
 * <ul>
 *   <li>F1: no etcd runs on a database file that has been replaced.
 *   <li>F2: the database is replaced only by a complete file with the same entries.
 *   <li>F3: success means that the file has shrunk.
 *   <li>F4: neither a staging directory nor a start inhibitor is left in the end.
 * </ul>
 */
final class SimulatedDefragmentations {

    static final OperationRequest REQUEST = OperationRequest.of(OperationKind.DEFRAGMENT);

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final long FREE_BYTES = 300L << 20;

    final RepairFixture fixture;
    final List<SimulatedHost> hosts;
    final MaintenanceInvariants invariants;

    private final Map<SimulatedHost, Inode> initialFiles = new HashMap<>();
    private final Map<SimulatedHost, Inode> latestFiles = new HashMap<>();

    SimulatedDefragmentations(Scheduler scheduler, long liveBytes, int... sizes) throws Exception {
        fixture = new RepairFixture(scheduler, settings -> settings.withQuota(-1), sizes);
        hosts = fixture.hosts;
        assertTrue(fixture.clients.writeLiveData(liveBytes).isPresent());
        ConditionalDefragmentationSimulationTest.fragment(fixture, FREE_BYTES);
        hosts.forEach(host -> initialFiles.put(host, database(host)));
        latestFiles.putAll(initialFiles);
        invariants = new MaintenanceInvariants(fixture);
        scheduler.addInvariant(
                "F1: no etcd runs on a replaced file",
                () -> hosts.stream().noneMatch(host -> host.unit().usesReplacedDatabase()));
        scheduler.addInvariant(
                "F2: a new database file has the entries of the old one",
                () -> hosts.stream().allMatch(this::keepsEntries));
    }

    static Inode database(SimulatedHost host) {
        return host.disk()
                .find(SimulatedDisk.DATA_DIRECTORY + "/member/snap/db")
                .orElseThrow();
    }

    private boolean keepsEntries(SimulatedHost host) {
        Inode current = database(host);
        Inode previous = Objects.requireNonNull(latestFiles.put(host, current));
        return current == previous
                || (current.content() instanceof EtcdFile file
                        && file.data().applied().index()
                                == ((EtcdFile) previous.content())
                                        .data()
                                        .applied()
                                        .index());
    }

    boolean wasReplaced(SimulatedHost host) {
        return database(host) != initialFiles.get(host);
    }

    boolean hasShrunk(SimulatedHost host) {
        return database(host).content().size() - host.data().orElseThrow().dbSizeInUse() < FREE_BYTES / 2;
    }

    /** Returns the entries of the data directory that are not etcd's. */
    static List<String> leftovers(SimulatedHost host) {
        return host.disk().find(SimulatedDisk.DATA_DIRECTORY).orElseThrow().names().stream()
                .filter(name -> !name.equals("member"))
                .toList();
    }

    /** Waits for the result of the host's latest operation, and checks F3. */
    OperationView awaitResult(SimulatedHost host) throws Exception {
        fixture.awaitIdle(host);
        return checkResult(host, fixture.lastOperation(host));
    }

    OperationView checkResult(SimulatedHost host, OperationView result) {
        assertTrue(result.state() != OperationState.SUCCEEDED || hasShrunk(host), () -> "F3: " + result);
        return result;
    }

    /** Returns empty if the rollout is rejected. */
    Optional<RolloutView> submitRollout(SimulatedHost host, RolloutRequest request) {
        try {
            return host.call(api -> api.rollouts().startRollout(request, Optional.empty(), OPERATOR));
        } catch (ApiException e) {
            fixture.scheduler.record("rejected:", e);
            return Optional.empty();
        }
    }

    /** Waits until a rollout has ended or is paused, and checks F3. */
    RolloutState awaitRollout(SimulatedHost host, String id) {
        fixture.await(
                "the rollout is idle",
                () -> readRollout(host, id).filter(RolloutView::isIdle).isPresent());
        RolloutView result = readRollout(host, id).orElseThrow();
        assertTrue(
                result.state() != RolloutState.SUCCEEDED || hosts.stream().allMatch(this::hasShrunk),
                () -> "F3: " + result);
        return result.state();
    }

    private Optional<RolloutView> readRollout(SimulatedHost host, String id) {
        try {
            return host.call(api -> api.rollouts().rollout(id));
        } catch (ApiException e) {
            return Optional.empty();
        }
    }

    /** Checks S3, S4 and F4. No command may be needed for them. */
    void assertEndsClean() {
        do {
            invariants.awaitEnd(host -> {});
        } while (hosts.stream().anyMatch(SimulatedHost::isRolloutRunning));
        hosts.forEach(host -> assertEquals(List.of(), leftovers(host), "F4: left over on " + host.name()));
    }
}
