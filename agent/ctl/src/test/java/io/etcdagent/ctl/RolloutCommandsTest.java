package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.ENDED_AT;
import static io.etcdagent.ctl.ResponseFixtures.FAILED_GATE;
import static io.etcdagent.ctl.ResponseFixtures.PASSED_GATE;
import static io.etcdagent.ctl.ResponseFixtures.SOFT_GATE;
import static io.etcdagent.ctl.ResponseFixtures.STARTED_AT;
import static io.etcdagent.ctl.ResponseFixtures.member;
import static io.etcdagent.ctl.ResponseFixtures.rollout;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.FAILED;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.PENDING;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.RUNNING;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.SKIPPED;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.SUCCEEDED;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static io.etcdagent.protocol.client.FakeAgent.lines;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

final class RolloutCommandsTest extends CtlFixture {

    private static final RolloutMemberView FIRST_STOPPING = member(1, RUNNING, Phase.STOP, "stopping etcd");
    private static final RolloutMemberView FIRST_SUCCEEDED = member(1, SUCCEEDED, Phase.CLEANUP, "");
    private static final RolloutMemberView SECOND_PENDING = member(2, PENDING, null, "");
    private static final RolloutView IN_PROGRESS = rollout("r-1", RolloutState.RUNNING, FIRST_STOPPING, SECOND_PENDING);
    private static final RolloutView FINISHED =
            rollout("r-1", RolloutState.SUCCEEDED, FIRST_SUCCEEDED, member(2, SUCCEEDED, Phase.CLEANUP, ""));

    @Test
    void rollingRestart_onTerminal_redrawsInPlace() throws IOException {
        tty = true;
        startAgent(json(202, IN_PROGRESS), lines(IN_PROGRESS, FINISHED));

        String out = ctl("rolling-restart", "-y").out();

        assertTrue(out.contains("\u001b[4A\r\u001b[J"), out);
        assertTrue(out.contains("  .  etcd-2  pending\n"), out);
        assertTrue(out.contains("  +  etcd-1  succeeded  12.0s\n"), out);
        assertTrue(out.endsWith("\u001b[?7hState: succeeded.\n"), out);
    }

    @Test
    void rollingRestart_onTerminal_omitsBookkeeping() throws IOException {
        tty = true;
        RolloutView arming = rollout("r-1", RolloutState.RUNNING, member(1, RUNNING, Phase.RESCUE_TIMER, "arming"));
        startAgent(json(202, arming), lines(arming, FINISHED), json(arming));

        assertOutContains("etcd-1  running  1m05s\n", ctl("rolling-restart", "-y"));
        assertOutContains("arming", ctl("rollout"));
    }

    @Test
    void rollingRestart_piped_printsLineWhenBlockingGatesChange() throws IOException {
        startAgent(
                json(202, IN_PROGRESS),
                lines(
                        waitingRollout(Phase.CHECK, "9000 entries behind", FAILED_GATE),
                        waitingRollout(Phase.CHECK, "12 entries behind", FAILED_GATE),
                        IN_PROGRESS,
                        waitingRollout(Phase.VERIFY, "waiting for no-alarm", SOFT_GATE),
                        FINISHED));

        assertEquals(new CtlResult(0, """
                Rolling restart
                  > etcd-1 restarting: 9000 entries behind
                  > etcd-1 restarting
                  + etcd-1 restarted (12.0s)
                  + etcd-2 restarted (12.0s)
                State: succeeded.
                """, ""), ctl("rolling-restart", "-y"));
    }

    private static RolloutView waitingRollout(Phase phase, String message, GateView gate) {
        return rollout("r-1", RolloutState.RUNNING, member(1, RUNNING, phase, message, gate), SECOND_PENDING);
    }

    @Test
    void rollingRestart_jsonOutput_printsLastState() throws IOException {
        startAgent(json(202, IN_PROGRESS), lines(IN_PROGRESS, FINISHED));

        CtlResult result = ctl("rolling-restart", "-y", "-o", "json");

        assertEquals(0, result.exitCode());
        assertEquals(Messages.toPrettyJson(FINISHED) + "\n", result.out());
    }

    @Test
    void watch_jsonOutput_printsOneLinePerState() throws IOException {
        startAgent(json(IN_PROGRESS), lines(IN_PROGRESS, FINISHED));

        CtlResult result = ctl("rollout", "watch", "-o", "json");

        assertEquals(0, result.exitCode());
        assertEquals(Messages.toJson(IN_PROGRESS) + "\n" + Messages.toJson(FINISHED) + "\n", result.out());
    }

