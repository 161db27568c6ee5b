package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Asks systemd which units start at boot. The values of UnitFileState are listed under is-enabled in systemctl(1). */
record BootCheck(Systemctl systemctl) {

    private static final UnitName AGENT = new UnitName("etcd-agent.service");

    /** The properties that list the units which start a unit. Older versions of systemd lack some of them. */
    private static final List<String> STARTED_BY =
            List.of("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy");

    private static final Set<String> DISABLED = Set.of("disabled", "linked");

    /** The states in which a service's own file does not make it start at the next boot. */
    private static final Set<String> NOT_ENABLED = Set.of("disabled", "linked", "static");

    /** The states that rule out a start at boot, whichever unit wants the service now. */
    private static final Set<String> LOST_AT_BOOT = Set.of("masked", "enabled-runtime", "linked-runtime", "transient");

    /**
     * Returns false if the unit and all that would start it are disabled. This is for a warning, so it assumes that a
     * program which has enabled a unit at runtime does so at every boot.
     */
    boolean mayStart(UnitName unit) throws UnitException {
        return isWanted(unit.value(), DISABLED, new HashSet<>());
    }

    /** Returns why etcd or the agent cannot be relied on to start at boot, with one step. */
    Optional<Notice> findObstacle(UnitName etcd) throws UnitException {
        for (UnitName unit : List.of(etcd, AGENT)) {
            String state = read(unit).get("UnitFileState");
            if (LOST_AT_BOOT.contains(state)
                    || (NOT_ENABLED.contains(state) && !isWanted(unit.value(), NOT_ENABLED, new HashSet<>()))) {
                return Optional.of(Notice.of(unit + " would not start at boot: it is " + state + ".")
                        .withNext(NextStep.here(
                                "To have it start at boot", UnitSpelling.enableAtBoot(unit.value(), state))));
            }
        }
        return Optional.empty();
    }

    /** Returns whether the unit, or any that starts it, is in none of the given states. A static target counts as started. */
    private boolean isWanted(String name, Set<String> idleStates, Set<String> visited) throws UnitException {
        UnitName unit = SystemdUnit.parseName(name).orElse(null);
        if (unit == null) {
            // A device, for example, which needs no enabling.
            return true;
        }
        ServiceProperties properties = read(unit);
        if (!(name.endsWith(".service") ? idleStates : DISABLED).contains(properties.get("UnitFileState"))) {
            return true;
        }
        for (String property : STARTED_BY) {
            for (String starter : SystemdUnit.splitNames(properties.values().getOrDefault(property, ""))) {
                if (visited.add(starter) && isWanted(starter, idleStates, visited)) {
                    return true;
                }
            }
        }
        return false;
    }

    private ServiceProperties read(UnitName unit) throws UnitException {
        return ServiceProperties.read(
                systemctl,
                unit,
                Stream.concat(Stream.of("UnitFileState"), STARTED_BY.stream()).toList());
    }
}
