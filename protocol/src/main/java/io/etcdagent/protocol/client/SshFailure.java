package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Why a session has ended before the bridge's greeting.
 *
 * @param mayNeedPrompt whether a login with prompts could succeed
 */
record SshFailure(Reason reason, String cause, boolean mayNeedPrompt) {

    /** What OpenSSH and a shell print if the host is up, but does not let the caller in or lacks the bridge. */
    private static final Pattern REJECTION =
            Pattern.compile("Permission denied|Host key|[Aa]uthentication|etcd-agentctl|not available");

    /** What OpenSSH prints after a proxy has failed, whatever the cause. */
    private static final Pattern CONSEQUENCE =
            Pattern.compile("_exchange_identification: |UNKNOWN port 65535|stdio forwarding failed|Killed by signal");

    /** Finds the cause in the error output of ssh, or else in that of its proxy. */
    static SshFailure of(String errors, String proxyErrors, boolean hasJumpHost) {
        List<String> lines = toLines(errors);
        if (lines.isEmpty()) {
            return of("it has printed no error", false);
        }
        List<String> causes = withoutConsequences(lines);
        if (!causes.isEmpty()) {
            return of(last(causes), causes.stream().anyMatch(REJECTION.asPredicate()));
        }
        List<String> proxyCauses = withoutConsequences(toLines(proxyErrors));
        if (proxyCauses.isEmpty()) {
            // With -q, the ssh of a jump host does not say that it was rejected.
            return new SshFailure(Reason.SSH_FAILED, last(lines), hasJumpHost);
        }
        // Earlier lines may be the jump host's banner, which says nothing about the host behind it.
        String cause = last(proxyCauses);
        return of(
                (hasJumpHost ? "jump host: " : "ProxyCommand: ") + cause,
                REJECTION.matcher(cause).find());
    }

    private static SshFailure of(String cause, boolean isRejection) {
        return new SshFailure(isRejection ? Reason.SSH_REJECTED : Reason.SSH_FAILED, cause, isRejection);
    }

    private static List<String> toLines(String text) {
        return text.lines().map(String::strip).filter(line -> !line.isEmpty()).toList();
    }

    private static List<String> withoutConsequences(List<String> lines) {
        return lines.stream().filter(CONSEQUENCE.asPredicate().negate()).toList();
    }

    private static String last(List<String> lines) {
        return lines.get(lines.size() - 1);
    }
}
