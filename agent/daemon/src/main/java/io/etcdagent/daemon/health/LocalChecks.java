package io.etcdagent.daemon.health;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.restart.guard.Guard;
import io.etcdagent.daemon.space.SpacePlanner;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

/** The components that check this host on their own threads. */
public record LocalChecks(
        NodeMonitor node,
        PreflightMonitor preflight,
        Backups backups,
        Guard guard,
        MemberLifecycle lifecycle,
        Spelling spelling) {

    /** Returns their latest results. Does not block. */
    List<CheckView> latest(ClusterView view) {
        SpacePlanner space = new SpacePlanner(view, node.quota());
        return Stream.of(
                        node.checks().stream().map(check -> withSpaceSteps(check, space, spelling)),
                        preflight.latestChecks().stream(),
                        preflight.setupWarnings().stream(),
                        backups.checks(spelling).stream(),
                        Stream.of(guard.check()),
                        lifecycle.checkLastStop().stream())
                .flatMap(Function.identity())
                .toList();
    }

    /** Gives a warning about space its defragmentation, if that is known to be the remedy. */
    static CheckView withSpaceSteps(CheckView check, SpacePlanner space, Spelling spelling) {
        List<Step> steps = List.of();
        if (check.id().equals(Check.QUOTA_USAGE.wireName())) {
            steps = space.planFromFreePages();
        } else if (check.id().equals(Check.FRAGMENTATION.wireName())) {
            steps = space.releaseFreePages();
        }
        return check.next().isEmpty() || steps.isEmpty() ? check : check.with(check.message(), spelling.spell(steps));
    }
}
