package io.etcdagent.ctl;

import static io.etcdagent.ctl.Samples.GONE;
import static io.etcdagent.ctl.Samples.ID_1;
import static io.etcdagent.ctl.Samples.JOINING;
import static io.etcdagent.ctl.Samples.KEPT_DOWN;
import static io.etcdagent.ctl.Samples.LEADER;
import static io.etcdagent.ctl.Samples.NODE;
import static io.etcdagent.ctl.Samples.OPEN;
import static io.etcdagent.ctl.Samples.OVERRIDDEN;
import static io.etcdagent.ctl.Samples.SHUT;
import static io.etcdagent.ctl.Samples.SICK;
import static io.etcdagent.ctl.Samples.SOFT;
import static io.etcdagent.ctl.Samples.STARTED;
import static io.etcdagent.ctl.Scene.NO_QUORUM;
import static io.etcdagent.ctl.Scene.REFUSED;
import static io.etcdagent.ctl.Scene.conflict;
import static io.etcdagent.ctl.Scene.mistakes;
import static io.etcdagent.ctl.Scene.problem;
import static io.etcdagent.ctl.Scene.scene;
import static io.etcdagent.protocol.OperationState.CANCELED;
import static io.etcdagent.protocol.OperationState.FAILED;
import static io.etcdagent.protocol.OperationState.RUNNING;
import static io.etcdagent.protocol.OperationState.SUCCEEDED;
import static io.etcdagent.protocol.Phase.CHECK;
import static io.etcdagent.protocol.Phase.CLEANUP;
import static io.etcdagent.protocol.Phase.DEFRAGMENT;
import static io.etcdagent.protocol.Phase.HOOK;
import static io.etcdagent.protocol.Phase.MOVE_ASIDE;
import static io.etcdagent.protocol.Phase.QUEUE;
import static io.etcdagent.protocol.Phase.REMOVE;
import static io.etcdagent.protocol.Phase.STOP;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static io.etcdagent.protocol.client.FakeAgent.lines;
import static io.etcdagent.protocol.client.FakeAgent.raw;
import static io.etcdagent.protocol.client.FakeAgent.truncatedLines;

import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.DiagnosisReport.RuledOutView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationsView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Scenes of commands about members, the lock, and operations on this node. */
final class ClusterScenes {

    private static final ClusterHealth WELL = new ClusterHealth("cdf8", Verdict.HEALTHY, List.of());
    private static final LockView FREE = new LockView(null, List.of(), null);
    private static final LockView STANDS = new LockView(null, List.of(), KEPT_DOWN);
    private static final String BLOCKED = "dry run: blocked by others-healthy";

    private ClusterScenes() {}

    static Stream<Scene> all() {
        return Stream.of(
                        health(),
                        members(),
                        diagnose(),
                        lock(),
                        restart(),
                        stopAndStart(),
                        rebootLock(),
                        defragment(),
                        recover(),
                        rebuild(),
                        alarms(),
                        backup())
                .flatMap(scenes -> scenes);
    }

