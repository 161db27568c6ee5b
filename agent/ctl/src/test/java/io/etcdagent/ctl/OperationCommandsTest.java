package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.event;
import static io.etcdagent.ctl.ResponseFixtures.operation;
import static io.etcdagent.ctl.ResponseFixtures.problem;
import static io.etcdagent.protocol.OperationKind.RESTART;
import static io.etcdagent.protocol.OperationState.FAILED;
import static io.etcdagent.protocol.OperationState.RUNNING;
import static io.etcdagent.protocol.OperationState.SUCCEEDED;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static io.etcdagent.protocol.client.FakeAgent.lines;
import static io.etcdagent.protocol.client.FakeAgent.truncatedLines;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

final class OperationCommandsTest extends CtlFixture {

    private static final Script ACCEPTED = json(202, operation(RESTART, RUNNING, Phase.QUEUE, ""));
    private static final OperationEvent QUEUED = notable(2, Phase.QUEUE, "waiting for the lock");
    private static final OperationEvent STOPPING = event(4, RESTART, RUNNING, Phase.STOP, "stopping etcd");
    private static final OperationEvent FINISHED = event(60, RESTART, SUCCEEDED, Phase.CLEANUP, "Restarted.");
    private static final String PROGRESS = """
              waiting for the lock
            Stopping etcd.
            Restarted.
            """;

    @Test
    void restart_repeatedMessage_isPrintedOnce() throws IOException {
        startAgent(
                ACCEPTED,
                lines(QUEUED, event(3, RESTART, RUNNING, Phase.QUEUE, "waiting for the lock"), STOPPING, FINISHED));

        assertEquals(new CtlResult(0, PROGRESS, ""), ctl("restart"));
    }

    @Test
    void restart_bookkeeping_isShownOnlyOnRequest() throws IOException {
        Script events = lines(
                event(1, RESTART, RUNNING, Phase.QUEUE, "accepted"),
                QUEUED,
                event(3, RESTART, RUNNING, Phase.RESCUE_TIMER, "arming"),
                STOPPING,
                event(5, RESTART, RUNNING, Phase.CLEANUP, "removing"),
                FINISHED);
        startAgent(
                ACCEPTED,
                events,
                ACCEPTED,
                events,
                json(new HistoryView("e1", ResponseFixtures.STARTED_AT, List.of(), List.of())),
                json(FINISHED.operation()),
                events);

        assertEquals(new CtlResult(0, PROGRESS, ""), ctl("restart"));
        assertEquals(PROGRESS, ctl("restart", "-o", "json").err());
        CtlResult full = ctl("history", "op-7");
        List.of("by uid 0", "accepted", "arming", "removing").forEach(text -> assertOutContains(text, full));
    }

    @Test
    void restart_delays_areShown() throws IOException {
        OperationView waiting = operation(RESTART, RUNNING, Phase.VERIFY, "no-alarm", ResponseFixtures.SOFT_GATE);
        startAgent(
                ACCEPTED,
                lines(
                        new OperationEvent(5, ResponseFixtures.STARTED_AT, 0, waiting, null, true),
                        event(6, RESTART, RUNNING, Phase.CLEANUP, "removing"),
                        notable(7, Phase.CLEANUP, "retrying"),
                        FINISHED));

        CtlResult result = ctl("restart");

        assertOutContains("not ready yet: NOSPACE is active.", result);
        assertOutContains("retrying", result);
    }

    @Test
    void restart_agentRestarting_resubmitsRequest() throws IOException {
        startAgent(
                FakeAgent.problem(503, ResponseFixtures.problem(503, "restarting", "The agent is restarting.")),
                FakeAgent.problem(503, ResponseFixtures.problem(503, "not-ready", "The agent is starting.")),
                ACCEPTED,
                lines(QUEUED, STOPPING, FINISHED));

        assertEquals(new CtlResult(0, PROGRESS, "The agent is restarting. Waiting for the agent.\n"), ctl("restart"));
    }

