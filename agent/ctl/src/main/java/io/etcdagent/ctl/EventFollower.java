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
    static final Duration PATIENCE = Duration.ofMinutes(10);

    private static final long PAUSE_MILLIS = 500;
    private static final int NOT_FOUND = 404;
    private static final int UNAVAILABLE = 503;

    /** Opens the stream. After a reconnection it may begin with events that came before. */
    @FunctionalInterface
    interface Source<T extends Record> {
        EventStream<T> open() throws AgentException;
    }

    private final Source<T> source;
    private final Predicate<T> last;
    private final Consumer<String> notes;
    private final Duration patience;

    /** Since when there is no connection, by {@link System#nanoTime}; empty while there is one. */
    private OptionalLong lost = OptionalLong.empty();

    /**
     * Creates a follower, which does not connect yet.
     *
     * @param last recognises the last event
     * @param notes receives messages about the connection, for the operator
     * @param patience how long to try to reconnect, such as {@link #PATIENCE}
     */
    EventFollower(Source<T> source, Predicate<T> last, Consumer<String> notes, Duration patience) {
        this.source = source;
        this.last = last;
        this.notes = notes;
        this.patience = patience;
    }

    /**
     * Gives each event to {@code watcher} as it arrives, and returns the last one.
     *
     * @param interruptNotice what to say if Ctrl-C ends this process, because the operation continues
     * @throws CommandFailure if the agent does not come back in time, or no longer knows the operation
     * @throws AgentException if the agent refuses
     */
    T follow(Terminal terminal, String interruptNotice, Consumer<T> watcher)
            throws AgentException, CommandFailure, InterruptedException {
        // The terminal has printed ^C, so begin a new line.
        InterruptHook interrupted = new InterruptHook(() -> {
            terminal.note("");
            terminal.note(interruptNotice);
        });
        try {
            while (true) {
                Optional<T> end = read(watcher);
                if (end.isPresent()) {
                    return end.get();
                }
            }
        } finally {
            interrupted.remove();
        }
    }

    /** Reads one connection to its end. Returns the last event; empty if the connection ended before it came. */
    private Optional<T> read(Consumer<T> watcher) throws AgentException, CommandFailure, InterruptedException {
        String why = "the agent closed the connection early";
        try (EventStream<T> events = source.open()) {
            for (Optional<T> event = events.next(); event.isPresent(); event = events.next()) {
                connected();
                watcher.accept(event.get());
                if (last.test(event.get())) {
                    return event;
                }
            }
        } catch (AgentUnreachableException e) {
            if (e.reason() == Reason.PERMISSION_DENIED) {
                throw e;
            }
            why = String.valueOf(e.getMessage());
        } catch (AgentProblemException e) {
            int status = e.problem().status();
            if (lost.isPresent() && status == NOT_FOUND) {
                throw lostTrack("the agent was restarted and no longer reports on this operation");
            } else if (status != UNAVAILABLE) {
                throw e;
            }
            // The agent has just been restarted, or the cluster is electing a leader.
            why = String.valueOf(e.getMessage());
        }
        connectionLost(why);
        TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
        return Optional.empty();
    }

    private void connectionLost(String why) throws CommandFailure {
        if (lost.isEmpty()) {
            lost = OptionalLong.of(System.nanoTime());
            notes.accept(why + "; retrying for " + duration(patience));
        } else if (System.nanoTime() - lost.getAsLong() >= patience.toNanos()) {
            throw lostTrack("gave up after " + duration(patience) + ": " + why);
        }
    }

    private void connected() {
        if (lost.isPresent()) {
            lost = OptionalLong.empty();
            notes.accept("reconnected to the agent");
        }
    }

    private static CommandFailure lostTrack(String why) {
        return new CommandFailure(
                ExitCode.UNREACHABLE, why, "The operation may still be running; to check: etcd-agentctl status");
    }
}
