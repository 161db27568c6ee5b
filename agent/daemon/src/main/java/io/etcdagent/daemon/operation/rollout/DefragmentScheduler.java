package io.etcdagent.daemon.operation.rollout;

import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts a rolling defragmentation in a maintenance window if members have enough reclaimable space. The rollout has
 * the same gates as one that an operator starts, so it requires a healthy cluster and no other rollout.
 *
 * <p>All agents derive the same idempotency key from the time at which the window opened. The cluster therefore gets at
 * most one rollout per window, and an aborted rollout is not restarted.
 */
public final class DefragmentScheduler implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(DefragmentScheduler.class);

    private static final Duration POLL_INTERVAL = Duration.ofMinutes(1);

    /** The delay after a refused attempt. It is long, because each attempt queries every member for the gates. */
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** The smallest gain that justifies making a member unresponsive. */
    private static final long MIN_RECLAIMABLE_BYTES = 100L << 20;

    private static final String REQUESTER = "ETCD_AGENT_DEFRAGMENT_WINDOW";

    private final MaintenanceWindow window;
    private final Rollouts rollouts;
    private final Supplier<ClusterView> cluster;
    private final Time time;
    private final Loop loop;
    private final DedupLogger refusalLog = new DedupLogger(log);

    /** The opening time of the latest window that is known to have a rollout. Confined to the loop thread. */
    private @Nullable Instant lastOpening;

    /** Creates an instance that is idle until {@link #start}. */
    public DefragmentScheduler(MaintenanceWindow window, Rollouts rollouts, Supplier<ClusterView> cluster, Time time) {
        this.window = window;
        this.rollouts = rollouts;
        this.cluster = cluster;
        this.time = time;
        this.loop = new Loop("defragment-window", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        Instant opening = window.openSince(time.now()).orElse(null);
        if (opening == null || opening.equals(lastOpening)) {
            return POLL_INTERVAL;
        }
        List<String> members = selectMembers(cluster.get());
        if (members.isEmpty()) {
            return POLL_INTERVAL;
        }
        RolloutRequest request = RolloutRequest.of(RolloutKind.DEFRAGMENT)
                .withMembers(members)
                .withWindow(window.text())
                .withReason("scheduled defragmentation");
        try {
            rollouts.submit(
                    request,
                    REQUESTER,
                    Optional.of(new IdempotencyKey("defragment-" + opening, Rollout.SCHEDULED_DIGEST)));
            lastOpening = opening;
            refusalLog.reset();
            return POLL_INTERVAL;
        } catch (RequestRefusedException e) {
            refusalLog.info("The scheduled defragmentation is postponed: {}", e.getMessage());
            return RETRY_DELAY;
        }
    }

    /**
     * Returns the IDs of the voters whose database files would shrink by at least half and by at least
     * {@link #MIN_RECLAIMABLE_BYTES}.
     */
    private static List<String> selectMembers(ClusterView view) {
        return view.statusByMember().entrySet().stream()
                .filter(entry -> !entry.getKey().learner() && isWorthDefragmenting(entry.getValue()))
                .map(entry -> entry.getKey().id().hex())
                .sorted()
                .toList();
    }

    private static boolean isWorthDefragmenting(MemberStatus status) {
        // etcd 3.3 does not report the size in use, which then reads as 0.
        long usedBytes = status.dbSizeInUse();
        return usedBytes > 0 && status.dbSize() - usedBytes >= Math.max(usedBytes, MIN_RECLAIMABLE_BYTES);
    }

    @Override
    public void close() {
        loop.close();
    }
}
