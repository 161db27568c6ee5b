package io.etcdagent.daemon.request;

import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.Repetition;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The operations with which this agent has carried out one request of an operator. Performs no I/O. */
public final class OperatorRequest {

    /** After how long a preparation counts as abandoned. Unlike a stop, it leaves nothing that must be completed. */
    private static final Duration MAX_PREPARATION_AGE = Duration.ofHours(2);

    /** Oldest first, and never empty once {@link #group} has returned. */
    private final List<OperationView> operations = new ArrayList<>();

    /** When a later request has first changed something, which ends a stop that no start has ended. */
    private @Nullable String supersededAt;

    private OperatorRequest() {}

    /**
     * Groups operations by their request ID. An operation also belongs to the request that it completes, as a start does
     * to a stop.
     *
     * @param operations oldest first, as is the result
     */
    public static List<OperatorRequest> group(List<OperationView> operations) {
        List<OperatorRequest> requests = new ArrayList<>();
        Map<String, OperatorRequest> byId = new HashMap<>();
        OperatorRequest lastChange = null;
        for (OperationView operation : operations) {
            String id = operation.requestKey();
            OperatorRequest request = byId.get(id);
            if (request == null
                    && lastChange != null
                    && !hadNoEffect(operation)
                    && lastChange.isContinuedBy(operation)) {
                request = lastChange;
            }
            if (request == null) {
                request = new OperatorRequest();
                requests.add(request);
            }
            byId.put(id, request);
            request.operations.add(operation);
            if (isChange(operation)) {
                if (lastChange != null) {
                    lastChange.supersededAt = operation.startedAt();
                }
                request.supersededAt = null;
                lastChange = request;
            }
        }
        return requests;
    }

    /** Returns whether the operation has ended before it could change anything. */
    static boolean hadNoEffect(OperationView operation) {
        return switch (operation.state()) {
            case REFUSED, CANCELED -> true;
            case FAILED -> operation.phase() == Phase.QUEUE || operation.phase() == Phase.CHECK;
            case RUNNING, SUCCEEDED -> false;
        };
    }

    /** A release is no change of its own: a client requests it after any failure, even if there is nothing to undo. */
    static boolean isChange(OperationView operation) {
        return !hadNoEffect(operation) && operation.kind() != OperationKind.RELEASE;
    }

    List<OperationView> operations() {
        return List.copyOf(operations);
    }

    boolean hasChange() {
        return operations.stream().anyMatch(OperatorRequest::isChange);
    }

    private boolean isContinuedBy(OperationView next) {
        if (!kind().createsCluster()) {
            // Between a stop and its start, the operator may restart etcd or reboot, which the guard permits.
            return lastStep().awaitsStart()
                    && (next.kind() == OperationKind.START
                            || (lastStep().kind() == OperationKind.STOP
                                    && (next.kind() == OperationKind.RECOVER
                                            || next.kind().isGuard())));
        }
        OperationView last = lastStep();
        if (last.kind() == OperationKind.RELEASE) {
            // A release that is alone in its command is the first half of a start with a list of hosts.
            return next.kind() == OperationKind.START
                    && operations.stream()
                                    .filter(operation -> operation.requestKey().equals(last.requestKey()))
                                    .count()
                            == 1;
        }
        if (!has(OperationKind.STOP_FOR_REBUILD)
                && Instant.parse(last.startedAt())
                        .plus(MAX_PREPARATION_AGE)
                        .isBefore(Instant.parse(next.startedAt()))) {
            return false;
        }
        // A command that is repeated after an interruption has a new ID.
        boolean open = outcome() == RequestOutcome.UNFINISHED
                || (outcome() == RequestOutcome.FAILED
                        && has(OperationKind.STOP_FOR_REBUILD)
                        && !last.hasDoneItsWork());
        return open
                && switch (next.kind()) {
                    case START, JOIN, RELEASE -> true;
                    default -> next.kind().isPartOfRebuild() && Objects.equals(next.subject(), subject());
                };
    }

    private boolean has(OperationKind kind) {
        return operations.stream().anyMatch(operation -> operation.kind() == kind);
    }

    /** Returns the operation that tells how far the request has come. */
    private OperationView lastStep() {
        return operations.stream()
                .filter(operation ->
                        !hadNoEffect(operation) && !operation.kind().isGuard())
                .reduce((earlier, later) -> later)
                .orElse(operations.get(operations.size() - 1));
    }

