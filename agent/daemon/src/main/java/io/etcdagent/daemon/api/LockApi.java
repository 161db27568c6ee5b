package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.engine.DisruptionUnlocker;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.HolderView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.UnlockRequest;
import java.util.List;
import java.util.Optional;

/** Serves the restart lock, the disruption record, the live agents and the alarms. Each request reads from etcd. */
final class LockApi implements AgentApi.Locks {

    private final RestartLock lock;
    private final DisruptionRecord record;
    private final DisruptionUnlocker unlocker;
    private final ClusterAccess cluster;
    private final Time time;

    LockApi(Coordination coordination, DisruptionUnlocker unlocker, ClusterAccess cluster, Time time) {
        this.lock = coordination.lock();
        this.record = coordination.record();
        this.unlocker = unlocker;
        this.cluster = cluster;
        this.time = time;
    }

    @Override
    public LockView lock() throws ApiException {
        try {
            RestartLock.LockQueue queue = lock.queue();
            Optional<DisruptionRecord.StoredDisruption> stored = record.read();
            LockView view = new LockView(
                    queue.holder().map(this::holderView).orElse(null),
                    queue.waiters().stream().map(this::holderView).toList(),
                    stored.map(DisruptionRecord.StoredDisruption::toView).orElse(null));
            return stored.filter(found -> found.disruption().isRecentReboot(time.now()))
                            .isPresent()
                    ? view.withoutForcedUnlock()
                    : view;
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

    @Override
    public LockView unlock(UnlockRequest request, Caller caller) throws ApiException, RequestRefusedException {
        try {
            unlocker.unlock(
                    request.operation(),
                    RequestParser.normalizeReason(request.reason()),
                    caller.requester(),
                    request.force());
        } catch (CoordinationException e) {
            throw quorumUnavailable(e);
        }
        return lock();
    }

    @Override
    public AlarmsView alarms() throws ApiException {
        try {
            List<Alarm> alarms = cluster.coordinationClient().call(ClusterAccess.CALL_TIMEOUT, EtcdConnection::alarms);
            Optional<MemberList> memberList = cluster.latestView().members();
            return new AlarmsView(
                    alarms.stream().map(alarm -> toView(alarm, memberList)).toList());
        } catch (EtcdException e) {
            throw ProblemType.UNAVAILABLE.toException(
                    Notice.of("Cannot read the alarms: " + e.getMessage() + ".").withNext(HealthApi.CHECK_HEALTH), e);
        }
    }

    /** Adds a description and a remedy to an alarm. */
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
                        "The database has reached its quota. Until all NOSPACE alarms are cleared, the cluster"
                                + " rejects puts and new leases, so the restart lock is unavailable. Reads and"
                                + " deletes still work, and no data was lost.",
                        "Old revisions or free pages may be what fills it, so delete no keys yet.");
            case "CORRUPT" ->
                new AlarmView(
                        id,
                        name,
                        alarm.kind(),
                        "The member's data is inconsistent with the other members, so the cluster rejects writes.",
                        "Do not disarm the alarm yet.");
            default ->
                new AlarmView(id, name, alarm.kind(), "Unrecognized alarm type.", "Check whether etcd accepts writes.");
        };
    }

    /** Translates a failure to read the coordination state. */
    static ApiException quorumUnavailable(CoordinationException failure) {
        Notice cause = Notice.of(failure.getMessage() + ".");
        Notice notice = failure.isCausedByInvalidData() ? cause : cause.withDetail("This request requires a quorum.");
        return ProblemType.UNAVAILABLE.toException(notice.withNext(HealthApi.CHECK_HEALTH), failure);
    }
}
