package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem.ConflictView;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether a request becomes an operation. None is accepted while another runs, or if it could interfere with the
 * pending work: {@link Intent#admits} has that table. Runs on the caller's thread.
 */
record Admission(
        OperationServices services,
        OperationSlot slot,
        OperationRegistry registry,
        OperationHistory history,
        OperationFactory factory,
        BootIdSource bootIdSource,
        Time time) {

    /** See {@link Operations#submit}. */
    OperationView submit(
            OperationRequest request, String requestedBy, Duration gateTimeout, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        slot.awaitReady();
        Optional<OperationView> existing = findByKey(key);
        if (existing.isPresent()) {
            return existing.get();
        }
        validate(request);
        // The disk may be slow, so it is neither read nor written under the lock.
        Optional<OperationCheckpoint> checkpoint =
                services.coordination().store().find();
        TrackedOperation tracked;
        synchronized (slot) {
            // A concurrent retry may have been accepted in the meantime.
            existing = findByKey(key);
            if (existing.isPresent()) {
                return existing.get();
            }
            LocalNode node = admit(request, checkpoint);
            tracked = create(request, requestedBy, gateTimeout, key.orElse(null), node);
            slot.occupy(tracked);
        }
        try {
            // Save before responding and before the operation starts.
            if (!request.dryRun()) {
                history.add(tracked.events(), tracked.key());
            }
        } finally {
            slot.schedule(tracked);
        }
        return tracked.view();
    }

    Optional<OperationView> findByKey(Optional<IdempotencyKey> key) throws RequestRefusedException {
        if (key.isEmpty()) {
            return Optional.empty();
        }
        for (TrackedOperation tracked : registry.all()) {
            if (tracked.key() != null
                    && key.get().isRetryOf(tracked.key(), "operation", ConflictView.of(tracked.view()))) {
                return Optional.of(tracked.view());
            }
        }
        return Optional.empty();
    }

    /** Refuses a request that is invalid regardless of the state of the cluster. May block on systemd. */
    private void validate(OperationRequest request) throws RequestRefusedException {
        OperationKind kind = request.kind();
        List<String> overridable = GateId.overridableNames(kind);
        for (String gate : Objects.requireNonNullElse(request.overrides(), List.<String>of())) {
            if (!overridable.contains(gate)) {
                Notice notice = Notice.of("Gate '" + gate + "' cannot be overridden for '" + kind.wireName() + "'.")
                        .withDetail(
                                overridable.isEmpty()
                                        ? "This operation has no overridable gates."
                                        : "Overridable gates: " + String.join(", ", overridable));
                throw new RequestRefusedException(Reason.UNSUPPORTED, notice);
            }
        }
        Optional<GateView> noControl = services.gates().checkControl(kind);
        if (noControl.isPresent()) {
            throw new RequestRefusedException(
                    OperationResult.abortSummary(kind, OperationState.REFUSED), List.of(noControl.get()));
        }
    }

    /** Returns whether the request takes the place of the unfinished operation. */
    private static boolean takesOver(
            OperationRequest request, MemberState planned, OperationCheckpoint unfinished, Intent intent) {
        if (planned == MemberState.STOPPED) {
            return intent != Intent.OPERATING && unfinished.storedState().yieldsToStop();
        }
        // The reboot follows the same caller's command.
        return planned == MemberState.STOPPED_FOR_REBOOT && intent.keepsStopped() && unfinished.isContinuedBy(request);
    }

    /** Returns the node to run on, or refuses the request. */
    private LocalNode admit(OperationRequest request, Optional<OperationCheckpoint> checkpoint)
            throws RequestRefusedException {
        OperationKind kind = request.kind();
        if (slot.isClosed()) {
            throw new RequestRefusedException(Reason.NOT_READY, "The agent is shutting down.");
        }
        String copy = services.localEtcd().identity().describeCopy().orElse(null);
        if (copy != null && kind != OperationKind.JOIN && !kind.isPartOfRebuild()) {
            throw new RequestRefusedException(
                    kind.displayName() + " refused.",
                    List.of(GateView.fail(GateId.SAME_MEMBER, copy, NextStep.findCause())));
        }
        MemberState planned = MemberState.plannedBy(kind);
        refuseIfOccupied(planned);

        PendingWork pending = slot.pendingWork();
        Intent intent = pending.intent();
        boolean admitted = intent.admits(kind)
                || checkpoint
                        .filter(unfinished -> takesOver(request, planned, unfinished, intent))
                        .isPresent();
        // A host whose member is unhealthy may not be a member at all, which is the better reason for a refusal.
        if (!admitted && intent != Intent.KEEP_RUNNING) {
            throw refusal(kind, pending);
        }
        LocalNode node = factory.findNode(kind).orElse(null);
        if (node == null) {
            throw new RequestRefusedException(
                    Reason.NOT_READY,
                    PendingWork.MemberUnknown.of(services.localEtcd()).notice().withNext(NextStep.findCause()));
        }
        if (!admitted || (pending instanceof PendingWork.MemberUnknown && !kind.needsNoMember())) {
            throw refusal(kind, pending);
        }
        return node;
    }

    private void refuseIfOccupied(MemberState planned) throws RequestRefusedException {
        OperationView running = slot.current().orElse(null);
        if (running != null) {
            Notice notice = Notice.of("Another operation (" + running.kind().wireName() + ") is running on this node.")
                    .withNext(NextCommands.LIST_OPERATIONS);
            if (planned == MemberState.STOPPED && running.phase() == Phase.VERIFY) {
                notice = notice.withDetail("It waits for etcd for up to "
                        + Durations.format(services.lifecycle().verifyTimeout())
                        + ". Repeat the stop when it has ended.");
            }
            throw new RequestRefusedException(Reason.CONFLICT, notice, ConflictView.of(running));
        }
    }

    private RequestRefusedException refusal(OperationKind kind, PendingWork pending) {
        // Without a quorum, the first pass can outlast the wait. A client that awaits a restarting agent tries again.
        return new RequestRefusedException(
                slot.hasCheckedPendingWork() ? Reason.CONFLICT : Reason.NOT_READY,
                pending.notice().asCauseOf(OperationResult.abortSummary(kind, OperationState.REFUSED)));
    }

    private TrackedOperation create(
            OperationRequest request,
            String requestedBy,
            Duration gateTimeout,
            @Nullable IdempotencyKey key,
            LocalNode node) {
        OperationCheckpoint checkpoint = OperationCheckpoint.of(
                Operations.newId(time),
                request,
                requestedBy,
                node,
                bootIdSource.find().orElse(null),
                OperationRun.nowInSeconds(time).toString());
        OperationEvents events = factory.newEvents(checkpoint, node);
        TrackedOperation tracked =
                new TrackedOperation(events, key, factory.create(checkpoint, request, gateTimeout, node, events));
        if (request.dryRun()) {
            registry.addUnlisted(tracked);
        } else {
            factory.addListener(events);
            registry.add(tracked);
        }
        return tracked;
    }
}
