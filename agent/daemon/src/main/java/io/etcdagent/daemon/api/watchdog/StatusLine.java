package io.etcdagent.daemon.api.watchdog;

import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Formats the status line for {@code systemctl status etcd-agent}: the running operation if there is one, otherwise the
 * cluster's health and the unit's state.
 */
public final class StatusLine {

    /** The maximum length of the line, which fits a wide terminal. {@code etcd-agentctl health} shows the full text. */
    private static final int MAX_LENGTH = 240;

    private static final int MAX_REASON_LENGTH = 100;

    private StatusLine() {}

    /**
     * Returns the status line.
     *
     * @param pendingWork a description of the work left by a previous operation, if any
     */
    public static String of(HealthReport health, Optional<OperationView> operation, Optional<String> pendingWork) {
        List<String> parts = new ArrayList<>();
        if (operation.isPresent()) {
            // Omit the health, which is a few seconds old and may predate the etcd shutdown.
            OperationView runningOperation = operation.get();
            parts.add(runningOperation.kind().wireName() + " of " + runningOperation.memberName() + ": "
                    + runningOperation.phase().wireName() + ": " + runningOperation.message());
        } else {
            pendingWork.ifPresent(parts::add);
            RolloutView rollout = health.rollout();
            if (rollout != null) {
                parts.add("rollout: " + truncate(rollout.message(), MAX_REASON_LENGTH));
            }
            parts.add(describeHealth(health));
            UnitView unit = health.node().unit();
            boolean active = unit.activeState().equals("active");
            parts.add(unit.name() + " " + unit.activeState() + (active ? "" : " (" + unit.subState() + ")"));
        }
        return truncate(
                String.join("; ", parts).replaceAll("(?<!\\.)\\.; ", "; ").replaceAll("\\s+", " "), MAX_LENGTH);
    }

    private static String describeHealth(HealthReport health) {
        long minutes = Duration.ofMillis(health.node().ageMillis()).toMinutes();
        if (health.node().stale() && minutes > 0) {
            return "health is stale (last check " + Durations.format(Duration.ofMinutes(minutes)) + " ago)";
        }
        String name = health.verdict().wireName();
        String verdict = health.verdict().isWorking() ? name : name.toUpperCase(Locale.ROOT);
        boolean isNodeWorse =
                health.node().stale() || health.verdict() != health.cluster().verdict();
        return health.reasons().stream()
                .filter(reason -> !reason.is(Reason.Impact.WARNING))
                .map(Reason::message)
                .findFirst()
                .map(reason -> (isNodeWorse ? "member " : "") + verdict + ": " + truncate(reason, MAX_REASON_LENGTH))
                .orElse(verdict);
    }

    private static String truncate(String text, int maxLength) {
        return text.length() <= maxLength ? text : text.substring(0, maxLength - 3) + "...";
    }
}
