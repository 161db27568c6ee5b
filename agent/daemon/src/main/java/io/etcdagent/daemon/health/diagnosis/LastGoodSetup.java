package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.ForceNewClusterCheck;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the last {@link MemberSetup} with which the local member worked. Not thread-safe, and blocks on files. */
final class LastGoodSetup {
    private static final Logger log = LoggerFactory.getLogger(LastGoodSetup.class);

    private final PendingRestartCheck pendingRestart;
    private final StateFile<MemberSetup> file;

    private Optional<MemberSetup> saved;

    LastGoodSetup(PendingRestartCheck pendingRestart, Path stateDirectory) {
        this.pendingRestart = pendingRestart;
        this.file = MemberSetup.lastGoodFile(stateDirectory);
        this.saved = file.read(Function.identity());
    }

    Optional<MemberSetup> get() {
        return saved;
    }

    /**
     * Saves a working setup if it has passed its probation. The first needs none, because it replaces nothing.
     *
     * @param proven the result of the previous call, if the member has worked ever since
     * @return the setup whose probation begins now, if any
     */
    Optional<MemberSetup> offer(
            MemberSetup current, Optional<MemberSetup> proven, NextStart nextStart, UnitState unit) {
        MemberSetup good = saved.orElse(null);
        if (current.equals(good) || isUntriedManifest(nextStart) || mayForceNewCluster(nextStart)) {
            return Optional.empty();
        }
        // A change that awaits a restart has not been tried.
        MemberSetup tried =
                good != null && pendingRestart.check(Optional.of(unit)).isPending()
                        ? good.withReloadedFilesOf(current)
                        : current;
        if (good != null && !proven.equals(Optional.of(tried))) {
            return tried.equals(good) ? Optional.empty() : Optional.of(tried);
        }
        if (tried.equals(current)) {
            nextStart.sources().pod().ifPresent(LastGoodSetup::saveManifest);
        }
        saved = Optional.of(tried);
        file.write(tried, "After a restart, the agent may not know what has changed.");
        return Optional.empty();
    }

    /**
     * Returns whether the running etcd or its next start has force-new-cluster. However well it works, it is for one
     * start.
     */
    private static boolean mayForceNewCluster(NextStart nextStart) {
        return nextStart
                        .runningSettings()
                        .filter(running -> running.isEnabled(ForceNewClusterCheck.SETTING))
                        .isPresent()
                || !ForceNewClusterCheck.check(nextStart).isEmpty();
    }

    /** Returns whether the kubelet cannot run the manifest or may have passed it over, even if the member works. */
    private static boolean isUntriedManifest(NextStart nextStart) {
        return nextStart.sources().pod().isPresent()
                && (!nextStart.errors().isEmpty()
                        || !nextStart.sources().pod().get().copies().isEmpty()
                        || nextStart
                                .runningSettings()
                                .filter(running -> !running.findChanges(nextStart.settings())
                                        .isEmpty())
                                .isPresent());
    }

    private static void saveManifest(NextStart.Pod pod) {
        try {
            new AtomicFile(pod.lastGood()).write(pod.text());
        } catch (IOException e) {
            log.warn("Cannot save a copy of {}: {}", pod.manifest(), e.toString());
        }
    }
}
