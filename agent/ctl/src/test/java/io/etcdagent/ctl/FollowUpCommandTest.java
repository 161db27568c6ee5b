package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Passes a printed follow-up command through a real shell, and checks the request that it sends. */
@Timeout(60)
class FollowUpCommandTest extends CtlFixture {

    private static GateView failedGate(String name, @Nullable RetryOption retry) {
        return new GateView(name, false, false, "Evidence.", "Remedy", List.of(), false, retry, null, null, null);
    }

    private static Script operationResponse(OperationState state, GateView... gates) {
        return FakeAgent.json(
                ResponseFixtures.operation(OperationKind.REBUILD, state, Phase.CHECK, "Finished.", gates));
    }

    private OperationRequest runFollowUp(Script response, String... arguments) throws Exception {
        FakeAgent agent = startAgent(response, operationResponse(OperationState.SUCCEEDED));
        CtlResult result = ctl(arguments);
        String output = (result.out() + result.err()).strip();
        String printedCommand = output.substring(output.lastIndexOf(": etcd-agentctl ") + ": etcd-agentctl ".length());
        Process shell = new ProcessBuilder("sh", "-c", "printf '%s\\n' " + printedCommand).start();
        String shellArguments = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (shellArguments.contains("TEXT")) {
            assertEquals(2, ctl(shellArguments.lines().toArray(String[]::new)).exitCode(), "pasted as it is");
        }
        assertEquals(
                0,
                ctl(shellArguments.replace("TEXT", "my reason").lines().toArray(String[]::new))
                        .exitCode(),
                printedCommand);
        return Messages.read(agent.requests().get(1).body().getBytes(StandardCharsets.UTF_8), OperationRequest.class);
    }

    @Test
    void retry_keepsOptionsAndAddsRetryOptions() throws Exception {
        OperationRequest request = runFollowUp(
                operationResponse(
                        OperationState.REFUSED,
                        failedGate("no-alarm", RetryOption.override(GateId.NO_ALARM)),
                        ResponseFixtures.LOSS),
                "--timeout=20s",
                "restore",
                "--accept-loss=etcd-2",
                "--override=intact-data",
                "--reason=--dry-run; \"lost\"",
                "--settle",
                "5s",
                "--",
                "--it's a $(backup).db");

        assertEquals(
                OperationRequest.newCluster("--it's a $(backup).db")
                        .withAcceptLoss(List.of("MEMBERS"))
                        .withOverrides(List.of("intact-data", "no-alarm"))
                        .withReason("my reason")
                        .withSettleSeconds(5.0),
                request);
    }

    @Test
    void retry_requestRefusedImmediately_isPrinted() throws Exception {
        List<GateView> gates = List.of(
                failedGate("quorum-after-stop", new RetryOption("--allow-outage", null)),
                failedGate("caught-up", RetryOption.override(GateId.CAUGHT_UP)));
        Script refusal = FakeAgent.problem(409, Problem.of("urn:x", "Refused", 409, "refused", gates));

        assertEquals(
                OperationRequest.of(OperationKind.RESTART)
                        .withIfRequired(true)
                        .withAllowOutage(true)
                        .withOverrides(List.of("caught-up"))
                        .withReason("my reason"),
                runFollowUp(refusal, "restart", "--if-required"));
    }

    @Test
    void rebuild_dryRun_printsRealCommandWithoutNames() throws Exception {
        assertEquals(
                OperationRequest.newCluster("b.db").withAcceptLoss(List.of("MEMBERS")),
                runFollowUp(
                        operationResponse(OperationState.REFUSED, ResponseFixtures.LOSS),
                        "restore",
                        "--dry-run",
                        "b.db"));
    }

    @Test
    void retry_gateWithoutRetryOption_isNotPrinted() throws Exception {
        startAgent(operationResponse(
                OperationState.REFUSED,
                failedGate("no-quorum", null),
                failedGate("no-alarm", RetryOption.override(GateId.NO_ALARM))));

        assertFalse(ctl("rebuild").out().contains("--override"));
    }
}
