package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Finds a unit that a start needs and that systemd cannot load. systemd then refuses to queue the start, and leaves no
 * trace of that in the unit's state or in its journal.
 */
record RequiredUnits(Systemctl systemctl) {

    /** The properties that list what a start cannot do without. systemd follows the first two from unit to unit. */
    private static final List<String> PROPERTIES = List.of("Requires", "BindsTo", "Requisite", "LoadState");

    /** What nearly every service requires, and no host that has booted lacks. Slices need no file. */
    private static final Set<String> ALWAYS_LOADED = Set.of("sysinit.target", "-.mount");

    /** Limits the search, in which each unit takes a query. */
    private static final int MAX_UNITS = 16;

    /**
     * A unit that the start needs.
     *
     * @param chain how the service comes to need it, as in "a.service, which requires b.mount"
     */
    private record Requirement(UnitName unit, boolean isStarted, String chain) {

        Requirement next(UnitName other, boolean startsOther) {
            return new Requirement(other, startsOther, (chain.isEmpty() ? "" : chain + ", which requires ") + other);
        }

        boolean covers(Requirement other) {
            return unit.equals(other.unit) && (isStarted || !other.isStarted);
        }
    }

    /** Returns the first such unit and its state, as in "data.mount, which does not exist". */
    Optional<String> findMissing(UnitName service) throws UnitException {
        List<Requirement> found = new ArrayList<>(List.of(new Requirement(service, true, "")));
        for (int index = 0; index < found.size() && index <= MAX_UNITS; index++) {
            Requirement requirement = found.get(index);
            ServiceProperties properties = ServiceProperties.read(systemctl, requirement.unit(), PROPERTIES);
            Optional<String> fault = describeFault(properties.get("LoadState"));
            if (index > 0 && fault.isPresent()) {
                return Optional.of(requirement.chain() + ", which " + fault.get());
            }
            if (requirement.isStarted()) {
                found.addAll(Stream.of("Requires", "BindsTo", "Requisite")
                        .flatMap(property -> listRequirements(requirement, properties, property))
                        .filter(next -> found.stream().noneMatch(known -> known.covers(next)))
                        .toList());
            }
        }
        return Optional.empty();
    }

    private static Stream<Requirement> listRequirements(
            Requirement parent, ServiceProperties properties, String property) {
        return SystemdUnit.splitNames(properties.values().getOrDefault(property, "")).stream()
                .filter(name -> !ALWAYS_LOADED.contains(name) && !name.endsWith(".slice"))
                .flatMap(name -> SystemdUnit.parseName(name).stream())
                .map(unit -> parent.next(unit, !property.equals("Requisite")));
    }

    private static Optional<String> describeFault(String loadState) {
        return switch (loadState) {
            case "not-found" -> Optional.of("does not exist");
            case "masked" -> Optional.of("is masked");
            case "bad-setting", "error" -> Optional.of("systemd cannot load");
            default -> Optional.empty();
        };
    }
}
