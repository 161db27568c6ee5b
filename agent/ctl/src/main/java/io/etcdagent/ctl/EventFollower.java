package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.duration;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.EventStream;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Follows a stream of events until the last one, and reconnects as often as necessary: the agent may be restarted
 * meanwhile, and the operation or rollout continues.
 */
final class EventFollower<T extends Record> {

    /** How long to try to reconnect: long enough for the host of the agent to reboot. */
    static final Duration RECONNECT_TIMEOUT = Duration.ofMinutes(10);

    private static final long RECONNECT_DELAY_MILLIS = 500;
    private static final int NOT_FOUND = 404;
    private static final int UNAVAILABLE = 503;

    /** Opens the stream. After a reconnection it may begin with events that came before. */
    @FunctionalInterface
    interface EventSource<T extends Record> {
        EventStream<T> open() throws AgentException;
    }

    private final EventSource<T> source;
    private final Predicate<T> isLast;
    private final Consumer<String> statusListener;
    private final Duration reconnectTimeout;

    /** Since when there is no connection, by {@link System#nanoTime}; empty while there is one. */
    private OptionalLong disconnectedAtNanos = OptionalLong.empty();

    /**
     * Creates a follower, which does not connect yet.
     *
     * @param isLast recognises the last event
     * @param statusListener receives messages about the connection, for the operator
     * @param reconnectTimeout how long to try to reconnect, such as {@link #RECONNECT_TIMEOUT}
     */
    EventFollower(
            EventSource<T> source, Predicate<T> isLast, Consumer<String> statusListener, Duration reconnectTimeout) {
        this.source = source;
        this.isLast = isLast;
        this.statusListener = statusListener;
        this.reconnectTimeout = reconnectTimeout;
    }

    /**
     * Gives each event to {@code watcher} as it arrives, and returns the last one.
     *
     * @param interruptNotice what to say if Ctrl-C ends this process, because the operation continues
     * @throws CommandException if the agent does not come back in time, or no longer knows the operation
     * @throws AgentException if the agent refuses
     */
    T follow(Terminal terminal, String interruptNotice, Consumer<T> listener)
            throws AgentException, CommandException, InterruptedException {
        // The terminal has printed ^C, so begin a new line.
        InterruptHook interruptHook = new InterruptHook(() -> {
            terminal.printError("");
            terminal.printError(interruptNotice);
        });
        try {
            while (true) {
                Optional<T> lastEvent = readEvents(listener);
                if (lastEvent.isPresent()) {
                    return lastEvent.get();
                }
            }
        } finally {
            interruptHook.remove();
        }
    }

    /** Reads one connection to its end. Returns the last event; empty if the connection ended before it came. */
    private Optional<T> readEvents(Consumer<T> listener) throws AgentException, CommandException, InterruptedException {
        String reason = "the agent closed the connection early";
        try (EventStream<T> events = source.open()) {
            for (Optional<T> event = events.next(); event.isPresent(); event = events.next()) {
                onConnected();
                listener.accept(event.get());
                if (isLast.test(event.get())) {
                    return event;
                }
            }
        } catch (AgentUnreachableException e) {
            if (e.reason() == Reason.PERMISSION_DENIED) {
                throw e;
            }
            reason = String.valueOf(e.getMessage());
        } catch (AgentProblemException e) {
            int status = e.problem().status();
            if (disconnectedAtNanos.isPresent() && status == NOT_FOUND) {
                throw outcomeUnknown("the agent was restarted and no longer reports on this operation");
            } else if (status != UNAVAILABLE) {
                throw e;
            }
            // The agent has just been restarted, or the cluster is electing a leader.
            reason = String.valueOf(e.getMessage());
        }
        onDisconnected(reason);
        TimeUnit.MILLISECONDS.sleep(RECONNECT_DELAY_MILLIS);
        return Optional.empty();
    }

    private void onDisconnected(String reason) throws CommandException {
        if (disconnectedAtNanos.isEmpty()) {
            disconnectedAtNanos = OptionalLong.of(System.nanoTime());
            statusListener.accept(reason + "; retrying for " + duration(reconnectTimeout));
        } else if (System.nanoTime() - disconnectedAtNanos.getAsLong() >= reconnectTimeout.toNanos()) {
            throw outcomeUnknown("gave up after " + duration(reconnectTimeout) + ": " + reason);
        }
    }

    private void onConnected() {
        if (disconnectedAtNanos.isPresent()) {
            disconnectedAtNanos = OptionalLong.empty();
            statusListener.accept("reconnected to the agent");
        }
    }

    private static CommandException outcomeUnknown(String reason) {
        return new CommandException(
                ExitCode.UNREACHABLE, reason, "The operation may still be running; to check: etcd-agentctl status");
    }
}
