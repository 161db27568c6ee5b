package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.resources.Leftovers;
import java.util.Map;

/**
 * What the host looks like now, for the failures that etcd has logged.
 *
 * @param results each is met if the cause still holds
 * @param leftovers looked for only on a full disk
 */
record Present(Map<Recheck, ConditionResult> results, Leftovers leftovers) {

    static final Present UNKNOWN = new Present(Map.of(), Leftovers.NONE);

    static final ConditionResult UNCHECKED =
            ConditionResult.unknown("Only another start shows whether this still holds.");

    /** Measures one cause on the host. */
    @FunctionalInterface
    interface Probe {
        ConditionResult stillHolds(Recheck recheck, LocalMember member);
    }

    ConditionResult stillHolds(Recheck recheck) {
        return results.getOrDefault(recheck, UNCHECKED);
    }
}
