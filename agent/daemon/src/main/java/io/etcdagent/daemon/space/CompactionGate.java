package io.etcdagent.daemon.space;

import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import java.util.Optional;

/** Keeps the clearing of NOSPACE from discarding the history in vain, or for the sake of a wrong setting. Performs no I/O. */
final class CompactionGate {

    private CompactionGate() {}

    /**
     * Judges a compaction that the clearing needs.
     *
     * @param minimumSize what the current keys take. Empty if the database could not be read, which must not prevent the repair of an outage
     * @param requested whether the operator has named the revisions to keep. A wrong setting alone then refuses nothing
     * @param etcdctl connects to one serving voter
     */
    static GateResult check(
            MemberQuotas quotas, Optional<Long> minimumSize, boolean requested, Etcdctl etcdctl, Spelling spelling) {
        Quota quota = quotas.smallest();
        Optional<Long> remaining = minimumSize.filter(quota::lacksRoomAt);
        SpacePlanner planner = new SpacePlanner(quotas.cluster(), quotas.local());
        if (!quotas.tooSmall().isEmpty() && (!requested || remaining.isPresent())) {
            return GateResult.fail(
                    "The history is kept, because " + quotas.describeTooSmall() + ".",
                    spelling.spell(planner.correctQuota(spelling.supervisor())).toArray(NextStep[]::new));
        }
        if (remaining.isPresent()) {
            return GateResult.fail(
                    "Even without its history, the database would take at least " + FileSize.format(remaining.get())
                            + " of its " + quota.describe() + " quota.",
                    spelling.spell(planner.makeRoom(etcdctl, spelling.supervisor()))
                            .toArray(NextStep[]::new));
        }
        return GateResult.pass("A compaction may free enough space.");
    }
}