    @Test
    void rollingRestart_detach_doesNotWatch() throws IOException {
        FakeAgent agent = startAgent(json(202, IN_PROGRESS));

        assertEquals(0, assertOutContains(": etcd-agentctl rollout watch\n", ctl("rolling-restart", "-y", "--detach")));
        assertEquals(1, agent.requests().size());
    }

    @Test
    void rollingRestart_replacedByAnotherRollout_fails() throws IOException {
        startAgent(json(202, IN_PROGRESS), lines(rollout("r-2", RolloutState.SUCCEEDED)));

        assertEquals(1, assertErrContains("etcd-agentctl history r-1", ctl("rolling-restart", "-y")));
    }

    @Test
    void watch_aborted_waitsForCurrentMember() throws IOException {
        RolloutView aborted = rollout("r-1", RolloutState.ABORTED, FIRST_STOPPING);
        startAgent(json(aborted), lines(aborted, rollout("r-1", RolloutState.ABORTED, FIRST_SUCCEEDED)));

        assertEquals(1, assertOutContains("+ etcd-1 restarted", ctl("rollout", "watch")));
    }

    @Test
    void status_commandInMemberName_isNotSuggested() throws IOException {
        RolloutMemberView forged =
                new RolloutMemberView("2f", "a: rm /x #", FAILED, null, "", null, null, List.of(), null, null);
        startAgent(json(rollout("r-1", RolloutState.PAUSED, forged)));

        assertOutContains("To retry a:?rm??x?? and continue", ctl("rollout"));
    }

    @Test
    void status_aborted_printsFailureDetailsAndCommandForRemainingMembers() throws IOException {
        RolloutMemberView failedMember = new RolloutMemberView(
                "2f",
                "etcd-2",
                FAILED,
                Phase.VERIFY,
                "Not healthy.",
                STARTED_AT,
                ENDED_AT,
                List.of(PASSED_GATE, FAILED_GATE),
                null,
                null);
        startAgent(json(rollout(
                        "r-1",
                        RolloutState.ABORTED,
                        FIRST_SUCCEEDED,
                        failedMember,
                        member(3, PENDING, null, ""),
                        member(4, SKIPPED, null, "Up to date."))
                .toBuilder()
                .ifRequired(true)
                .notes(List.of("etcd-5 joined."))
                .build()));

        assertEquals("""
                State: aborted.
                  1 of 3 members restarted, 1 failed, 1 skipped, 1 not attempted.
                  Requested at 2026-11-23T03:00:00Z by uid 0 with --if-required
                  +  etcd-1  succeeded  12.0s
                  x  etcd-2  failed     12.0s  Not healthy.
                  .  etcd-3  pending
                  -  etcd-4  skipped           Up to date.
                Note: etcd-5 joined.
                Failed gates on etcd-2:
                  others-healthy  etcd-3 is unreachable.
                Next:
                  To see what to do, run on etcd-2: etcd-agentctl health
                  To plan a rollout for the remaining members: etcd-agentctl rolling-restart --members 2f,3f \
                --if-required --dry-run
                """, ctl("rollout").out());
    }

    @Test
    void status_pausedByRefusal_suggestsDryRunOnThatMember() throws IOException {
        RolloutMemberView refused = new RolloutMemberView(
                "2f", "etcd-2", FAILED, Phase.CHECK, "", STARTED_AT, ENDED_AT, List.of(FAILED_GATE), null, null);
        startAgent(json(pausedAutomatically(refused, member(3, PENDING, null, ""))));

        assertOutContains("""
                Next:
                  To see what to do, run on etcd-2: etcd-agentctl restart --dry-run
                  To retry etcd-2 and continue: etcd-agentctl rollout resume
                  To abort: etcd-agentctl rollout abort
                """, ctl("rollout"));
    }

    @Test
    void status_pausedByMemberThatNeverBegan_pointsToThatMember() throws IOException {
        startAgent(json(pausedAutomatically(SECOND_PENDING, member(3, PENDING, null, ""))));

        assertOutContains("""
                Next:
                  To find the cause, run on etcd-2: etcd-agentctl health
                  To continue: etcd-agentctl rollout resume
                """, ctl("rollout"));
    }

