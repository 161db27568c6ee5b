package io.etcdagent.ctl.core;

import static java.net.HttpURLConnection.HTTP_BAD_GATEWAY;
import static java.net.HttpURLConnection.HTTP_BAD_REQUEST;
import static java.net.HttpURLConnection.HTTP_CONFLICT;
import static java.net.HttpURLConnection.HTTP_FORBIDDEN;
import static java.net.HttpURLConnection.HTTP_INTERNAL_ERROR;
import static java.net.HttpURLConnection.HTTP_UNAVAILABLE;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.StdioBridge;
import io.etcdagent.protocol.text.Color;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Why a command, or its part on one host, has not done what was asked. The text, the JSON and the exit status are all
 * derived from it.
 *
 * @param notice has its steps in the form for the caller's machine, as do the gates
 * @param response the problem that an agent has sent, or null if the client has found the failure
 */
public record Failure(
        ExitCode exitCode,
        Notice notice,
        List<GateView> gates,
        @Nullable Problem response) {

    public static final String PREFIX = "etcd-agentctl: ";

    public static Failure of(ExitCode exitCode, Notice notice) {
        return new Failure(exitCode, notice, List.of(), null);
    }

    /** Returns the failure of a request to the origin of {@code steps}. */
    public static Failure of(AgentException e, RemoteSteps steps) {
        if (e instanceof AgentProblemException problem) {
            Notice notice = withSudoHint(steps.apply(EtcdAgentCtl.toNotice(problem.problem())), e, steps.origin());
            return new Failure(exitCodeOf(problem), notice, steps.applyToGates(problem.gates()), problem.problem());
        }
        if (e instanceof AgentUnreachableException unreachable) {
            Reason reason = unreachable.reason();
            Notice notice = reason.isOnAgentHost() ? steps.apply(unreachable.notice()) : unreachable.notice();
            if (reason == Reason.SOCKET_MISSING && steps.origin().address().isEmpty()) {
                notice = notice.withDetail("If etcd runs on other hosts, use --host ssh://HOST.");
            }
            return of(ExitCode.UNREACHABLE, withSudoHint(notice, e, steps.origin()));
        }
        return of(
                ExitCode.UNREACHABLE,
                Notice.of(String.valueOf(e.getMessage()))
                        .withDetail(
                                "Check that the socket or address is correct and that etcd-agent and etcd-agentctl are the same version."));
    }

    private static ExitCode exitCodeOf(AgentProblemException e) {
        if (!e.gates().isEmpty()) {
            return ExitCode.REFUSED;
        }
        return switch (e.kind()) {
            case DENIED_BY_ETCD -> ExitCode.REFUSED;
            // Other 503 responses do not imply that etcd is unavailable. The agent may just be overloaded.
            case UNAVAILABLE, NOT_READY -> ExitCode.UNAVAILABLE;
            default -> e.problem().status() == HTTP_BAD_REQUEST ? ExitCode.USAGE : ExitCode.FAILED;
        };
    }

    private static Notice withSudoHint(Notice notice, AgentException e, AgentHost host) {
        return findSudoHint(e, host).map(notice::withDetail).orElse(notice);
    }

    /** Returns how to get root's role, if a login over SSH was denied a request. */
    public static Optional<String> findSudoHint(AgentException e, AgentHost host) {
        boolean denied = (e instanceof AgentProblemException problem
                        && problem.problem().status() == HTTP_FORBIDDEN
                        && problem.kind() != AgentProblemException.Kind.DENIED_BY_ETCD)
                || (e instanceof AgentUnreachableException unreachable
                        && unreachable.reason() == Reason.PERMISSION_DENIED);
        return denied && host.ssh().isPresent()
                ? Optional.of("Over SSH, sudo is used if it allows this without a password: 'etcd-agentctl "
                        + StdioBridge.COMMAND + "'.")
                : Optional.empty();
    }

    public Failure withNotice(Notice newNotice) {
        return new Failure(exitCode, newNotice, gates, response);
    }

    /** Returns the lines for standard error. A refusal is an answer, and so does not name the program as an error does. */
    public List<String> format() {
        return exitCode == ExitCode.REFUSED && (response == null || !gates.isEmpty())
                ? NoticeLayout.format(notice, Color.YELLOW, gates)
                : NoticeLayout.format(
                        new Notice(PREFIX + notice.summary(), notice.details(), notice.next()), Color.PLAIN);
    }

    /** Returns the failure in the API's form. What the client has found gets a type for its exit status. */
    Problem toProblem() {
        Problem kind = response != null
                ? response
                : switch (exitCode) {
                    case USAGE -> kind("usage", "Invalid usage", HTTP_BAD_REQUEST);
                    case REFUSED -> kind("refused", "Refused", HTTP_CONFLICT);
                    case UNAVAILABLE -> kind("unavailable", "etcd unavailable", HTTP_UNAVAILABLE);
                    case UNREACHABLE -> kind("unreachable", "Agent unreachable", HTTP_BAD_GATEWAY);
                    case OK, FAILED, DEGRADED -> kind("failed", "Failed", HTTP_INTERNAL_ERROR);
                };
        return new Problem(
                kind.type(),
                kind.title(),
                kind.status(),
                notice.text(),
                gates.isEmpty() ? null : gates,
                kind.conflict(),
                notice);
    }

    private static Problem kind(String name, String title, int status) {
        return Problem.of("/problems/" + name, title, status, "", null);
    }
}
