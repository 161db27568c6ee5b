package io.etcdagent.ctl;

import static io.etcdagent.protocol.client.FakeAgent.json;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupReason;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class BackupCommandTest extends CtlFixture {

    private static FakeAgent.Script tasks(BackupTask... latestFirst) {
        List<BackupTask> all = List.of(latestFirst);
        return json(new BackupsView(
                "/b",
                null,
                null,
                List.of(),
                all.isEmpty() ? null : all.get(0),
                all.stream().skip(1).toList(),
                null,
                null,
                0));
    }

    private static BackupTask running(String id) {
        return new BackupTask(id, OperationState.RUNNING, "", null, false, null);
    }

    private static BackupView backup(
            int hoursAgo, String suffix, @Nullable BackupReason reason, @Nullable Boolean verified, boolean done) {
        Instant startedAt = ResponseFixtures.NOW.minus(Duration.ofHours(hoursAgo));
        return new BackupView(
                hoursAgo + ".db" + suffix,
                startedAt.toString(),
                7,
                1 << 20,
                suffix.equals(".corrupt"),
                reason,
                reason == BackupReason.UPGRADE ? "3.6.17" : null,
                verified,
                done,
                done);
    }

    @Test
    void list_saysAgeReasonAndState() throws IOException {
        List<BackupView> backups = List.of(
                backup(1, ".unverified", BackupReason.REQUEST, false, false),
                backup(2, "", BackupReason.UPGRADE, true, false),
                backup(3, "", BackupReason.SCHEDULE, true, true),
                backup(4, ".corrupt", BackupReason.SCHEDULE, false, false),
                backup(5, "", null, null, false));
        startAgent(
                json(new BackupsView("/b", null, null, backups, null, null, null, null, 0)),
                json(ResponseFixtures.healthyReport().withReasons(List.of(Reason.of(DiagnosisId.V2_DATA, "v2")))));

        CtlResult result = ctl("backup", "list");

        assertEquals("""
                No backups are scheduled. To schedule them, set ETCD_AGENT_BACKUP_INTERVAL.
                Backups in /b on this node:
                FILE             AGE    SIZE     WHY            STATE
                1.db.unverified  1h00m  1.0 MiB  request        not verified
                2.db             2h00m  1.0 MiB  before 3.6.17  verified
                3.db             3h00m  1.0 MiB  schedule       verified, copied, rehearsed
                4.db.corrupt     4h00m  1.0 MiB  schedule       corrupt, do not restore
                5.db             5h00m  1.0 MiB  unknown        not compared
                """, result.out());
        assertErrContains("No backup has the keys of etcd's v2 API", result);
    }

    @Test
    void verify_failed_printsTheAgentsStep() throws IOException {
        Notice notice = Notice.of("a.db is corrupt.").withNext(NextStep.here("To go on", Call.of(Call.Kind.BACK_UP)));
        startAgent(tasks(new BackupTask("1", OperationState.FAILED, notice.text(), null, false, notice)));

        assertEquals(1, assertOutContains("etcd-agentctl backup now", ctl("backup", "verify")));
    }

    @Test
    void now_anotherCallerQueuesBehind_reportsOwnResult() throws IOException {
        BackupTask own = new BackupTask("1", OperationState.SUCCEEDED, "Created a.db.", "a.db", true, null);
        startAgent(json(ResponseFixtures.healthyReport()), tasks(running("1")), tasks(running("2"), own));

        assertEquals(0, assertOutContains("Created a.db.", ctl("backup", "now")));
    }

    @Test
    void now_agentRestarted_reportsUnknownResult() throws IOException {
        startAgent(json(ResponseFixtures.healthyReport()), tasks(running("1")), tasks());

        assertEquals(1, assertErrContains("Result unknown", ctl("backup", "now")));
    }
}
