package io.etcdagent.simulation.operator;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.CtlFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that the simulated operator sends the same requests as etcd-agentctl. */
class SimulatedCommandsTest extends CtlFixture {

    private static final Pattern ARGUMENT = Pattern.compile("'[^']*'|\\S+");

    private CtlResult run(String line) {
        return ctl(ARGUMENT.matcher(line)
                .results()
                .skip(1)
                .map(match -> match.group().replace("'", ""))
                .toArray(String[]::new));
    }

    private static Command parse(String line) {
        return CommandParser.parse(line).command();
    }

    private FakeAgent startRefusingAgent(GateView... gates) throws IOException {
        return startAgent(FakeAgent.problem(409, Problem.of("urn:x", "Refused", 409, "refused", List.of(gates))));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "restart --if-required --allow-outage",
                "stop --dry-run",
                "start",
                "defragment",
                "alarms clear --yes",
                "recover --accept-loss host1",
                "rebuild --dry-run",
                "restore a.db --dry-run",
                "rebuild --override intact-data --accept-loss host2,host3 --reason lost",
                "join http://host1:2379 --replace host3 --yes",
                "remove 1f --yes --override host-lost --reason lost",
                "leave --yes",
                "unlock op-1 --force --reason 'host lost'",
                "accept-rollback --accept-loss host3"
            })
    void parse_mutatingCommand_matchesRequestOfClient(String arguments) throws IOException {
        FakeAgent agent = startRefusingAgent();
        String line = "etcd-agentctl " + arguments;

        run(line);

        assertEquals(agent.requests().get(0).body(), Messages.toJson(request(parse(line))));
    }

    private static Record request(Command command) {
        if (command instanceof Command.Operation operation) {
            assertFalse(operation.requiresConfirmation());
            return operation.request();
        }
        return command instanceof Command.Unlock unlock
                ? unlock.request()
                : ((Command.AcceptRollback) command).request();
    }

    @ParameterizedTest
    @ValueSource(strings = {"recover", "leave", "remove 1f", "join http://host1:2379", "alarms clear"})
    void parse_commandWithPrompt_requiresConfirmation(String arguments) {
        String line = "etcd-agentctl " + arguments;

        assertTrue(run(line).err().contains("without a terminal"));
        assertTrue(((Command.Operation) parse(line)).requiresConfirmation());
    }

    @Test
    void retry_matchesCommandThatClientPrints() throws IOException {
        GateView gate = new GateView(
                GateId.HOST_LOST.wireName(),
                false,
                false,
                "Evidence.",
                null,
                List.of(),
                false,
                RetryOption.override(GateId.HOST_LOST),
                null,
                null,
                null);
        startRefusingAgent(gate);
        String line = "etcd-agentctl remove 1f --yes";

        String printed = run(line).err().strip();

        assertEquals(
                printed.substring(printed.lastIndexOf("etcd-agentctl")).replace("TEXT", "confirmed"),
                RetryNextSteps.find(CommandParser.parse(line), List.of(gate))
                        .orElseThrow()
                        .command());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"etcd-agentctl repair", "etcd-agentctl start --now", "etcd-agentctl unlock op-1", "rm -r /data"})
    void parse_unknownCommand_throws(String line) {
        assertThrows(IllegalArgumentException.class, () -> parse(line));
    }
}
