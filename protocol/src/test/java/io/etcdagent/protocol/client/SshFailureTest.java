package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import org.junit.jupiter.api.Test;

class SshFailureTest {

    private static final String PROXY_HAS_ENDED = """
            kex_exchange_identification: Connection closed by remote host
            Connection closed by UNKNOWN port 65535
            """;

    /** A restore takes a rejection for proof that the host is up. */
    @Test
    void of_hostDownBehindJumpHostWithBanner_isNoRejection() {
        String cause = "channel 0: open failed: connect failed: No route to host";

        assertEquals(
                new SshFailure(Reason.SSH_FAILED, "jump host: " + cause, false),
                SshFailure.of(
                        PROXY_HAS_ENDED, "Authentication is logged.\n" + cause + "\nstdio forwarding failed\n", true));
    }

    @Test
    void of_hostRejectsBehindJumpHost_ignoresItsOutput() {
        String cause = "ann@e1: Permission denied (publickey).";

        assertEquals(new SshFailure(Reason.SSH_REJECTED, cause, true), SshFailure.of(cause, "Welcome\n", true));
    }

    @Test
    void of_silentProxy_mayNeedPromptOnlyIfItIsSsh() {
        String cause = "Connection closed by UNKNOWN port 65535";

        assertEquals(new SshFailure(Reason.SSH_FAILED, cause, true), SshFailure.of(PROXY_HAS_ENDED, "", true));
        assertEquals(new SshFailure(Reason.SSH_FAILED, cause, false), SshFailure.of(PROXY_HAS_ENDED, "", false));
    }
}
