package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Knows which clients are alive. The owner of a maintenance holds a connection open under its request ID, which the kernel
 * closes however that client ends. Thread-safe.
 */
public final class MaintenanceOwners {

    /** How long the clients of the previous agent process get to connect again. */
    public static final Duration RECONNECT_TIMEOUT = Duration.ofSeconds(10);

    /** Whether a maintenance has an owner. */
    public enum Presence {
        ALIVE,
        GONE,
        /** The agent has just started. */
        UNKNOWN
    }

    private final Map<Object, String> connections = new ConcurrentHashMap<>();
    private final Deadline reconnectDeadline;
    private volatile @Nullable String lastGone;

    public MaintenanceOwners(Time time) {
        this.reconnectDeadline = time.after(RECONNECT_TIMEOUT);
    }

    /** Notes a client's connection, and returns the idempotent action for its end. */
    public Runnable connect(String requestId) {
        Object connection = new Object();
        connections.put(connection, requestId);
        return () -> {
            lastGone = requestId;
            connections.remove(connection);
        };
    }

    /** Returns whether the client that has requested this operation is still at work on the stopped member. */
    public Presence presenceOf(OperationCheckpoint checkpoint) {
        String requestId = checkpoint.requestId();
        return requestId == null || checkpoint.storedState() != MemberState.STOPPED_FOR_COMMAND
                ? Presence.GONE
                : presenceOf(requestId);
    }

    /** Returns whether the client of this request lives. */
    public Presence presenceOf(String requestId) {
        if (connections.containsValue(requestId)) {
            return Presence.ALIVE;
        }
        return reconnectDeadline.isExpired() || requestId.equals(lastGone) ? Presence.GONE : Presence.UNKNOWN;
    }

    /** Names the owner's work. It never has a command's arguments, which may be secret. */
    public static String describeTask(OperationCheckpoint stop) {
        String subject = stop.subject();
        if (subject == null) {
            return "a command";
        }
        String task = stop.kind() == OperationKind.STOP_FOR_UPGRADE ? "the upgrade to " + subject : "'" + subject + "'";
        return FieldRules.isLine(task) ? task : "a command";
    }
}