    private static Stream<Scene> health() {
        Script members = json(Samples.health(Verdict.DEGRADED, LEADER, SICK, GONE, JOINING));
        Script nobody = json(503, Samples.health(Verdict.UNAVAILABLE));
        NodeHealth restarted = new NodeHealth(
                ID_1,
                "etcd-1",
                "host1",
                Verdict.HEALTHY,
                List.of(),
                NODE.unit(),
                STARTED,
                12,
                false,
                "0.1.0",
                Samples.FOREIGN);
        UnitView failed = new UnitView("etcd.service", "systemd", "failed", "failed", null, null, 0, "exit-code");
        NodeHealth down = new NodeHealth(
                null,
                "etcd-1",
                "host1",
                Verdict.UNAVAILABLE,
                List.of("etcd exited with status 1"),
                failed,
                "",
                95_000,
                true,
                "0.1.0",
                null);
        Script keptDown = json(new HealthReport(
                WELL,
                List.of(LEADER),
                restarted,
                KEPT_DOWN,
                Samples.paused(
                        new RolloutPause("uid 0 (pid 99) on host2", "the pager went off", Samples.ENDED),
                        Samples.member(1, RolloutMemberState.SUCCEEDED, CLEANUP, ""),
                        Samples.member(2, RolloutMemberState.FAILED, Phase.START, "etcd did not start"),
                        Samples.member(3, RolloutMemberState.PENDING, null, ""))));
        Script checks = json(new HealthReport(
                WELL,
                List.of(),
                NODE,
                null,
                null,
                List.of(
                        check("disk-free", CheckState.OK, 50.0, 10.0, "percent", null),
                        check("quota-use", CheckState.CRITICAL, 96.5, 80.0, "percent", "etcd-agentctl defragment"),
                        check("fsync-latency", CheckState.WARNING, 0.02, 0.01, "seconds", "iostat -x 5 3"),
                        check("certificate-expiry", CheckState.OK, 864_000.0, 604_800.0, "seconds", null),
                        check("peer-round-trip", CheckState.UNKNOWN, null, 0.1, "seconds", null))));
        return Stream.concat(
                Stream.of(
                        scene("health", members),
                        scene("health", nobody),
                        scene("health", keptDown),
                        scene("health", checks),
                        scene("health --detail", checks),
                        scene("health", json(new HealthReport(WELL, List.of(), down, null, null))),
                        scene("health -o classic", json(new HealthReport(WELL, List.of(LEADER), down, null, null))),
                        // Exactly the output of etcdctl, without anything that only agents know.
                        scene("health -o classic", members),
                        scene("health -o classic", nobody),
                        scene("health -o classic", keptDown),
                        scene("health -o JSON", json(Samples.health(Verdict.HEALTHY, LEADER))),
                        scene("health"),
                        scene("health", raw("SSH-2.0-OpenSSH_9.2\r\n"))),
                mistakes("health extra", "health -o xml"));
    }

    private static CheckView check(
            String id, CheckState state, @Nullable Double value, Double limit, String unit, @Nullable String remedy) {
        return new CheckView(id, state, "Measured just now.", value, limit, unit, "The default.", remedy);
    }

    private static Stream<Scene> members() {
        NodeView busy = new NodeView(
                NODE,
                WELL,
                Samples.operation(RUNNING, Phase.VERIFY, "waiting for the start gates"),
                Samples.DISRUPTION,
                Samples.rollout(
                        RolloutState.RUNNING,
                        "",
                        Samples.member(1, RolloutMemberState.RUNNING, Phase.VERIFY, "waiting for the start gates")),
                "no quorum");
        return Stream.of(
                scene("members", json(new MembersView("cdf8", List.of(LEADER, SICK), false, 1))),
                scene("members", json(new MembersView("cdf8", List.of(LEADER), true, 65_000))),
                scene("members", json(new MembersView(null, List.of(), false, 0))),
                scene("members -o classic", REFUSED),
                scene("status", json(busy)),
                scene("status", json(new NodeView(NODE, WELL, null, null, null, null))),
                scene("gates", json(new GatesReport(ID_1, "etcd-1", false, List.of(OPEN, SHUT, SOFT)))),
                scene("gates", json(new GatesReport(ID_1, "etcd-1", true, List.of(OPEN, OVERRIDDEN)))),
                scene(
                        "agents",
                        json(new AgentsView(List.of(new AgentView(ID_1, "etcd-1", "host1", "0.1.0", STARTED))))),
                scene("agents", json(new AgentsView(List.of()))),
                scene(
                        "operations",
                        json(new OperationsView(
                                List.of(Samples.operation(RUNNING, QUEUE, "waiting for the restart lock"))))),
                scene("operations", json(new OperationsView(List.of()))),
                scene(
                        "cancel op-7",
                        json(Samples.operation(CANCELED, QUEUE, "cancelled on request; nothing was stopped"))),
                scene("cancel op-7", conflict("etcd has already been stopped")),
                scene("cancel", REFUSED));
    }

