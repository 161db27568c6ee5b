package io.etcdagent.ctl.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.SshTransport;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BackoffTest {

    @Test
    void next_loginsFail_doublesUntilHostIsReached() {
        SshTransport closed = new SshTransport("ssh://localhost");
        closed.close();
        AgentException failure =
                assertThrows(AgentException.class, new AgentClient(closed, Duration.ofSeconds(1))::health);
        Backoff backoff = new Backoff();

        assertEquals(
                List.of(1L, 2L, 4L, 8L, 16L, 16L),
                Stream.generate(() -> backoff.next(failure).toSeconds())
                        .limit(6)
                        .toList());
        assertEquals(Duration.ofMillis(500), backoff.next(null));
    }
}
