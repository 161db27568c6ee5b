package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.recover.StagingEtcd;
import java.io.IOException;
import java.time.Duration;

/**
 * Proves that this host's etcd can run a staged backup, and shrinks one that has reached the quota.
 */
final class RestoreTrial {

    /** How long the trial may take: enough for etcd to load and compact 8 GiB, the largest recommended database. */
    private static final Duration TIMEOUT = Duration.ofMinutes(15);

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    private final OperationRun run;
    private final RestoredData restoredData;
    private final StagingEtcd stagingEtcd;

    RestoreTrial(OperationRun run, RestoreServices restore) {
        this.run = run;
        this.restoredData = restore.restoredData();
        this.stagingEtcd = restore.replacement().stagingEtcd();
    }

    /**
     * Starts etcd on the staged data, and stops it once it is ready.
     *
     * @throws IOException if it does not become ready, or the data cannot be shrunk
     */
    void run() throws IOException, InterruptedException {
        long usedBytes = restoredData.stagedInfo().usedBytes();
        boolean tooLarge = stagingEtcd.unitQuota().mayBeReachedBy(usedBytes);
        run.reportProgress("testing the restored data with this host's etcd");
        try (StagingEtcd.Instance etcd =
                stagingEtcd.startIsolated(restoredData.data(), restoredData.initialCluster())) {
            Deadline deadline = run.time().after(TIMEOUT);
            // The restore tool marks the history as compacted, and etcd deletes it after its start.
            while (!etcd.isReady() || (tooLarge && !isCompacted())) {
                if (!etcd.isRunning() || deadline.isExpired()) {
                    run.events().reportOutput("etcd", etcd.lastMessage());
                    throw new IOException("This host's etcd cannot run the restored data: it "
                            + (etcd.isRunning() ? "did not become ready" : "has exited"));
                }
                run.sleep(POLL_INTERVAL);
            }
            etcd.requestStop();
            run.poller(POLL_INTERVAL).poll(run.time().after(STOP_TIMEOUT), etcd::isRunning, running -> !running);
        }
        if (tooLarge) {
            run.reportProgress("defragmenting the restored data, which has reached etcd's quota");
            run.callWithHeartbeat("defragment", restoredData::defragmentStaged);
        }
    }

    private boolean isCompacted() {
        try {
            return restoredData.stagedInfo().compactionFinished();
        } catch (IOException ignored) {
            // During the compaction, the file can change too quickly to be read.
            return false;
        }
    }
}