    private static Stream<Scene> diagnose() {
        FindingView found = new FindingView(
                "rolled-back",
                "The data of etcd-1 is older than what it has acknowledged.",
                "panic: tocommit(107)\u001b[2J is out of range",
                List.of("Its log ends before an entry that it had confirmed."),
                List.of("etcd-agentctl recover --dry-run"),
                "Never use --force-new-cluster.",
                RecoveryAdvice.RECOMMENDED);
        return Stream.of(
                scene("diagnose", diagnosis(false, List.of(found), List.of("line"))),
                scene("diagnose", diagnosis(true, List.of(), List.of())),
                scene("diagnose", diagnosis(false, List.of(), List.of("the last line"))),
                scene("diagnose -o json", diagnosis(false, List.of(), List.of("the last line"))));
    }

    private static Script diagnosis(boolean well, List<FindingView> findings, List<String> lastLines) {
        return json(new DiagnosisReport(
                "1",
                "etcd-1",
                "host1",
                well,
                "etcd.service is active.",
                findings,
                findings.isEmpty()
                        ? List.of()
                        : List.of(new RuledOutView("wiped", "lastIndex(0)", "The data directory is not empty.")),
                lastLines,
                List.of(),
                "2026-11-27T03:00:00Z"));
    }

    private static Stream<Scene> lock() {
        String forced = "unlock op-8 --force --reason burnt";
        return Stream.concat(
                Stream.of(
                        scene(
                                "lock",
                                json(new LockView(Samples.HOLDER, List.of(Samples.OPERATOR), Samples.DISRUPTION))),
                        scene("lock", json(FREE)),
                        scene("lock", NO_QUORUM),
                        scene(
                                "accept-rollback --reason restored",
                                json(new AcceptedRollback("cdf8", 42, List.of(), null))),
                        scene(
                                "accept-rollback --reason restored --force",
                                json(new AcceptedRollback("cdf8", 42, List.of("etcd-3"), "r-1"))),
                        scene("accept-rollback --reason restored", conflict("Two clusters are live")),
                        scene("accept-rollback"),
                        scene("unlock", json(STANDS)),
                        scene("unlock", json(new LockView(null, List.of(), Samples.DISRUPTION))),
                        scene("unlock", json(FREE)),
                        scene("unlock -o json", json(STANDS)),
                        scene(
                                "unlock op-8 --reason 'left behind by a crash'",
                                json(new LockView(null, List.of(Samples.OPERATOR), null))),
                        scene("unlock op-8 --reason x", conflict("run this on host2")),
                        scene("unlock op-8 --reason x", NO_QUORUM),
                        // With --force, but without a terminal to ask on.
                        scene(forced, json(FREE)),
                        scene(forced, json(STANDS), json(FREE)).typing("op-8"),
                        scene(forced, json(STANDS)).typing("y"),
                        scene(forced, json(STANDS)).typing("op-8 now"),
                        scene(forced, json(STANDS)).typing("")),
                mistakes("lock break", "unlock op-7", "unlock op-7 --force", "unlock op-7 --reason= --force"));
    }

    /** The answers of an agent about an operation of that kind. */
    private record Operation(OperationKind kind) {

        Script begun() {
            return json(202, Samples.operation(kind, RUNNING, QUEUE, ""));
        }

        /** The operation has ended at once, without any event. */
        Script answered(OperationState state, Phase phase, String words, GateView... gates) {
            return json(Samples.operation(kind, state, phase, words, gates));
        }

        Script ended(OperationState state, Phase phase, String words, GateView... gates) {
            return lines(event(1, state, phase, words, gates));
        }

        OperationEvent event(long sequence, OperationState state, Phase phase, String words, GateView... gates) {
            return Samples.event(sequence, kind, state, phase, words, gates);
        }
    }