    private RequestKind kind() {
        if (has(OperationKind.STOP) && !has(OperationKind.RECOVER)) {
            return has(OperationKind.START) ? RequestKind.STOP_AND_START : RequestKind.STOP;
        }
        return Collections.max(operations.stream().map(OperatorRequest::kindOf).toList());
    }

    private static RequestKind kindOf(OperationView operation) {
        return switch (operation.kind()) {
            case RESTART, STOP_FOR_COMMAND -> RequestKind.RESTART;
            case STOP -> RequestKind.STOP;
            case STOP_FOR_UPGRADE -> RequestKind.UPGRADE;
            case STOP_FOR_REBOOT -> RequestKind.REBOOT;
            case START -> RequestKind.START;
            case REBOOT_LOCK -> RequestKind.GUARDED_REBOOT;
            case GUARD -> RequestKind.GUARDED_RESTART;
            case DEFRAGMENT -> RequestKind.DEFRAGMENT;
            case RECOVER -> RequestKind.RECOVER;
            case REBUILD, RESTORE, CHECK_JOIN, PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE ->
                operation.subject() == null ? RequestKind.REBUILD : RequestKind.RESTORE;
            case CLEAR_ALARM -> RequestKind.CLEAR_ALARM;
            case JOIN -> RequestKind.JOIN;
            case LEAVE -> RequestKind.LEAVE;
            case REMOVE -> RequestKind.REMOVE;
        };
    }

    private @Nullable String subject() {
        return operations.get(0).subject();
    }

    private RequestOutcome outcome() {
        OperationView last = lastStep();
        if (last.kind() == OperationKind.PREPARE_REBUILD && last.state() == OperationState.FAILED) {
            // The backup has not passed its test, which the client reports as a refusal.
            return RequestOutcome.REFUSED;
        }
        if (last.state() != OperationState.SUCCEEDED) {
            return RequestOutcome.of(last.state());
        }
        if (kind().createsCluster()) {
            return switch (last.kind()) {
                case RELEASE, START -> RequestOutcome.UNDONE;
                case PREPARE_REBUILD, STOP_FOR_REBUILD -> RequestOutcome.UNFINISHED;
                default -> RequestOutcome.SUCCEEDED;
            };
        }
        if (last.awaitsStart() && supersededAt == null) {
            return RequestOutcome.ONGOING;
        }
        if (last.failure() != null) {
            return RequestOutcome.FAILED;
        }
        if (last.kind() != OperationKind.START || !operations.get(0).kind().endsWithBoot()) {
            return RequestOutcome.SUCCEEDED;
        }
        if (last.requestId() == null) {
            // An operator has started the member, in place of the client or the boot.
            return RequestOutcome.UNFINISHED;
        }
        return has(OperationKind.STOP_FOR_REBOOT) ? RequestOutcome.FAILED : RequestOutcome.SUCCEEDED;
    }

    private @Nullable String endedAt() {
        OperationView last = lastStep();
        if (outcome() == RequestOutcome.ONGOING) {
            return null;
        }
        return last.kind() == OperationKind.STOP && last.awaitsStart() ? supersededAt : last.endedAt();
    }

    public HistoryEntry toEntry() {
        OperationView first = operations.get(0);
        // The guard makes up a reason for the other agents.
        String reason = operations.stream()
                .filter(operation -> !operation.kind().isGuard())
                .map(OperationView::reason)
                .filter(text -> !text.isEmpty())
                .findFirst()
                .orElse("");
        Repetition attempts = hasChange() ? new Repetition(1, first.startedAt()) : first.attempts();
        return new HistoryEntry(
                first.requestKey(),
                kind(),
                subject(),
                outcome(),
                reason,
                first.requestedBy(),
                attempts.since(),
                endedAt(),
                attempts.count(),
                operations.stream().map(OperatorRequest::toPart).toList());
    }

    private static HistoryEntry.Part toPart(OperationView operation) {
        Notice notice = operation.notice();
        String result = notice == null ? operation.message() : notice.brief(operation.state() == OperationState.FAILED);
        return new HistoryEntry.Part(
                operation.id(),
                operation.requestId(),
                operation.memberName(),
                operation.startedAt(),
                operation.endedAt(),
                operation.requestedBy(),
                operation.failure() == null ? result : operation.failure() + " " + result);
    }
}
