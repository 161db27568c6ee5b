package io.etcdagent.simulation.operator;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.CtlFixture;
import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.daemon.health.advice.RepairPlannerTest;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Follows the steps of every enumerated plan of m1 from their values to the lines that an operator would paste. */
@Tag("ci")
class SpelledStepsTest extends CtlFixture {

    private static final Map<Spelling, Set<List<Step>>> PLANS = RepairPlannerTest.enumeratePlans();
    private static final Pattern HOST_OPTION = Pattern.compile(" --host (\\S+)( --cacert ca.pem)?");

    private static AgentHost host(String name, @Nullable String address) {
        return new AgentHost(Optional.ofNullable(address), name, new SshTransport("ssh://unused"), Duration.ZERO);
    }

    /** Returns the client for a value of {@code --host}, in which each address has the name of its host. */
    private static RemoteSteps client(String addresses) {
        List<AgentHost> hosts = addresses.isEmpty()
                ? List.of(host("m1", null))
                : Stream.of(addresses.split(","))
                        .map(address -> host(name(address), address))
                        .toList();
        AgentHost origin =
                hosts.stream().filter(host -> host.isKnownAs("m1")).findFirst().orElseThrow();
        return new RemoteSteps(origin, hosts, addresses.startsWith("https") ? " --cacert ca.pem" : "", false);
    }

    private static String name(String address) {
        return URI.create(address).getHost();
    }

