package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.HexFormat;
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

    /** Returns whether the next boot mounts a volume that is mounted now. systemd has a unit for it in any case. */
    boolean isMounted(String mountPoint) throws UnitException {
        UnitName unit = SystemdUnit.parseName(escapePath(mountPoint) + ".mount")
                .orElseThrow(() -> new UnitException(mountPoint + " is too long for the name of a unit"));
        ServiceProperties properties = read(unit, "FragmentPath", "ActiveEnterTimestampMonotonic");
        if (properties.values().getOrDefault("FragmentPath", "").isEmpty()) {
            // ZFS, cloud-init, an initrd and a container's runtime mount without a unit file, but before the boot ends.
            long bootEnd = readBootEnd();
            return bootEnd == 0 || parseTime(properties.get("ActiveEnterTimestampMonotonic")) <= bootEnd;
        }
        // The unit of a line in /etc/fstab is "generated" even with noauto, so only what starts it counts.
        return !LOST_AT_BOOT.contains(properties.get("UnitFileState"))
                && (properties.get("UnitFileState").equals("enabled")
                        || hasWantedStarter(properties, NOT_ENABLED, new HashSet<>()));
    }

    /** Returns the time at which the boot finished, or 0 if it has not. */
    private long readBootEnd() throws UnitException {
        try {
            return parseTime(systemctl.showManager("FinishTimestampMonotonic"));
        } catch (SystemdException e) {
            throw new UnitException("cannot read when the boot finished: " + e.getMessage(), e);
        }
    }

    private static long parseTime(String microseconds) throws UnitException {
        try {
            return Long.parseLong(microseconds);
        } catch (NumberFormatException e) {
            throw new UnitException("systemd reports '" + microseconds + "' as a time", e);
        }
    }

    /** Does what {@code systemd-escape --path} does to a normalized path other than the root (systemd.unit(5)). */
    static String escapePath(String path) {
        StringBuilder name = new StringBuilder();
        for (byte value : path.substring(1).getBytes(StandardCharsets.UTF_8)) {
            char character = (char) (value & 0xff);
            boolean plain = (value > 0 && Character.isLetterOrDigit(character))
                    || character == ':'
                    || character == '_'
                    || (character == '.' && !name.isEmpty());
            if (character == '/') {
                name.append('-');
            } else if (plain) {
                name.append(character);
            } else {
                name.append("\\x").append(HexFormat.of().toHexDigits(value));
            }
        }
        return name.toString();
    }

    /** Returns whether the unit, or any that starts it, is in none of the given states. A static target counts as started. */
    private boolean isWanted(String name, Set<String> idleStates, Set<String> visited) throws UnitException {
        UnitName unit = SystemdUnit.parseName(name).orElse(null);
        if (unit == null) {
            // A device, for example, which needs no enabling.
            return true;
        }
        ServiceProperties properties = read(unit);
        return !(name.endsWith(".service") ? idleStates : DISABLED).contains(properties.get("UnitFileState"))
                || hasWantedStarter(properties, idleStates, visited);
    }

    private boolean hasWantedStarter(ServiceProperties properties, Set<String> idleStates, Set<String> visited)
            throws UnitException {
        for (String property : STARTED_BY) {
            for (String starter : SystemdUnit.splitNames(properties.values().getOrDefault(property, ""))) {
                if (visited.add(starter) && isWanted(starter, idleStates, visited)) {
                    return true;
                }
            }
        }
        return false;
    }

    private ServiceProperties read(UnitName unit, String... otherProperties) throws UnitException {
        return ServiceProperties.read(
                systemctl,
                unit,
                Stream.of(List.of("UnitFileState"), STARTED_BY, List.of(otherProperties))
                        .flatMap(List::stream)
                        .toList());
    }
}
