package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import io.etcdagent.systemd.UnitName;
import java.util.List;

/**
 * A unit without which systemd does not start etcd.
 *
 * @param chain how etcd comes to need it, as in "a.service, which requires b.mount"
 */
public record UnmetRequirement(UnitName unit, Fault fault, String chain) {

    /** What is wrong with the unit. */
    public enum Fault {
        MISSING(OsError.REQUIREMENT, "does not exist"),
        MASKED(OsError.REQUIREMENT, "is masked"),
        INVALID(OsError.REQUIREMENT, "systemd cannot load"),
        STOPPED(OsError.REQUISITE, "is not running"),
        FAILED(OsError.DEPENDENCY, "has failed");

        private final OsError error;
        private final String text;

        Fault(OsError error, String text) {
            this.error = error;
            this.text = text;
        }
    }

    /** Returns the unit and its fault, as in "data.mount, which does not exist". */
    public String description() {
        return chain + ", which " + fault.text;
    }

    /** Returns the step that repairs it. */
    public Step remedy() {
        return switch (fault) {
            case MISSING, MASKED, INVALID ->
                Step.here("Restore that unit, or remove the dependency. Then", UnitSpelling.RELOAD_UNITS);
            case STOPPED ->
                Step.here(
                        "Start that unit, unless somebody is working on it",
                        UnitSpelling.startServices(List.of(unit.value())));
            case FAILED ->
                Step.here(
                        "Repair that unit. To see why it has failed",
                        new Shell("systemctl status " + ShellWords.quote(unit.value())));
        };
    }

    OsError error() {
        return fault.error;
    }
}
