package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.FAILED_GATE;
import static io.etcdagent.ctl.ResponseFixtures.operation;
import static io.etcdagent.ctl.ResponseFixtures.rollout;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.RecordedRequest;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks which requests a command line sends. */
final class RequestTest extends CtlFixture {

    static Stream<Arguments> requestBodies() {
        OperationRequest restart = OperationRequest.of(OperationKind.RESTART);
        OperationRequest rebuild = OperationRequest.of(OperationKind.REBUILD);
        RolloutRequest rollingRestart = RolloutRequest.of(RolloutKind.RESTART);
        return Stream.of(
                arguments("restart", restart),
                arguments(
                        "restart --reason 'new certificates' --settle 2s --override no-alarm",
                        restart.withReason("new certificates")
                                .withSettleSeconds(2.0)
                                .withOverrides(List.of("no-alarm"))),
                arguments("restart --if-required", restart.withIfRequired(true)),
                arguments(
                        "stop --dry-run",
                        OperationRequest.of(OperationKind.STOP).withDryRun(true)),
                arguments(
                        "start --settle 30s --override settled --reason test",
                        OperationRequest.of(OperationKind.START)
                                .withSettleSeconds(30.0)
                                .withOverrides(List.of("settled"))
                                .withReason("test")),
                arguments(
                        "defragment --allow-outage",
                        OperationRequest.of(OperationKind.DEFRAGMENT).withAllowOutage(true)),
                arguments(
                        "recover --dry-run",
                        OperationRequest.of(OperationKind.RECOVER).withDryRun(true)),
                arguments(
                        "recover --settle 2500ms --accept-loss etcd-1 --reason test",
                        OperationRequest.of(OperationKind.RECOVER)
                                .withSettleSeconds(2.5)
                                .withAcceptLoss(List.of("etcd-1"))
                                .withReason("test")),
                arguments(
                        "restore --dry-run b.db",
                        OperationRequest.newCluster("b.db").withDryRun(true)),
                arguments(
                        "rebuild --accept-loss a,b --override intact-data --reason test",
                        rebuild.withAcceptLoss(List.of("a", "b"))
                                .withOverrides(List.of("intact-data"))
                                .withReason("test")),
                arguments(
                        "alarms clear -y --keep-revisions 1000 --reason test",
                        OperationRequest.of(OperationKind.CLEAR_ALARM)
                                .withKeepRevisions(1000L)
                                .withReason("test")),
                arguments("rolling-restart --dry-run", rollingRestart.withDryRun(true)),
                arguments(
                        "rolling-restart --if-required --dry-run",
                        rollingRestart.withIfRequired(true).withDryRun(true)),
                arguments("rolling-restart -y --detach --reason test", rollingRestart.withReason("test")),
                arguments(
                        "rolling-restart -y --members 'etcd-1, 2f' --settle 10s",
                        rollingRestart.withMembers(List.of("etcd-1", "2f")).withSettleSeconds(10.0)),
                arguments(
                        "defragment --if-required",
                        OperationRequest.of(OperationKind.DEFRAGMENT).withIfRequired(true)),
                arguments(
                        "defragment --cluster --if-required --yes",
                        RolloutRequest.of(RolloutKind.DEFRAGMENT).withIfRequired(true)),
                arguments(
                        "defragment --cluster --dry-run --reason test",
                        RolloutRequest.of(RolloutKind.DEFRAGMENT)
                                .withDryRun(true)
                                .withReason("test")),
                arguments("accept-rollback --reason test", new AcceptRollbackRequest("test", null)),
                arguments("accept-rollback --accept-loss a", new AcceptRollbackRequest(null, List.of("a"))),
                arguments("unlock op-8 --reason test", new UnlockRequest("op-8", "test", false)),
                arguments("unlock op-8 --force --reason test", new UnlockRequest("op-8", "test", true)),
                arguments("reboot-lock guard --job restart", new GuardRequest(GuardRequest.Job.RESTART, false)),
                arguments("reboot-lock guard --job reboot --no-wait", new GuardRequest(GuardRequest.Job.REBOOT, true)),
                arguments("backup now", BackupRequest.CREATE),
                arguments("backup verify", BackupRequest.VERIFY));
    }

