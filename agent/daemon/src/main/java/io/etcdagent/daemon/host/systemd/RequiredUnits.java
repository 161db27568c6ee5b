package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Finds a unit that a start needs, and that systemd cannot load or will not start. A running service shows neither, and
 * after a refused start, neither its state nor its journal names that unit.
 */
record RequiredUnits(Systemctl systemctl) {

    /** The properties that list what a start cannot do without. systemd follows the first two from unit to unit. */
    private static final List<String> REQUIREMENTS = List.of("Requires", "BindsTo", "Requisite");

    private static final List<String> PROPERTIES = Stream.concat(
                    REQUIREMENTS.stream(), Stream.of("Wants", "After", "LoadState", "ActiveState", "Job"))
            .toList();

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

    /** Returns the first such unit. */
    Optional<UnmetRequirement> findUnmet(UnitName service) throws UnitException {
        Map<UnitName, ServiceProperties> read = new LinkedHashMap<>();
        List<Requirement> found = new ArrayList<>(List.of(new Requirement(service, true, "")));
        for (int index = 0; index < found.size() && index <= MAX_UNITS; index++) {
            Requirement requirement = found.get(index);
            ServiceProperties properties = ServiceProperties.read(systemctl, requirement.unit(), PROPERTIES);
            read.put(requirement.unit(), properties);
            Optional<String> fault = describeFault(properties.get("LoadState"));
            if (index > 0 && fault.isPresent()) {
                return Optional.of(new UnmetRequirement(
                        requirement.unit(), /* isStopped= */ false, requirement.chain() + ", which " + fault.get()));
            }
            if (requirement.isStarted()) {
                found.addAll(REQUIREMENTS.stream()
                        .flatMap(property -> listRequirements(requirement, properties, property))
                        .filter(next -> found.stream().noneMatch(known -> known.covers(next)))
                        .toList());
            }
        }
        return findStoppedRequisite(service, read);
    }

    /**
     * Requisite= starts nothing: it fails the start unless the unit runs or is about to. That is certain only with
     * After=, because otherwise systemd does not wait for the answer.
     */
    private static Optional<UnmetRequirement> findStoppedRequisite(
            UnitName service, Map<UnitName, ServiceProperties> units) throws UnitException {
        ServiceProperties own = Objects.requireNonNull(units.get(service));
        for (ServiceProperties other : units.values()) {
            String name = other.unit().value();
            if (own.listUnits("Requisite").contains(name)
                    && own.listUnits("After").contains(name)
                    && Set.of("inactive", "failed").contains(other.get("ActiveState"))
                    && !other.hasJob()
                    && units.values().stream().noneMatch(unit -> starts(unit, name))) {
                return Optional.of(
                        new UnmetRequirement(other.unit(), /* isStopped= */ true, name + ", which is not running"));
            }
        }
        return Optional.empty();
    }

    private static boolean starts(ServiceProperties unit, String other) {
        return Stream.of("Requires", "BindsTo", "Wants")
                .anyMatch(property -> unit.listUnits(property).contains(other));
    }

    private static Stream<Requirement> listRequirements(
            Requirement parent, ServiceProperties properties, String property) {
        return properties.listUnits(property).stream()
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