    @Test
    void status_pausedByStoppedService_pointsToHistoryOfThatMember() throws IOException {
        startAgent(json(pausedAutomatically(FIRST_SUCCEEDED, SECOND_PENDING)));

        assertOutContains("""
                Next:
                  To see how to start it, run on etcd-1: etcd-agentctl history --last-failed
                  To continue: etcd-agentctl rollout resume
                """, ctl("rollout"));
    }

    @Test
    void status_pausedByFailure_beginsWithStateOfMember() throws IOException {
        RolloutMemberView failed = new RolloutMemberView(
                "2f", "etcd-2", FAILED, Phase.VERIFY, "", STARTED_AT, ENDED_AT, List.of(), null, null);
        startAgent(json(pausedAutomatically(failed, member(3, PENDING, null, "")).toBuilder()
                .notice(Notice.of("Paused.").withDetail("etcd-2 is down."))
                .build()));

        String out = ctl("rollout").out();

        assertTrue(
                out.startsWith(
                        "etcd-2 is down.\n  Rolling restart was paused automatically: 0 of 2 members restarted.\n"),
                out);
    }

    @Test
    void rollingRestart_longMessageOnTerminal_isBrokenAndRedrawn() throws IOException {
        tty = true;
        columns = 50;
        RolloutView stopping = rollout(
                "r-1", RolloutState.RUNNING, member(1, RUNNING, Phase.STOP, "stopping etcd, which may take some time"));
        startAgent(json(202, stopping), lines(stopping, FINISHED));

        String out = ctl("rolling-restart", "-y").out();

        assertTrue(out.contains(" take some time\n\u001b[?7h\u001b[?7l\u001b[4A"), out);
    }

    private static RolloutView pausedAutomatically(RolloutMemberView... members) {
        return rollout("r-1", RolloutState.PAUSED, members).toBuilder()
                .pause(new RolloutPause(null, "", ENDED_AT))
                .build();
    }

    @Test
    void status_defragmentation_printsFreedSpace() throws IOException {
        startAgent(json(
                rollout("r-1", RolloutState.SUCCEEDED, defragmentedMember(28 << 20), defragmentedMember(41 << 20))));

        CtlResult result = ctl("rollout");

        assertOutContains("freed 12.0 MiB (40.0 MiB -> 28.0 MiB)", result);
        assertOutContains("freed nothing (40.0 MiB -> 41.0 MiB)", result);
    }

    private static RolloutMemberView defragmentedMember(long bytesAfter) {
        return new RolloutMemberView(
                "1f",
                "etcd-1",
                SUCCEEDED,
                Phase.CLEANUP,
                "",
                STARTED_AT,
                ENDED_AT,
                List.of(),
                new DbSizeChange(40 << 20, bytesAfter),
                null);
    }

    @Test
    void statusAndHistory_escapeControlSequencesInAllFields() throws IOException {
        String text = "\u001b]0;x\u0007";
        RolloutView rollout = RolloutView.builder(text, RolloutKind.RESTART, text, text)
                .state(RolloutState.PAUSED)
                .notice(Notice.of(text).withDetail(text).withNext(NextStep.forCaller(text, text)))
                .reason(text)
                .pause(new RolloutPause(text, text, text))
                .notes(List.of(text))
                .members(List.of(member(1, RUNNING, Phase.STOP, text), member(2, FAILED, Phase.STOP, text)))
                .build();
        String time = ResponseFixtures.STARTED_AT;
        HistoryEntry entry = new HistoryEntry(
                text, RequestKind.UPGRADE, text, RequestOutcome.PAUSED, text, text, time, null, 1, List.of());
        startAgent(json(rollout), json(new HistoryView("e1", time, List.of(entry), List.of())));

        for (CtlResult result : List.of(ctl("rollout"), ctl("history"))) {
            assertEquals(0, assertOutContains("\\u001b]0;x\\u0007", result));
            assertFalse(result.out().contains("\u001b"), result.out());
        }
    }

    @Test
    void rollingRestart_prompt_namesMembersInOrder() throws IOException {
        input = "n";
        RolloutView plan = rollout("", RolloutState.PLANNED, SECOND_PENDING, member(1, PENDING, null, ""));
        startAgent(
                json(200, plan),
                json(
                        200,
                        plan.toBuilder()
                                .ifRequired(true)
                                .members(List.of(SECOND_PENDING))
                                .build()));

        assertErrContains("Restart etcd-2, etcd-1, one at a time? [y/N]", ctl("rolling-restart"));
        assertErrContains("Restart etcd-2, if required? [y/N]", ctl("rolling-restart", "--if-required"));
    }
}
