package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.AuditLog;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Request;
import io.etcdagent.daemon.api.http.Response;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.api.http.Router;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.Routes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

final class LogAccessTest {

    private static final OperationEvent PROGRESS = Samples.event(1, "starting etcd");

    private final FakeAgentApi api = new FakeAgentApi();

    @Test
    void diagnosis_observer_getsFindingsWithoutLogLines() {
        String body = diagnosis(Role.OBSERVE);

        assertFalse(body.contains(Samples.LOG_LINE), body);
        assertTrue(body.contains(LogAccess.WITHHELD), body);
        assertEquals(diagnosis(Role.INSPECT).replace(Samples.LOG_LINE, LogAccess.WITHHELD), body);
    }

    @Test
    void events_observer_getsEveryEventWithoutOutput() throws ApiException {
        api.pastEvents = List.of(PROGRESS, outputEvent("upgrade: token=secret"));

        assertEquals(List.of(PROGRESS, outputEvent(LogAccess.WITHHELD)), events(Role.OBSERVE));
    }

    @ParameterizedTest
    @EnumSource(names = {"OBSERVE", "INSPECT"})
    void history_prefixOfUndelete_isOnlyForThoseWhoMayReadKeys(Role role) {
        String body = ((Response.Document) get(Routes.HISTORY, role)).body();

        assertTrue(body.contains("\"kind\":\"undelete\""), body);
        assertEquals(role == Role.INSPECT, body.contains("/users/ann"), body);
    }

    @ParameterizedTest
    @EnumSource(names = {"INSPECT", "OPERATE"})
    void logsAndOutput_higherRoles_areComplete(Role role) throws ApiException {
        api.pastEvents = List.of(PROGRESS, outputEvent("upgrade: token=secret"));

        assertEquals(api.pastEvents, events(role));
        assertFalse(diagnosis(role).contains(LogAccess.WITHHELD));
    }

    private static OperationEvent outputEvent(String output) {
        return new OperationEvent(2, Samples.TIME, 2, PROGRESS.operation(), output, true);
    }

    private String diagnosis(Role role) {
        return ((Response.Document) get(Routes.DIAGNOSIS, role)).body();
    }

    private List<Record> events(Role role) throws ApiException {
        List<Record> events = new ArrayList<>();
        Response.Events<?> response =
                (Response.Events<?>) get(Routes.operation(Samples.OPERATION_ID) + Routes.EVENTS, role);
        response.source().subscribe(new Response.Subscriber<Record>() {
            @Override
            public void onNext(Record event) {
                events.add(event);
            }

            @Override
            public void onComplete() {}
        });
        return events;
    }

    private Response get(String path, Role role) {
        return new Router(api.routes(), "try sudo", new AuditLog(System::nanoTime))
                .handle(new Request("GET", path, Map.of(), "", Optional.empty(), new Caller("uid=7", role)));
    }
}
