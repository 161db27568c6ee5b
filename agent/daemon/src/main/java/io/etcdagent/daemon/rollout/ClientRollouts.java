package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.MaintenanceOwners;
import io.etcdagent.daemon.operation.MaintenanceOwners.Presence;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.UnfinishedRun;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * Keeps the record of a rollout that a client runs. The client's reports renew a lease, so every agent can tell whether it
 * is alive without comparing clocks. Once it has gone, each agent notes what has become of its own member.
 *
 * <p>Invariant: nothing here starts an operation, so a forged record has no effect on a host. Thread-safe.
 */
final class ClientRollouts {

    private static final Duration LEASE_POLL_INTERVAL = Duration.ofMillis(500);

    private final EtcdFailover etcd;
    private final Operations operations;
    private final MaintenanceOwners owners;
    private final Time time;

    ClientRollouts(OperationServices services, Operations operations, Time time) {
        this.etcd = services.etcd();
        this.operations = operations;
        this.owners = services.owners();
        this.time = time;
    }

    /** Returns the rollout with a lease that is good for {@link RolloutReport#TIMEOUT}. */
    Rollout renewLease(Rollout rollout) throws CoordinationException {
        Long lease = rollout.clientLease();
        return CoordinationException.wrap("Cannot renew the lease of the rollout", () -> {
            if (lease != null
                    && findTimeToLive((member, timeout) -> member.keepAlive(new LeaseId(lease), timeout))
                            .isPresent()) {
                return rollout;
            }
            return rollout.withClientLease(
                    etcd.call(CALL_TIMEOUT, (member, timeout) -> member.grantLease(RolloutReport.TIMEOUT, timeout))
                            .value());
        });
    }

    /** Returns how long the client has for its next report, or empty if it has gone. */
    private Optional<Duration> findTimeToLive(Rollout rollout) throws CoordinationException {
        Long lease = rollout.clientLease();
        return lease == null
                ? Optional.empty()
                : CoordinationException.wrap(
                        "Cannot read the lease of the rollout",
                        () -> findTimeToLive((member, timeout) ->
                                member.lease(new LeaseId(lease), timeout).remaining()));
    }

    private Optional<Duration> findTimeToLive(EtcdFailover.Call<Duration> call) throws EtcdException {
        try {
            return Optional.of(etcd.call(CALL_TIMEOUT, call));
        } catch (EtcdException e) {
            if (e.kind() == EtcdException.Kind.NOT_FOUND) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /** Returns the rollout as interrupted if its client has gone. */
    Rollout checkClient(Rollout rollout) throws CoordinationException {
        return rollout.needsClient()
                        && rollout.isActive()
                        && findTimeToLive(rollout).isEmpty()
                ? ClientProgress.interrupt(rollout, time.timestamp())
                : rollout;
    }

    /** Like {@link #checkClient}, but waits for the next report, because the client may have been killed a moment ago. */
    Rollout awaitClient(Rollout rollout) throws CoordinationException, InterruptedException {
        if (rollout.needsClient() && rollout.isActive()) {
            AtomicReference<Duration> previous = new AtomicReference<>(RolloutReport.TIMEOUT);
            Poller.of(time, LEASE_POLL_INTERVAL)
                    .await(
                            time.after(RolloutReport.TIMEOUT.plus(RolloutReport.INTERVAL)),
                            () -> findTimeToLive(rollout)
                                    .map(remaining -> remaining.compareTo(previous.getAndSet(remaining)) > 0)
                                    .orElse(true));
        }
        return checkClient(rollout);
    }

    /** Returns the rollout with the result of any turn of the local member that has outlasted its client. */
    Rollout withLocalTurns(Rollout stored, LocalNode node) throws CoordinationException {
        if (!operations.hasCheckedPendingWork()) {
            return stored;
        }
        // The name outlasts a recovery, which gives the member another ID.
        List<String> ownSelectors = List.of(node.memberName(), node.member().hex());
        Rollout rollout = stored.withEarlier(Stream.ofNullable(stored.view().earlier())
                .flatMap(List::stream)
                .map(run -> withLocalTurn(run, ownSelectors))
                .toList());
        if (!rollout.needsClient() || rollout.isActive()) {
            return rollout;
        }
        Rollout updated = rollout;
        for (RolloutMemberView member : rollout.view().members()) {
            if (!member.state().isDone() && ownSelectors.contains(rollout.view().selectorOf(member))) {
                updated = ClientProgress.withTurn(updated, member, judgeTurn(rollout.id()), time.timestamp());
            }
        }
        // The client of an aborted rollout still reports on the last member.
        return updated.equals(rollout) || findTimeToLive(rollout).isEmpty() ? updated : rollout;
    }

    private UnfinishedRun withLocalTurn(UnfinishedRun run, List<String> ownSelectors) {
        for (String member : run.busy()) {
            RolloutMemberState state =
                    ownSelectors.contains(member) ? judgeTurn(run.id()).state() : RolloutMemberState.RUNNING;
            if (state != RolloutMemberState.RUNNING) {
                return run.withTurnEnded(member, state.isDone());
            }
        }
        return run;
    }

    private TurnResult judgeTurn(String rolloutId) {
        // The operations are read last, so that they are complete if the turn is over.
        Presence owner = owners.presenceOf(rolloutId);
        boolean begun = operations.list().stream().anyMatch(operation -> rolloutId.equals(operation.requestId()));
        if (!begun) {
            return TurnResult.of(List.of(), owner, false);
        }
        boolean open = operations.requests().stream()
                .anyMatch(request -> request.id().equals(rolloutId) && request.outcome() == RequestOutcome.ONGOING);
        return TurnResult.of(
                operations.list().stream()
                        .filter(operation -> rolloutId.equals(operation.requestId()))
                        .toList(),
                owner,
                open);
    }
}
