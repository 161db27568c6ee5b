package io.etcdagent.ctl.core;

import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The delays between attempts to reach an agent. They double while its host does not accept a connection, because each
 * attempt counts against the rate limit of a firewall. Once the host is reached, only the agent is awaited, which is
 * cheap.
 */
final class Backoff {

    private static final Duration MIN_DELAY = Duration.ofMillis(500);

    /** The longest delay. It avoids {@code ufw limit}, which rejects the sixth connection in 30 seconds (ufw(8)). */
    private static final Duration MAX_DELAY = Duration.ofSeconds(16);

    private Duration delay = MIN_DELAY;

    /**
     * Returns how long to wait before the next attempt.
     *
     * @param failure null if the agent has closed a connection that worked
     */
    Duration next(@Nullable AgentException failure) {
        if (!(failure instanceof AgentUnreachableException unreachable)
                || unreachable.reason().isOnAgentHost()) {
            delay = MIN_DELAY;
        } else if (delay.compareTo(MAX_DELAY) < 0) {
            delay = delay.multipliedBy(2);
        }
        return delay;
    }
}
