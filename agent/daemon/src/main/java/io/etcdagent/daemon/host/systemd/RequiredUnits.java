package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.UnmetRequirement.Fault;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The units that the start of a service needs. A running service does not show that one of them is amiss, and after a
 * failed start, neither its state nor its journal names that unit.
 */
final class RequiredUnits {

    /** The properties that list what a start cannot do without. Requisite= starts nothing, and only checks. */
    private static final List<String> REQUIREMENTS = List.of("Requires", "BindsTo", "Requisite");

    private static final List<String> STARTS = List.of("Requires", "BindsTo", "Wants");
    private static final List<String> STARTED_BY = List.of("RequiredBy", "BoundBy", "WantedBy");
    private static final List<String> PROPERTIES = Stream.of(
                    STARTS, STARTED_BY, List.of("Requisite", "After", "LoadState", "ActiveState", "Job"))
            .flatMap(List::stream)
            .toList();

    /** What nearly every service requires, and no host that has booted lacks. Slices need no file. */
    private static final Set<String> ALWAYS_LOADED = Set.of("sysinit.target", "-.mount");

    /** Limits the search, in which each unit takes a query. */
    private static final int MAX_UNITS = 16;

    /**
     * A unit that the start needs.
     *
     * @param isStarted false if systemd only checks that it runs
     * @param isAwaited whether it is stopped, and the start waits for it. Without After=, systemd goes ahead regardless
     * @param chain how the service comes to need it, as in "a.service, which requires b.mount"
     */
    private record Requirement(
            ServiceProperties properties,
            String loadState,
            String activeState,
            boolean isStarted,
            boolean isAwaited,
            String chain) {

        static Requirement of(ServiceProperties properties, boolean isStarted, boolean isAwaited, String chain)
                throws UnitException {
            return new Requirement(
                    properties,
                    properties.get("LoadState"),
                    properties.get("ActiveState"),
                    isStarted,
                    isAwaited,
                    chain);
        }

        Requirement next(ServiceProperties other, boolean startsOther) throws UnitException {
            boolean awaited = isAwaited
                    && properties.listUnits("After").contains(other.unit().value())
                    && Set.of("inactive", "failed").contains(other.get("ActiveState"))
                    && !other.hasJob();
            return of(other, startsOther, awaited, (chain.isEmpty() ? "" : chain + ", which requires ") + other.unit());
        }

        boolean covers(UnitName unit, boolean startsUnit) {
            return properties.unit().equals(unit) && (isStarted || !startsUnit);
        }

        Stream<String> list(List<String> names) {
            return names.stream().flatMap(name -> properties.listUnits(name).stream());
        }

        Optional<Fault> findLoadFault() {
            return switch (loadState) {
                case "not-found" -> Optional.of(Fault.MISSING);
                case "masked" -> Optional.of(Fault.MASKED);
                case "bad-setting", "error" -> Optional.of(Fault.INVALID);
                default -> Optional.empty();
            };
        }

        UnmetRequirement unmet(Fault fault) {
            return new UnmetRequirement(properties.unit(), fault, chain);
        }
    }

    /** The service itself, and then what it needs, nearest first. */
    private final List<Requirement> units;

    private RequiredUnits(List<Requirement> units) {
        this.units = List.copyOf(units);
    }

    static RequiredUnits read(Systemctl systemctl, UnitName service) throws UnitException {
        List<Requirement> found = new ArrayList<>();
        found.add(Requirement.of(ServiceProperties.read(systemctl, service, PROPERTIES), true, true, ""));
        for (int index = 0; index < found.size(); index++) {
            Requirement parent = found.get(index);
            for (String property : parent.isStarted() ? REQUIREMENTS : List.<String>of()) {
                boolean starts = STARTS.contains(property);
                for (UnitName unit : listUnits(parent, property)) {
                    if (found.size() <= MAX_UNITS && found.stream().noneMatch(known -> known.covers(unit, starts))) {
                        found.add(parent.next(ServiceProperties.read(systemctl, unit, PROPERTIES), starts));
                    }
                }
            }
        }
        return new RequiredUnits(found);
    }

    private static List<UnitName> listUnits(Requirement parent, String property) {
        return parent.list(List.of(property))
                .filter(name -> !ALWAYS_LOADED.contains(name) && !name.endsWith(".slice"))
                .flatMap(name -> SystemdUnit.parseName(name).stream())
                .toList();
    }

    /** Returns the first unit that is certain to fail the next start. */
    Optional<UnmetRequirement> findUnmet() {
        return required()
                .flatMap(unit -> unit.findLoadFault().map(unit::unmet).stream())
                .findFirst()
                .or(this::findStoppedRequisite);
    }

    /** Returns a unit that may have failed the last start. That predicts nothing, because the next one tries it again. */
    Optional<UnmetRequirement> findFailed() {
        return required()
                .filter(unit -> unit.isAwaited() && unit.activeState().equals("failed"))
                .findFirst()
                .map(unit -> unit.unmet(Fault.FAILED));
    }

    private Optional<UnmetRequirement> findStoppedRequisite() {
        Set<String> started = units.stream()
                .filter(Requirement::isStarted)
                .flatMap(unit -> unit.list(STARTS))
                .collect(Collectors.toSet());
        return required()
                .filter(unit -> unit.isAwaited()
                        && !started.contains(unit.properties().unit().value())
                        && unit.list(STARTED_BY).noneMatch(started::contains))
                .findFirst()
                .map(unit -> unit.unmet(Fault.STOPPED));
    }

    private Stream<Requirement> required() {
        return units.stream().skip(1);
    }
}