    private static Stream<Scene> restart() {
        Operation restart = new Operation(OperationKind.RESTART);
        Script begun = restart.begun();
        OperationEvent queued = restart.event(1, RUNNING, QUEUE, "waiting for the restart lock");
        OperationEvent again = restart.event(2, RUNNING, QUEUE, "waiting for the restart lock");
        OperationEvent stops = restart.event(3, RUNNING, STOP, "stopping etcd");
        OperationEvent done = restart.event(60, SUCCEEDED, CLEANUP, "all gates passed");
        Script needless = restart.ended(SUCCEEDED, QUEUE, "this host needs no reboot; nothing was stopped");
        return Stream.concat(
                Stream.of(
                        // A message that is repeated within a phase is printed once.
                        scene(
                                "restart --reason 'new certificates' --hook upgrade --settle 2s --override no-alarm",
                                begun,
                                lines(queued, again, stops, done)),
                        scene("restart -o json", begun, lines(queued, done)),
                        scene(
                                "restart",
                                begun,
                                restart.ended(
                                        OperationState.REFUSED,
                                        CHECK,
                                        "nothing was stopped: blocked by others-healthy",
                                        OPEN,
                                        SHUT)),
                        scene("restart", REFUSED),
                        scene("restart", begun, restart.ended(FAILED, STOP, "a\u001b[2Jb\nc\u009bd")),
                        scene(
                                "restart",
                                begun,
                                restart.ended(CANCELED, QUEUE, "cancelled on request; nothing was stopped")),
                        scene("restart --dry-run", restart.answered(SUCCEEDED, CHECK, "", OPEN)),
                        scene(
                                "restart --dry-run",
                                restart.answered(OperationState.REFUSED, CHECK, BLOCKED, OPEN, SHUT)),
                        scene("restart --reboot --reason 'new kernel'", begun, lines(queued, stops, done)),
                        scene("restart --reboot --if-required", begun, needless),
                        scene("restart --reboot --if-required --dry-run", begun, needless),
                        // A stream that breaks is followed again, even if the agent is not ready at once.
                        scene("restart", begun, truncatedLines(queued, stops), NO_QUORUM, lines(queued, stops, done)),
                        scene("restart", begun, truncatedLines(stops), problem(404, "urn:x", "Not found", "none"))),
                mistakes(
                        "restart --override no-alarm",
                        "restart --hook upgrade --reboot",
                        "restart --if-required",
                        "restart --settle soon",
                        "restart --timeout -1s"));
    }

    private static Stream<Scene> stopAndStart() {
        Operation stop = new Operation(OperationKind.STOP);
        Operation start = new Operation(OperationKind.START);
        return Stream.concat(
                Stream.of(
                        scene(
                                "stop",
                                stop.begun(),
                                stop.ended(SUCCEEDED, HOOK, "etcd is down and stays down until it is started again")),
                        scene(
                                "stop",
                                stop.begun(),
                                stop.ended(FAILED, STOP, "etcd could not be stopped and is still running")),
                        // A dry run that takes a moment must not claim that anything is down.
                        scene(
                                "stop --dry-run",
                                stop.begun(),
                                stop.ended(
                                        SUCCEEDED,
                                        CHECK,
                                        "dry run: all gates are open; nothing was stopped",
                                        OVERRIDDEN)),
                        scene(
                                "stop --override luck --reason none",
                                problem(400, "urn:x", "The request cannot be carried out", "there is no such gate")),
                        scene(
                                "start --settle 30s --override settled --reason 'in a hurry'",
                                start.begun(),
                                start.ended(SUCCEEDED, CLEANUP, "all gates passed")),
                        scene(
                                "start",
                                start.begun(),
                                start.ended(
                                        OperationState.REFUSED,
                                        CHECK,
                                        "nothing was done: the agent did not stop this member"))),
                mistakes(
                        "stop --override no-alarm",
                        "stop --override no-alarm --reason=",
                        "stop --hook wipe",
                        "stop --settle 2s",
                        "start --override settled",
                        "start --dry-run"));
    }

