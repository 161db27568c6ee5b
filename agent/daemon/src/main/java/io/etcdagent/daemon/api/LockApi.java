package io.etcdagent.daemon.api;

import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.Caller;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.operation.DisruptionUnlocker;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.LockView.HolderView;
import io.etcdagent.protocol.UnlockRequest;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Answers questions about what the agents share: who holds the restart lock and who waits for it, who is down on
 * purpose, which agents are alive, and which alarms are active. Each request reads it from etcd.
 */
public final class LockApi implements AgentApi.Locks {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    private final RestartLock lock;
    private final DisruptionRecord record;
    private final DisruptionUnlocker unlock;
    private final AgentRegistry registry;
    private final EtcdFailover etcd;
    private final Supplier<Optional<MemberList>> members;

    /** @param members the last known member list, for the names of members */
    public LockApi(
            RestartLock lock,
            DisruptionRecord record,
            DisruptionUnlocker unlock,
            AgentRegistry registry,
            EtcdFailover etcd,
            Supplier<Optional<MemberList>> members) {
        this.lock = lock;
        this.record = record;
        this.unlock = unlock;
        this.registry = registry;
        this.etcd = etcd;
        this.members = members;
    }

    @Override
    public LockView lock() throws ApiException {
        try {
            RestartLock.LockQueue queue = lock.queue();
            return new LockView(
                    queue.holder().map(this::holderView).orElse(null),
                    queue.waiters().stream().map(this::holderView).toList(),
                    record.read().map(LockApi::toView).orElse(null));
        } catch (CoordinationException e) {
            throw quorumUnavailable(e);
        }
    }

    private HolderView holderView(KeyValue key) {
        Optional<Disruption> claimant = lock.claimant(key);
        return new HolderView(
                key.key(),
                key.lease() == 0 ? null : new LeaseId(key.lease()).hex(),
                key.createRevision(),
                claimant.map(Disruption::memberId).orElse(null),
                claimant.map(Disruption::memberName).orElse(null),
                claimant.map(Disruption::host).orElse(null),
                claimant.map(Disruption::operation).orElse(null),
                claimant.map(Disruption::reason).orElse(null),
                claimant.map(Disruption::requestedBy).orElse(null),
                claimant.map(Disruption::since).orElse(null),
                lock.describe(key));
    }

    /** Converts the disruption record to the message of the protocol. */
    static DisruptionView toView(DisruptionRecord.StoredDisruption stored) {
        Disruption disruption = stored.disruption();
        return new DisruptionView(
                disruption.operation(),
                disruption.kind(),
                disruption.memberId(),
                disruption.memberName(),
                disruption.host(),
                disruption.phase(),
                disruption.reason(),
                disruption.requestedBy(),
                disruption.since(),
                stored.token());
    }

    @Override
    public LockView unlock(UnlockRequest request, Caller caller) throws ApiException {
        try {
            unlock.unlock(
                    request.operation(),
                    RequestParser.normalizeReason(request.reason()),
                    caller.name(),
                    request.force());
        } catch (RequestRefusedException e) {
            throw ProblemType.CONFLICT.toException(e.words());
        } catch (CoordinationException e) {
            throw quorumUnavailable(e);
        }
        return lock();
    }

    @Override
    public AgentsView agents() throws ApiException {
        try {
            return new AgentsView(registry.agents());
        } catch (CoordinationException e) {
            throw quorumUnavailable(e);
        }
    }

    @Override
    public AlarmsView alarms() throws ApiException {
        try {
            List<Alarm> alarms = etcd.call(CALL_TIMEOUT, EtcdConnection::alarms);
            Optional<MemberList> memberList = members.get();
            return new AlarmsView(
                    alarms.stream().map(alarm -> toView(alarm, memberList)).toList());
        } catch (EtcdException e) {
            throw ProblemType.UNAVAILABLE.toException(
                    "the alarms cannot be read: " + e.getMessage() + "; see: etcd-agentctl health");
        }
    }

    /** What an alarm means, and what to do about it. */
    static AlarmView toView(Alarm alarm, Optional<MemberList> memberList) {
        String id = alarm.member().hex();
        String name = memberList
                .flatMap(list -> list.find(alarm.member()))
                .map(Member::name)
                .orElse("");
        return switch (alarm.kind()) {
            case "NOSPACE" ->
                new AlarmView(
                        id,
                        name,
                        alarm.kind(),
                        "Its backend file has reached etcd's quota. Until all such alarms are cleared, the whole"
                                + " cluster rejects puts and new leases, so there is no restart lock either. Reads and"
                                + " deletes work, and nothing was lost.",
                        "Delete keys that are not needed, then: etcd-agentctl alarms clear --dry-run");
            case "CORRUPT" ->
                new AlarmView(
                        id,
                        name,
                        alarm.kind(),
                        "Its data differs from that of the others, so the cluster rejects writes.",
                        "Do not disarm it. Replace the member whose data is wrong: etcd-agentctl health");
            default ->
                new AlarmView(
                        id, name, alarm.kind(), "This agent does not know this alarm.", "See: etcdctl alarm list");
        };
    }

    /** The error for requests that need data that the agents share in etcd, when it cannot be read. */
    static ApiException quorumUnavailable(CoordinationException failure) {
        return ProblemType.UNAVAILABLE.toException(failure.getMessage()
                + "; without a quorum lock, record and rollouts cannot be read; see: etcd-agentctl health");
    }
}