    @ParameterizedTest
    @MethodSource("requestBodies")
    void options_areSentInRequestBody(String commandLine, Record expected) throws IOException {
        FakeAgent agent = startAgent(ResponseFixtures.REFUSAL)
                .always(Routes.HEALTH, FakeAgent.json(ResponseFixtures.healthyReport()));

        assertEquals(ExitCode.REFUSED.code(), ctl(CtlRun.split(commandLine)).exitCode());

        assertEquals(List.of(Messages.toJson(expected)), bodies(agent));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            health                                   | /v1/health?fresh=true
            get /\\x00                               | /v1/keys/%2F%00
            keys /a\\\\b\\x01                        | /v1/keys?prefix=%2Fa%5Cb%01
            keys --consistency=s --rev 7 --keys-only | /v1/keys?consistency=s&prefix=&revision=7&keysOnly=true
            leases --consistency=s                   | /v1/leases?consistency=s
            prefixes /x                                | /v1/prefixes?prefix=%2Fx
            prefixes --depth 3                         | /v1/prefixes?prefix=&depth=3
            snapshot etcd.db --from etcd-2           | /v1/snapshot?member=etcd-2
            """)
    void options_areSentInRequestTarget(String commandLine, String target) throws IOException {
        FakeAgent agent = startAgent(ResponseFixtures.REFUSAL);
        if (commandLine.startsWith("snapshot")) {
            agent.always(Routes.HEALTH, FakeAgent.json(ResponseFixtures.healthyReport()))
                    .always(
                            Routes.BACKUPS,
                            FakeAgent.json(new BackupsView("/b", null, null, List.of(), null, null, null, null, 0)));
        }

        ctl(CtlRun.split(commandLine));

        assertEquals(
                List.of(target),
                agent.requests().stream().map(RecordedRequest::target).toList());
    }

    @Test
    void rolloutPause_sendsIdOfCurrentRollout() throws IOException {
        FakeAgent agent = startAgent(FakeAgent.json(rollout("r-1", RolloutState.RUNNING)));

        ctl("rollout", "pause", "--reason", "test");

        assertEquals(List.of("", Messages.toJson(new RolloutChangeRequest("r-1", "test"))), bodies(agent));
    }

    @ParameterizedTest
    @CsvSource({
        "recover,y,true",
        "recover,YES,true",
        "recover,'yes, but',false",
        "recover,'',false",
        "alarms clear,y,true",
        "alarms clear,n,false"
    })
    void prompt_sendsRealRequestOnlyIfConfirmed(String commandLine, String response, boolean confirmed)
            throws IOException {
        FakeAgent agent = startAgent(
                FakeAgent.json(operation(OperationKind.RECOVER, OperationState.SUCCEEDED, Phase.CHECK, "Done.")));
        input = response;

        assertEquals(confirmed ? 0 : 1, ctl(CtlRun.split(commandLine)).exitCode());

        assertEquals(confirmed ? List.of(true, false) : List.of(true), dryRunFlags(agent));
    }

    @ParameterizedTest
    @ValueSource(strings = {"recover", "alarms clear", "rebuild"})
    void prompt_dryRunRefused_isSkipped(String commandLine) throws IOException {
        FakeAgent agent = startAgent(FakeAgent.json(
                operation(OperationKind.RECOVER, OperationState.REFUSED, Phase.CHECK, "Refused.", FAILED_GATE)));
        input = "y";

        CtlResult result = ctl(CtlRun.split(commandLine));

        assertEquals(3, result.exitCode());
        assertEquals("", result.err());
        assertEquals(List.of(true), dryRunFlags(agent));
    }

    @Test
    void prompt_nothingToDo_isSkipped() throws IOException {
        FakeAgent agent = startAgent(FakeAgent.json(ResponseFixtures.successfulDryRun(null, /* skipped= */ true)));
        input = "y";

        assertEquals(0, ctl("join", "http://10.0.0.1:2379").exitCode());

        assertEquals(List.of(true), dryRunFlags(agent));
    }

    @Test
    void join_confirmed_sendsClusterIdOfDryRun() throws IOException {
        FakeAgent agent = startAgent(FakeAgent.json(ResponseFixtures.successfulDryRun("2a", /* skipped= */ false)));
        input = "y";

        ctl("join", "http://10.0.0.1:2379");

        assertEquals(
                Messages.toJson(OperationRequest.of(OperationKind.JOIN)
                        .withEndpoint("http://10.0.0.1:2379")
                        .withCluster("2a")),
                bodies(agent).get(1));
    }

    @ParameterizedTest
    @CsvSource({
        "rebuild,'etcd-3, etcd-2',true",
        "rebuild,etcd-2,false",
        "rebuild,'',false",
        "recover,etcd-2 etcd-3,true",
        "recover,y,false",
        "recover --yes,etcd-2 etcd-3,false",
        "join http://10.0.0.1:2379,'etcd-2,etcd-3',true",
        "accept-rollback,'etcd-2,etcd-3',true",
        "accept-rollback,yes,false"
    })
    void lossPrompt_sendsConsentOnlyIfAllNamesAreTyped(String commandLine, String response, boolean accepted)
            throws IOException {
        FakeAgent.Script refusal = commandLine.equals("accept-rollback")
                ? FakeAgent.problem(409, Problem.of("urn:x", "Refused", 409, "refused", List.of(ResponseFixtures.LOSS)))
                : FakeAgent.json(operation(
                        OperationKind.REBUILD, OperationState.REFUSED, Phase.CHECK, "No.", ResponseFixtures.LOSS));
        FakeAgent agent = startAgent(refusal);
        input = response;

        ctl(CtlRun.split(commandLine));

        assertEquals(
                accepted ? List.of(false, true) : List.of(false),
                bodies(agent).stream()
                        .map(body -> body.contains("\"acceptLoss\":[\"etcd-2\",\"etcd-3\"]"))
                        .toList());
    }

    @ParameterizedTest
    @ValueSource(strings = {"y", "op-8 now", ""})
    void forcedUnlock_wrongIdTyped_sendsNoUnlockRequest(String response) throws IOException {
        FakeAgent agent = startAgent(FakeAgent.json(new LockView(null, List.of(), null)));
        input = response;

        assertEquals(1, ctl("unlock", "op-8", "--force", "--reason", "test").exitCode());

        assertEquals(
                List.of("GET"),
                agent.requests().stream().map(RecordedRequest::method).toList());
    }

    private static List<String> bodies(FakeAgent agent) {
        return agent.requests().stream().map(RecordedRequest::body).toList();
    }

    private static List<Boolean> dryRunFlags(FakeAgent agent) {
        return bodies(agent).stream()
                .map(body -> body.contains("\"dryRun\":true"))
                .toList();
    }
}
