package io.etcdagent.daemon.supervision;

import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The status line that {@code systemctl status etcd-agent} shows: the operation that is running on this member,
 * otherwise the health of the cluster and the state of the unit.
 */
public final class StatusLine {

    /** Enough for a wide terminal; etcd-agentctl status shows the rest. */
    private static final int LONGEST = 240;

    private static final int LONGEST_REASON = 100;

    private StatusLine() {}

    /**
     * Composes the line.
     *
     * @param leftover what an earlier operation left to do on this node, as a text for operators; empty for nothing
     */
    public static String of(HealthReport health, Optional<OperationView> operation, String leftover) {
        List<String> parts = new ArrayList<>();
        if (operation.isPresent()) {
            // The latest check is left out: it is some seconds old, and etcd may have been stopped since.
            OperationView at = operation.get();
            parts.add(at.kind().wireName() + " of " + at.memberName() + " " + at.memberId() + ": "
                    + at.phase().wireName() + ": " + at.message());
        } else {
            if (!leftover.isEmpty()) {
                parts.add(leftover);
            }
            RolloutView rollout = health.rollout();
            if (rollout != null) {
                parts.add("rollout: " + cut(rollout.message(), LONGEST_REASON));
            }
            parts.add(cluster(health));
            UnitView unit = health.node().unit();
            boolean runs = unit.activeState().equals("active");
            parts.add(unit.name() + " " + unit.activeState() + (runs ? "" : " (" + unit.subState() + ")"));
        }
        return cut(String.join("; ", parts).replaceAll("\\s+", " "), LONGEST);
    }

    private static String cluster(HealthReport health) {
        long minutes = Duration.ofMillis(health.node().ageMillis()).toMinutes();
        if (health.node().stale() && minutes > 0) {
            return "the last check is " + minutes + " min old";
        }
        String verdict = switch (health.verdict()) {
            case HEALTHY -> "healthy";
            case DEGRADED -> "degraded";
            case UNAVAILABLE -> "UNAVAILABLE";
        };
        boolean isNodeWorse = HealthReport.isNodeWorse(health.cluster(), health.node());
        List<String> reasons =
                isNodeWorse ? health.node().reasons() : health.cluster().reasons();
        return reasons.stream()
                .findFirst()
                .map(reason -> (isNodeWorse ? "member " : "") + verdict + ": " + cut(reason, LONGEST_REASON))
                .orElse(verdict);
    }

    private static String cut(String text, int longest) {
        return text.length() <= longest ? text : text.substring(0, longest - 3) + "...";
    }
}