    private static Stream<Scene> rebootLock() {
        Operation lock = new Operation(OperationKind.REBOOT_LOCK);
        Operation start = new Operation(OperationKind.START);
        Script held = held(OperationKind.REBOOT_LOCK);
        Script own =
                json(new OperationsView(List.of(Samples.operation(OperationKind.REBOOT_LOCK, SUCCEEDED, HOOK, ""))));
        Script failed =
                json(new OperationsView(List.of(Samples.operation(OperationKind.REBOOT_LOCK, FAILED, HOOK, ""))));
        return Stream.concat(
                Stream.of(
                        scene(
                                "reboot-lock acquire --reason 'new kernel'",
                                json(FREE),
                                lock.begun(),
                                lock.ended(SUCCEEDED, HOOK, "you can reboot the host now")),
                        scene(
                                "reboot-lock acquire",
                                held,
                                own,
                                json(new GatesReport(ID_1, "etcd-1", false, List.of(OPEN, SOFT)))),
                        // Since then another member has failed.
                        scene(
                                "reboot-lock acquire",
                                held,
                                own,
                                json(new GatesReport(ID_1, "etcd-1", false, List.of(OPEN, SHUT)))),
                        // Another host holds the lock.
                        scene("reboot-lock acquire", held, json(new OperationsView(List.of())), REFUSED),
                        // The lock could not be acquired, and the agent is about to remove the record.
                        scene("reboot-lock acquire", held, failed, REFUSED),
                        scene(
                                "reboot-lock release",
                                held,
                                own,
                                start.begun(),
                                start.ended(SUCCEEDED, CLEANUP, "all gates passed")),
                        scene("reboot-lock release", held(OperationKind.STOP), own)),
                mistakes("reboot-lock steal", "reboot-lock release --dry-run"));
    }

    private static Script held(OperationKind kind) {
        return json(new LockView(
                null,
                List.of(),
                new DisruptionView(
                        "op-7", kind, ID_1, "etcd-1", "host1", HOOK, "new kernel", "uid 0 (pid 99)", STARTED, 4500)));
    }

    private static Stream<Scene> defragment() {
        Operation defragment = new Operation(OperationKind.DEFRAGMENT);
        return Stream.concat(
                Stream.of(
                        scene(
                                "defragment --reason 'after the cleanup' --allow-outage",
                                defragment.begun(),
                                lines(
                                        defragment.event(1, RUNNING, DEFRAGMENT, "rewriting the database file"),
                                        new OperationEvent(
                                                2, STARTED, 2200, Samples.defragmentation(42_048_000, 29_150_000)))),
                        scene("defragment --dry-run", defragment.answered(SUCCEEDED, CHECK, "", OPEN)),
                        scene(
                                "defragment --dry-run",
                                defragment.answered(OperationState.REFUSED, CHECK, BLOCKED, SHUT))),
                mistakes("defragment --override no-alarm", "defragment --settle 2s"));
    }

    private static Stream<Scene> recover() {
        Operation recover = new Operation(OperationKind.RECOVER);
        Script begun = recover.begun();
        GateView dead = new GateView(GateId.MEMBER_DEAD, true, true, "etcd-1 is dead.", null, false);
        OperationEvent removes = recover.event(1, RUNNING, REMOVE, "would remove member " + ID_1 + " from the cluster");
        Script plan = lines(
                removes,
                recover.event(2, RUNNING, MOVE_ASIDE, "would move its data aside"),
                recover.event(3, SUCCEEDED, CLEANUP, "dry run: all gates are open", dead));
        Script shut = lines(removes, recover.event(2, OperationState.REFUSED, CLEANUP, BLOCKED, dead, SHUT, SOFT));
        Script done = recover.ended(SUCCEEDED, CLEANUP, "etcd-1 is healthy; the old data is kept");
        return Stream.of(
                scene("recover --dry-run", begun, plan),
                scene("recover --dry-run", begun, shut),
                scene("recover -y --reason 'an old disk' --settle 2500ms --override data-unusable", begun, done),
                scene("recover", begun, plan, begun, done).typing("y"),
                scene("recover", begun, plan).typing("yes, but"),
                scene("recover", begun, plan).typing(""),
                // What would be refused is not asked about.
                scene("recover", begun, shut).typing("y"),
                scene(
                        "recover -y",
                        begun,
                        recover.ended(
                                OperationState.REFUSED, CHECK, "nothing was changed: blocked by others-healthy", SHUT)),
                scene("recover -y", REFUSED),
                // Without a terminal and without -y.
                scene("recover", begun));
    }

