package io.etcdagent.daemon.health;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.decision.preflight.PreflightMonitor;
import io.etcdagent.daemon.observation.resources.NodeMonitor;
import io.etcdagent.daemon.operation.guard.Guard;
import io.etcdagent.daemon.spelling.Spelling;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

/** The components that check this host on their own threads. */
public record LocalChecks(
        NodeMonitor node, PreflightMonitor preflight, Backups backups, Guard guard, Spelling spelling) {

    /** Returns their latest results. Does not block. */
    List<CheckView> latest() {
        return Stream.of(
                        node.checks().stream(),
                        preflight.latestChecks().stream(),
                        preflight.setupWarnings().stream(),
                        backups.checks(spelling).stream(),
                        Stream.of(guard.check()))
                .flatMap(Function.identity())
                .toList();
    }
}
