package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Step;
import io.etcdagent.systemd.UnitName;
import java.util.List;

/**
 * A unit without which systemd does not start etcd.
 *
 * @param isStopped whether the unit only has to be started, rather than restored
 * @param description the unit and what is wrong with it, as in "data.mount, which does not exist"
 */
public record UnmetRequirement(UnitName unit, boolean isStopped, String description) {

    /** Returns the step that repairs it. */
    public Step remedy() {
        return isStopped
                ? Step.here("Start that unit", UnitSpelling.startServices(List.of(unit.value())))
                : Step.here("Restore that unit, or remove the dependency. Then", new Shell("systemctl daemon-reload"));
    }

    OsError error() {
        return isStopped ? OsError.REQUISITE : OsError.REQUIREMENT;
    }
}
