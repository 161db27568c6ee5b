package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import java.time.Duration;
import java.util.Optional;

/**
 * Waits between the requests to a host that reboots. Each of them may be a new login, so they are rare. Another host, whose
 * login is open, tells when the member's maintenance has ended, and so when it is worth asking at once.
 */
final class BootPoller {

    /** Slow enough for a firewall that limits new SSH connections. */
    private static final Duration LOGIN_INTERVAL = Duration.ofSeconds(6);

    private static final Duration NEIGHBOR_INTERVAL = Duration.ofSeconds(1);

    /** For the last steps of the operation, after its record was deleted. */
    private static final Duration RESULT_INTERVAL = Duration.ofMillis(250);

    private final Agent rebooting;
    private final Agent neighbor;
    private final Console console;

    /** Until when the result is due at any moment. Empty while the maintenance lasts. */
    private Optional<Duration> resultDue = Optional.empty();

    /**
     * Creates a poller.
     *
     * @param neighbor another host, or the rebooting one if there is none
     */
    BootPoller(Agent rebooting, Agent neighbor, Console console) {
        this.rebooting = rebooting;
        this.neighbor = neighbor;
        this.console = console;
    }

    /**
     * Returns when the next request is due.
     *
     * @param answered whether the host has answered the last one, and so needs no new login
     */
    void await(boolean answered) throws InterruptedException {
        Duration nextLogin = console.elapsed().plus(LOGIN_INTERVAL);
        if (answered && resultDue.filter(this::isAhead).isPresent()) {
            console.sleep(RESULT_INTERVAL);
        } else if (resultDue.isEmpty() && !neighbor.equals(rebooting) && awaitEndOfMaintenance(nextLogin)) {
            resultDue = Optional.of(console.elapsed().plus(LOGIN_INTERVAL));
        } else if (isAhead(nextLogin)) {
            console.sleep(nextLogin.minus(console.elapsed()));
        }
    }

    private boolean awaitEndOfMaintenance(Duration deadline) throws InterruptedException {
        try {
            while (isAhead(deadline) && !console.isInterrupted()) {
                console.sleep(NEIGHBOR_INTERVAL);
                if (neighbor.lock()
                        .filter(lock -> lock.disruption() == null
                                || !lock.disruption()
                                        .memberId()
                                        .equals(rebooting.node().memberId()))
                        .isPresent()) {
                    return true;
                }
            }
        } catch (CommandException ignored) {
            // The next request to the neighbor would be a new login too.
        }
        return false;
    }

    private boolean isAhead(Duration time) {
        return console.elapsed().compareTo(time) < 0;
    }
}