    @Test
    void restart_jsonOutput_printsResultAndLeavesProgressToStandardError() throws IOException {
        startAgent(ACCEPTED, lines(QUEUED, STOPPING, FINISHED));

        assertEquals(
                new CtlResult(0, Messages.toPrettyJson(FINISHED.operation()) + "\n", PROGRESS),
                ctl("restart", "-o", "json"));
    }

    @Test
    void restart_connectionLost_reconnectsAndSkipsReplayedEvents() throws IOException {
        startAgent(
                ACCEPTED,
                truncatedLines(QUEUED, STOPPING),
                FakeAgent.problem(503, problem(503, "unavailable", "No quorum.")),
                lines(QUEUED, STOPPING, FINISHED));

        CtlResult result = ctl("restart");

        assertEquals(PROGRESS, result.out());
        assertErrContains("Reconnecting for up to 10m00s.", result);
        assertEquals(0, assertErrContains("Reconnected to the agent.", result));
    }

    @Test
    void restart_operationUnknownAfterReconnect_reportsUnknownResult() throws IOException {
        startAgent(
                ACCEPTED,
                truncatedLines(STOPPING),
                FakeAgent.problem(404, problem(404, "not-found", "No such operation.")));

        CtlResult result = ctl("restart");

        assertErrContains("Result unknown", result);
        assertEquals(6, assertErrContains(": etcd-agentctl health\n", result));
    }

    @Test
    void restart_controlCharactersInResult_areEscaped() throws IOException {
        startAgent(json(operation(RESTART, FAILED, Phase.STOP, "a\u001b[2Jb\nc\u009bd")));

        assertEquals(new CtlResult(1, "a\\u001b[2Jb c\\u009bd\n", ""), ctl("restart"));
    }

    @Test
    void restart_dryRunWithoutGates_printsOnlyResult() throws IOException {
        startAgent(json(operation(RESTART, SUCCEEDED, Phase.QUEUE, "No restart is required.")));

        assertEquals(new CtlResult(0, "No restart is required.\n", ""), ctl("restart", "--if-required", "--dry-run"));
    }

    @Test
    void restart_unusableCommand_stopsNothing() throws IOException {
        FakeAgent agent = startAgent(ACCEPTED);

        assertEquals(2, assertErrContains("A command must follow --", ctl("restart", "true")));
        assertEquals(2, assertErrContains("Command not found", ctl("restart", "--", "no-such-program")));
        assertEquals(2, assertErrContains("needs --reboot", ctl("restart", "--if-required", "--", "true")));
        assertEquals(2, assertErrContains("Add -y to confirm", ctl("restart", "--reboot")));
        assertEquals(List.of(), agent.requests());
    }

    @Test
    void restart_commandAndHostsOnlyInVariable_isRefused() {
        for (String hosts : List.of("ssh://e1.invalid", "ssh://e1.invalid,ssh://e2.invalid")) {
            environment.put("ETCD_AGENTCTL_HOST", hosts);

            assertEquals(2, assertErrContains("unclear where the command should run", ctl("restart", "--", "true")));
        }
    }

    @Test
    void everyCommand_notReadOnly_acceptsYes() {
        Pattern readOnly =
                Pattern.compile("health|members|diagnose|lock|history|keys|get|prefixes|leases|completion|help|version"
                        + "|alarms( list)?|backup( list| verify)?|rollout( status| watch)?|(db|wal|reboot-lock)( .*)?");

        commands()
                .forEach((name, command) -> assertEquals(
                        !readOnly.matcher(name).matches(),
                        command.getCommandSpec().optionsMap().containsKey("--yes"),
                        name));
    }

    private static OperationEvent notable(long sequence, Phase phase, String message) {
        return new OperationEvent(
                sequence, ResponseFixtures.STARTED_AT, 0, operation(RESTART, RUNNING, phase, message), null, false);
    }
}
