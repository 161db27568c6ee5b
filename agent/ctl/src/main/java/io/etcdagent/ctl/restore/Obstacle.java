package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import java.util.List;
import java.util.Objects;

/**
 * Why the procedure cannot go on at one host.
 *
 * @param notice its steps are those of that host's agent; see {@link Host#adapt}
 * @param gates the failed gates, if any
 * @param hostMayBeDown false if anything shows that the host is up, such as a rejected login
 */
public record Obstacle(Host host, Notice notice, List<GateView> gates, boolean hostMayBeDown) {

    public Obstacle(Host host, Notice notice, List<GateView> gates) {
        this(host, notice, gates, /* hostMayBeDown= */ false);
    }

    Obstacle withDetail(String detail) {
        return new Obstacle(host, notice.withDetail(detail), gates, hostMayBeDown);
    }

    static Obstacle of(Host host, String message, NextStep... steps) {
        return new Obstacle(host, Notice.of(message).withNext(List.of(steps)), List.of());
    }

    /**
     * Describes an operation that has not succeeded. Its summary is replaced, because "Nothing was changed" is true
     * only for that host.
     *
     * @param outcome what follows the name of the host, such as "was not stopped"
     */
    static Obstacle of(Host host, String outcome, OperationView operation) {
        Notice notice = Objects.requireNonNullElse(operation.notice(), Notice.of(operation.message()));
        List<GateView> failed =
                operation.gates().stream().filter(gate -> !gate.passed()).toList();
        List<String> causes =
                notice.details().isEmpty() && failed.isEmpty() ? List.of(notice.summary()) : notice.details();
        return new Obstacle(host, new Notice(host.name() + " " + outcome + ".", causes, notice.next()), failed);
    }
}
