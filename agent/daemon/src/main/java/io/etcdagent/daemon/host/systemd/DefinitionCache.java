package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Remembers the definition of a running service, so that no process is started to learn that it has not changed. The
 * definition of a service that is down is never remembered. Thread-safe.
 */
public final class DefinitionCache implements ServiceDefinition.Reader {

    /** Where administrators and packages put units and their drop-ins (systemd.unit(5), "Unit File Load Path"). */
    private static final List<String> UNIT_DIRECTORIES = List.of(
            "etc/systemd/system", "run/systemd/system", "usr/local/lib/systemd/system", "usr/lib/systemd/system");

    /** The directory that reveals a daemon-reload, which replaces the generators' output (systemd.generator(7)). */
    private static final String RUNTIME_DIRECTORY = "run/systemd";

    private record Entry(ServiceDefinition definition, ProcessHandle process, List<Fingerprint> inputs) {}

    private final ServiceDefinition.Reader systemd;
    private final Path root;

    /** The latest answer. No other is kept, so that the definitions of two units are never compared across time. */
    private volatile @Nullable Entry latest;

    /**
     * Creates an empty cache.
     *
     * @param root the root directory, except in tests
     */
    public DefinitionCache(ServiceDefinition.Reader systemd, Path root) {
        this.systemd = systemd;
        this.root = root;
    }

    @Override
    public ServiceDefinition read(UnitName unit) throws SystemdException {
        return read(unit, definition -> true);
    }

    /** Decides whether a definition still holds, although its files have not changed. */
    @FunctionalInterface
    public interface Confirmation {
        boolean confirms(ServiceDefinition remembered) throws SystemdException;
    }

    /** Like {@link #read(UnitName)}, but asks systemd again unless the remembered definition is confirmed. */
    public ServiceDefinition read(UnitName unit, Confirmation confirmation) throws SystemdException {
        Entry entry = latest;
        // Taken before the query, so that a concurrent change is noticed next time. That the unit's files are not known
        // yet costs one more query.
        List<Fingerprint> inputs =
                fingerprint(unit, entry == null ? List.of() : entry.definition().unitFiles());
        if (entry != null
                && entry.definition().unit().equals(unit)
                && entry.inputs().equals(inputs)
                && entry.process().isAlive()
                && confirmation.confirms(entry.definition())) {
            return entry.definition();
        }
        latest = null;
        ServiceDefinition definition = systemd.read(unit);
        Optional.of(definition)
                .filter(loaded -> isReusable(loaded) && isReloadedAfterLastChange(inputs))
                .flatMap(running -> ProcessHandle.of(running.mainPid()))
                .ifPresent(process -> latest = new Entry(definition, process, inputs));
        return definition;
    }

    /**
     * Returns whether the definition may be cached: the service runs, needs no reload, and is not generated. A
     * generated unit, such as a Quadlet, has a source that is not among its files.
     */
    private boolean isReusable(ServiceDefinition definition) {
        String generated = root.resolve(RUNTIME_DIRECTORY) + "/generator";
        return definition.mainPid() > 0
                && !definition.reloadNeeded()
                && definition.unitFiles().stream().noneMatch(file -> file.startsWith(generated));
    }

    /**
     * Returns whether no input has changed since systemd's last reload. systemd notices a new drop-in directory only
     * some time later, so its answer can change while no file does.
     */
    private static boolean isReloadedAfterLastChange(List<Fingerprint> inputs) {
        FileTime reload = inputs.get(0).changeTime();
        return inputs.stream().allMatch(input -> input.changeTime().compareTo(reload) <= 0);
    }

    /** Returns the fingerprints of the paths that the definition depends on, with the runtime directory first. */
    private List<Fingerprint> fingerprint(UnitName unit, List<String> unitFiles) {
        Stream<Path> directories = UNIT_DIRECTORIES.stream()
                .map(root::resolve)
                .flatMap(path -> Stream.of(path, path.resolve(unit.value() + ".d"), path.resolve("service.d")));
        // The parents cover the drop-in directories of a template or an alias.
        Stream<Path> files =
                unitFiles.stream().map(Path::of).flatMap(file -> Stream.of(file, file.resolveSibling(".")));
        return Stream.of(Stream.of(root.resolve(RUNTIME_DIRECTORY)), directories, files)
                .flatMap(paths -> paths)
                .map(Fingerprint::of)
                .toList();
    }
}
