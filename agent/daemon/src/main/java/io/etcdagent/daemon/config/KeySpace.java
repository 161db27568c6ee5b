package io.etcdagent.daemon.config;

import io.etcdagent.daemon.backup.LatestBackupTracker;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner.Section;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.rollback.HighWaterRecords;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.rollout.PreflightSurvey;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.space.DiskSpaceReports;
import java.util.List;

/** Lists every key that the agents read from etcd, with its format. Other keys under the prefix are never read. */
public final class KeySpace {

    private KeySpace() {}

    public static List<Section> sections(Keys keys, Time time) {
        return List.of(
                new Section(keys.disruption(), DisruptionRecord.FORMAT::read),
                new Section(keys.restartLockQueue(), RestartLock::validate),
                new Section(keys.agents(), AgentRegistry.FORMAT::read),
                new Section(keys.rollouts(), entry -> RolloutStore.validate(keys, entry)),
                new Section(
                        keys.highWaterMarks(),
                        entry -> HighWaterRecords.validate(keys.highWaterMarks(), entry, time.now())),
                new Section(keys.preflightAnswers(), PreflightSurvey.FORMAT::read),
                new Section(keys.diskSpaceReports(), DiskSpaceReports.FORMAT::read),
                new Section(keys.findings(), FindingExchange.FORMAT::read),
                new Section(keys.latestBackup(), LatestBackupTracker.LATEST_FORMAT::read),
                new Section(keys.rebuild(), RebuildRecord.FORMAT::read));
    }
}