    private static NextStep send(NextStep step) {
        return assertDoesNotThrow(() -> Messages.read(Messages.toBytes(step), NextStep.class));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "ssh://m1",
                "https://m1:2390",
                "ssh://m2,ssh://m1",
                "ssh://m1,ssh://op@m2,ssh://m3",
                "https://m3:2390,https://m2:2390,https://m1:2390"
            })
    void everyStep_anyPlatformAndHostOption_keepsHostsSourceAndDryRun(String addresses) {
        RemoteSteps client = client(addresses);
        PLANS.forEach((spelling, plans) -> plans.stream()
                .flatMap(List::stream)
                .distinct()
                .forEach(step -> {
                    NextStep spelled = send(spelling.spell(step));
                    List<NextStep> printed = client.apply(List.of(spelled));

                    // The hosts of a list are in the command, and are not where it runs.
                    assertEquals(hasOwnList(step) ? Place.HOST_LIST : step.place(), spelled.where());
                    for (NextStep line : printed) {
                        assertEquals(step.condition(), line.condition());
                        assertEquals(
                                hasOwnList(step) ? withoutHostOption(spelled) : String.valueOf(spelled.command()),
                                withoutHostOption(line));
                    }
                    if (!spelled.isManual()) {
                        assertEquals(
                                expectedHosts(step, client),
                                printed.stream()
                                        .flatMap(line -> hostsOf(line, client))
                                        .toList(),
                                printed::toString);
                        assertKeepsDryRunAndSource(step, spelled);
                    }
                }));
    }

    private static boolean hasOwnList(Step step) {
        return step.place().kind() == Place.Kind.HOST_LIST
                && !step.place().hosts().isEmpty();
    }

    private static String withoutHostOption(NextStep step) {
        return HOST_OPTION.matcher(String.valueOf(step.command())).replaceAll("");
    }

    private static void assertKeepsDryRunAndSource(Step step, NextStep spelled) {
        for (OperationRequest request : step.operations()) {
            assertTrue(!request.dryRun() || spelled.is(new Operate(request)), spelled::text);
        }
        // A list chooses its own source, which is right only where the agent looks for the newest data too.
        boolean choosesSource = step.place().kind() == Place.Kind.WHOLE_CLUSTER
                && step.operations().get(0).backup() == null;
        assertTrue(!choosesSource || step.condition() == NextStep.Condition.QUORUM_LOST, spelled::text);
    }

    /** Returns the hosts of each command, with commas within a list, or the kind of a place that has no names. */
    private static List<String> expectedHosts(Step step, RemoteSteps client) {
        Place place = step.place();
        if ((place.kind() == Place.Kind.WHOLE_CLUSTER || hasOwnList(step))
                && client.hosts().size() > 1) {
            return List.of(client.hosts().stream().map(AgentHost::name).collect(Collectors.joining(",")));
        }
        return hasOwnList(step) ? List.of(String.join(",", place.hosts())) : names(place, "m1");
    }

    private static Stream<String> hostsOf(NextStep line, RemoteSteps client) {
        List<String> options = HOST_OPTION
                .matcher(String.valueOf(line.command()))
                .results()
                .map(option -> Stream.of(option.group(1).split(","))
                        .map(SpelledStepsTest::name)
                        .collect(Collectors.joining(",")))
                .distinct()
                .toList();
        String here = client.origin().address().isEmpty() ? "m1" : "the workstation";
        return (options.isEmpty() ? names(line.where(), here) : options).stream();
    }

    private static List<String> names(Place place, String here) {
        if (place.describe().isEmpty()) {
            return List.of(here);
        }
        return place.hosts().isEmpty() ? List.of(place.kind().name()) : place.hosts();
    }

    /** Returns the commands of the plans, and the forms that only gates, checks and operations suggest. */
    static Stream<Action.Ctl> ctlActions() {
        Stream<Action> planned = PLANS.values().stream()
                .flatMap(Set::stream)
                .flatMap(List::stream)
                .flatMap(step -> step.actions().stream());
        Stream<Action> others = Stream.of(
                Operate.of(OperationKind.DEFRAGMENT),
                new Operate(OperationRequest.of(OperationKind.RESTART).withAllowOutage(true)),
                new Operate(OperationRequest.newCluster("it's a $file.db").withDryRun(true)),
                StartRollout.DEFRAGMENT,
                StartRollout.RESTART_IF_REQUIRED,
                Call.of(Call.Kind.CANCEL, "op-1"),
                Call.of(Call.Kind.SHOW_OPERATION, "op-1"),
                Call.of(Call.Kind.PAUSE_ROLLOUT),
                Call.of(Call.Kind.RESUME_ROLLOUT),
                Call.of(Call.Kind.ABORT_ROLLOUT));
        return Stream.of(planned, others, Stream.<Action>of(Show.values()))
                .flatMap(actions -> actions)
                .flatMap(action -> action instanceof Action.Ctl ctl ? Stream.of(ctl) : Stream.empty())
                // The client rejects that placeholder, as it should.
                .filter(action -> !action.arguments().contains("ENDPOINT"))
                .distinct();
    }

    @ParameterizedTest
    @MethodSource("ctlActions")
    void everyCommand_splitByShell_sendsItsRequest(Action.Ctl action) throws IOException {
        FakeAgent agent = startAgent(FakeAgent.problem(409, Problem.of("urn:x", "Refused", 409, "refused", null)));
        List<String> words = Commands.run(List.of("sh", "-c", "printf '%s\\n' " + action.line()))
                .lines()
                .skip(1)
                .toList();

        CtlResult result = ctl(words.toArray(String[]::new));
        boolean prompts = result.err().contains("without a terminal");
        if (prompts) {
            result = ctl(Stream.concat(words.stream(), Stream.of("--yes")).toArray(String[]::new));
        }

        assertFalse(agent.requests().isEmpty(), result.err());
        String body = agent.requests().get(0).body();
        if (action instanceof StartRollout rollout) {
            RolloutRequest expected = switch (rollout) {
                case RESTART -> RolloutRequest.of(RolloutKind.RESTART);
                case RESTART_IF_REQUIRED ->
                    RolloutRequest.of(RolloutKind.RESTART).withIfRequired(true);
                case DEFRAGMENT -> RolloutRequest.of(RolloutKind.DEFRAGMENT);
            };
            assertEquals(Messages.toJson(expected), body);
        } else if (action instanceof Operate operate) {
            assertEquals(Messages.toJson(operate.request()), body);
            assertEquals(new Command.Operation(operate.request(), prompts), simulated(action));
        } else if (action instanceof Call call && call.kind() == Call.Kind.UNLOCK) {
            assertEquals(Messages.toJson(((Command.Unlock) simulated(action)).request()), body);
        }
    }

    private static Command simulated(Action.Ctl action) {
        return Invocation.of(NextStep.forUnit(Place.HERE, "", action)).get(0).command();
    }
}