    private static Stream<Scene> rebuild() {
        Operation rebuild = new Operation(OperationKind.REBUILD);
        Script begun = rebuild.begun();
        Script plan = lines(
                rebuild.event(1, RUNNING, CHECK, "etcd-2 does not answer"),
                rebuild.event(2, RUNNING, STOP, "would stop etcd and restore b.db: revision 41"),
                rebuild.event(3, SUCCEEDED, CLEANUP, "dry run: all gates are open"));
        Script done = rebuild.ended(SUCCEEDED, CLEANUP, "etcd-1 is the first member");
        return Stream.of(
                scene("rebuild --dry-run --backup b.db", begun, plan),
                scene("rebuild --backup b.db", begun, plan, begun, done).typing("cdf818194e3a8c32"),
                scene("rebuild", begun, plan).typing(""),
                // What would be refused is not asked about.
                scene("rebuild", begun, rebuild.ended(OperationState.REFUSED, CLEANUP, BLOCKED, SHUT))
                        .typing("cdf818194e3a8c32"),
                scene(
                        "rebuild --confirm cdf818194e3a8c32 --override latest-data --reason 'its disk is gone'",
                        begun,
                        done),
                // Without a terminal and without the name.
                scene("rebuild", begun));
    }

    private static Stream<Scene> alarms() {
        Operation clear = new Operation(OperationKind.CLEAR_ALARM);
        Script rehearsed = clear.answered(SUCCEEDED, CHECK, "nothing is in the way");
        Script done = clear.ended(SUCCEEDED, CLEANUP, "every member accepts writes again");
        return Stream.of(
                scene(
                        "alarms",
                        json(new AlarmsView(List.of(
                                new AlarmView(
                                        ID_1,
                                        "etcd-1",
                                        "NOSPACE",
                                        "The database has reached its quota.",
                                        "etcd-agentctl alarms clear"),
                                new AlarmView(
                                        "83c80823efaa7051",
                                        "",
                                        "NOSPACE",
                                        "The member was removed.",
                                        "etcdctl alarm disarm"))))),
                scene("alarms list", json(new AlarmsView(List.of()))),
                scene("alarms clear -y --keep-revisions 1000 --reason events", clear.begun(), done),
                scene("alarms clear", rehearsed, clear.begun(), done).typing("y"),
                scene("alarms clear", rehearsed).typing("n"),
                scene("alarms clear", clear.answered(OperationState.REFUSED, CHECK, BLOCKED, SHUT))
                        .typing("y"),
                scene("alarms clear", rehearsed),
                scene("alarms --dry-run", rehearsed));
    }

    private static Stream<Scene> backup() {
        String file = "etcd-20261123T030000Z-r41.db";
        BackupView good = new BackupView(file, STARTED, 41, 20_512, false);
        BackupView damaged = new BackupView("etcd-20261122T030000Z-r7.db.damaged", STARTED, 7, 20_512, true);
        LatestBackup newest = new LatestBackup(ID_1, "etcd-1", "host1", file, 7_500);
        return Stream.of(
                scene(
                        "backup",
                        json(new BackupsView(
                                "/b",
                                21_600L,
                                newest,
                                List.of(good, damaged),
                                null,
                                "the last backup failed: the disk is full"))),
                scene("backup list", json(new BackupsView("/b", 21_600L, null, List.of(), null, null))),
                scene("backup list", json(new BackupsView("/b", null, null, List.of(good), null, null))),
                scene(
                        "backup now",
                        task("1", RUNNING, "making a backup"),
                        task("1", SUCCEEDED, "/b/" + file + ", 20.0 KiB, revision 41, verified")),
                scene("backup verify", task("1", FAILED, "the backup /b/x.damaged is damaged: byte 7")),
                scene(
                        "backup now",
                        task("1", RUNNING, "making a backup"),
                        json(new BackupsView("/b", null, null, List.of(), null, null))));
    }

    private static Script task(String id, OperationState state, String message) {
        return json(new BackupsView("/b", null, null, List.of(), new BackupTask(id, state, message), null));
    }
}
