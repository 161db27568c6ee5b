package io.etcdagent.ctl.core;

import io.etcdagent.ctl.core.OperationRunner.Attempt;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.EventStream;
import io.etcdagent.protocol.text.Color;
import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Follows an event stream to its last event. Reconnects as needed, because operations and rollouts continue across
 * agent restarts.
 */
public final class EventFollower<T extends Record> {

    /** How long to keep trying to reach the agent: long enough for its host to reboot. */
    public static final Duration RECONNECT_TIMEOUT = Duration.ofMinutes(10);

    private final Attempt<EventStream<T>> source;
    private final Predicate<T> isLast;
    private final Consumer<String> statusListener;
    private final Duration reconnectTimeout;
    private final RemoteSteps steps;
    private final Backoff backoff = new Backoff();

    /** The {@link System#nanoTime} at which the connection was lost, or null while connected. */
    private @Nullable Long disconnectedAtNanos;

    /**
     * Creates an instance without connecting.
     *
     * @param source opens the stream, which may replay earlier events after a reconnect
     * @param statusListener receives messages about lost and restored connections
     */
    public EventFollower(
            Attempt<EventStream<T>> source,
            Predicate<T> isLast,
            Consumer<String> statusListener,
            Duration reconnectTimeout,
            RemoteSteps steps) {
        this.steps = steps;
        this.source = source;
        this.isLast = isLast;
        this.statusListener = statusListener;
        this.reconnectTimeout = reconnectTimeout;
    }

    /**
     * Passes each event to {@code listener}, and returns the last event.
     *
     * @param interruptNotice printed if the process is interrupted with Ctrl-C
     * @throws CommandException if the agent stays unreachable, or no longer has a record of the operation
     * @throws AgentException if the agent rejects the request
     */
    public T follow(Terminal terminal, Supplier<Notice> interruptNotice, Consumer<T> listener)
            throws AgentException, CommandException, InterruptedException {
        // Start a new line after the ^C that the terminal has echoed.
        InterruptHook interruptHook = new InterruptHook(() -> {
            terminal.printError("");
            NoticeLayout.format(steps.apply(interruptNotice.get()), Color.PLAIN).forEach(terminal::printError);
        });
        try {
            return follow(listener);
        } finally {
            interruptHook.remove();
        }
    }

    /** Passes each event to the listener and returns the last one. The caller handles an interruption itself. */
    T follow(Consumer<T> listener) throws AgentException, CommandException, InterruptedException {
        while (true) {
            Optional<T> lastEvent = readEvents(listener);
            if (lastEvent.isPresent()) {
                return lastEvent.get();
            }
        }
    }

    /** Reads from one connection. Returns the last event, or empty if the connection is lost before that event. */
    private Optional<T> readEvents(Consumer<T> listener) throws AgentException, CommandException, InterruptedException {
        String reason = "The agent closed the connection.";
        AgentException failure = null;
        try (EventStream<T> events = source.send()) {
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
            failure = e;
        } catch (AgentProblemException e) {
            int status = e.problem().status();
            if (disconnectedAtNanos != null && status == HttpURLConnection.HTTP_NOT_FOUND) {
                throw outcomeUnknown(
                        Notice.of("Result unknown: the agent was restarted and has no record of this operation."));
            } else if (status != HttpURLConnection.HTTP_UNAVAILABLE) {
                throw e;
            }
            // The agent has just been restarted, or the cluster is electing a leader.
            reason = e.problem().detail();
        }
        onDisconnected(reason);
        TimeUnit.MILLISECONDS.sleep(backoff.next(failure).toMillis());
        return Optional.empty();
    }

    private void onDisconnected(String reason) throws CommandException {
        if (disconnectedAtNanos == null) {
            disconnectedAtNanos = System.nanoTime();
            statusListener.accept(
                    "Reconnecting for up to " + Durations.formatCompact(reconnectTimeout) + ". " + reason);
        } else if (System.nanoTime() - disconnectedAtNanos >= reconnectTimeout.toNanos()) {
            throw outcomeUnknown(Notice.of("Result unknown: could not reconnect within "
                            + Durations.formatCompact(reconnectTimeout) + ".")
                    .withDetail(reason));
        }
    }

    private void onConnected() {
        if (disconnectedAtNanos != null) {
            disconnectedAtNanos = null;
            statusListener.accept("Reconnected to the agent.");
        }
    }

    private CommandException outcomeUnknown(Notice notice) {
        return new CommandException(
                ExitCode.UNREACHABLE,
                steps.apply(notice.withNext(NextStep.here("To check whether it is still running", Show.PROGRESS))));
    }
}
