package io.etcdagent.daemon.operation.preflight;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Finds the changes to etcd's binary, settings and CA files since it started. Certificates and keys are ignored,
 * because etcd reloads them. Thread-safe.
 *
 * <p>The binary, the flags and the variables are compared with the running process. The original content of other files
 * cannot be read from the process, so the first check of each invocation saves their digests as a baseline. If a file
 * was already modified between the start and that check, its original content is unknown, and it is treated as changed.
 */
public final class PendingRestartCheck {

    /** The digest of an input whose content at etcd's startup is unknown. */
    private static final String UNKNOWN_DIGEST = "";

    /**
     * How far a file timestamp may be ahead of the clock. A later timestamp was written before the clock was set back,
     * so it cannot be compared with the start time.
     */
    private static final Duration MAX_TIMESTAMP_LEAD = Duration.ofSeconds(10);

    /**
     * The content of {@code baseline.json}.
     *
     * @param digests the digest of each input at the start of the invocation, by name
     */
    @Json
    public record Baseline(String invocationId, Map<String, String> digests) {}

    private final EtcdUnit unit;
    private final HostPreflight.NextStartReader nextStartReader;
    private final EtcdProcessInfo.Reader processReader;
    private final StateFile<Baseline> file;
    private final Time time;

    // Guarded by this.
    private final ResultCache<Boolean> binaryCache = new ResultCache<>(replaced -> true);
    private Baseline baseline;
    private Baseline savedBaseline;

    /** Loads the baseline from the state directory. An unreadable file is moved aside and treated as missing. */
    public PendingRestartCheck(
            EtcdUnit unit,
            HostPreflight.NextStartReader nextStartReader,
            EtcdProcessInfo.Reader processReader,
            Path stateDirectory,
            Time time) {
        this.unit = unit;
        this.nextStartReader = nextStartReader;
        this.processReader = processReader;
        this.file = new StateFile<>(stateDirectory.resolve("baseline.json"), StoredFormat.BASELINE, Baseline.class);
        this.time = time;
        this.baseline = file.read(Function.identity()).orElse(new Baseline("", Map.of()));
        this.savedBaseline = baseline;
    }

    /** Compares the running etcd with what the next start would use. Calls systemd and rereads the files. */
    public PendingRestart check() {
        return check(Optional.empty());
    }

    /** Like {@link #check()}, but asks systemd for the unit's state only if it is not given. */
    public PendingRestart check(Optional<UnitState> currentState) {
        try {
            UnitState state = currentState.isPresent() ? currentState.get() : unit.state();
            if (state.mainPid() == 0 || state.invocationId().isEmpty()) {
                return PendingRestart.unknown(Notice.of("etcd is not running.").withNext(NextStep.findCause()));
            }
            return compare(state.invocationId().get(), processReader.read(state.mainPid()), nextStartReader.read());
        } catch (UnitException e) {
            return PendingRestart.unknown(Notice.of(e.getMessage() + "."));
        } catch (IOException e) {
            return PendingRestart.unknown(accessError(e));
        }
    }

    private synchronized PendingRestart compare(String invocationId, EtcdProcessInfo process, NextStart nextStart) {
        List<String> reasons = new ArrayList<>();
        List<Notice> errors = new ArrayList<>();
        if (nextStart.reloadNeeded()) {
            errors.add(Notice.of("The files of " + nextStart.unit() + " have changed since systemd loaded them.")
                    .withNext(PendingRestart.RELOAD));
        }
        nextStart.errors().forEach(problem -> errors.add(Notice.of(problem.message() + ".")));
        Optional<Path> replacedBinary = Optional.empty();
        try {
            replacedBinary = findReplacedBinary(process, nextStart);
            replacedBinary.ifPresent(program -> reasons.add(program + " was replaced"));
        } catch (IOException e) {
            errors.add(accessError(e));
        }
        List<String> changedSettings = nextStart.findChangedSettings();
        if (!changedSettings.isEmpty()) {
            reasons.add("the settings have changed (" + String.join(", ", changedSettings) + ")");
        }

        Map<String, String> digests =
                new HashMap<>(baseline.invocationId().equals(invocationId) ? baseline.digests() : Map.of());
        if (nextStart.reloadNeeded()) {
            // etcd may have started with the previous unit files, regardless of the age of the current ones.
            digests.putIfAbsent(unitInput(nextStart).name(), UNKNOWN_DIGEST);
        }
        for (StartupInput input : listInputs(nextStart)) {
            try {
                compareWithBaseline(input, process.startedAt(), digests).ifPresent(reasons::add);
            } catch (IOException e) {
                errors.add(accessError(e));
            }
        }
        baseline = new Baseline(invocationId, digests);
        if (!baseline.equals(savedBaseline)
                && file.write(baseline, "After a restart, the agent may report a touched file as changed.")) {
            savedBaseline = baseline;
        }
        return new PendingRestart(
                reasons, errors.stream().findFirst(), nextStart.reloadNeeded(), replacedBinary.isPresent());
    }

    /** Returns the reason if the input has changed. Adds the input to the digests if it is new. */
    private Optional<String> compareWithBaseline(StartupInput input, Instant startedAt, Map<String, String> digests)
            throws IOException {
        // The content is read before the timestamps, so that a concurrent change is never saved as the baseline.
        String current = input.digest();
        String original = digests.get(input.name());
        if (original == null) {
            original = input.wasModified(startedAt, time.now().plus(MAX_TIMESTAMP_LEAD)) ? UNKNOWN_DIGEST : current;
            digests.put(input.name(), original);
        }
        return original.equals(current)
                ? Optional.empty()
                : Optional.of(input.name() + (original.equals(UNKNOWN_DIGEST) ? " may have changed" : " has changed"));
    }

    private Optional<Path> findReplacedBinary(EtcdProcessInfo process, NextStart nextStart) throws IOException {
        if (nextStart.runningSettings().isEmpty() || nextStart.sources().pod().isPresent()) {
            // The main process is not etcd, or its program is not on this host.
            return Optional.empty();
        }
        Path program = nextStart.sources().wrapper().isEmpty() ? nextStart.program() : process.executablePath();
        // Files.mismatch does not read the content if both paths refer to the same file.
        boolean replaced = binaryCache.get(
                List.of(Fingerprint.of(process.executable()), Fingerprint.of(program)),
                () -> Files.mismatch(process.executable(), program) >= 0);
        return replaced ? Optional.of(program) : Optional.empty();
    }

    /** Returns the settings of the running process, or empty unless the settings of the next start are also known. */
    private static Optional<EtcdSettings> comparableSettings(NextStart nextStart) {
        return nextStart.runningSettings().filter(running -> nextStart.isComplete());
    }

    private static StartupInput unitInput(NextStart nextStart) {
        return StartupInput.ofFiles(
                "the definition of " + nextStart.unit(), nextStart.sources().unitFiles());
    }

    /** Returns the inputs that cannot be compared with the running process. */
    private static List<StartupInput> listInputs(NextStart nextStart) {
        List<StartupInput> inputs = new ArrayList<>(List.of(unitInput(nextStart)));
        if (comparableSettings(nextStart).isPresent()) {
            // systemd and launchers add variables, so only ETCD_* variables are compared with the process. The
            // remaining variables are tracked without their source files. Otherwise, a file that was only touched, or
            // whose settings were reverted, would be reported as changed.
            List<String> otherVariables = nextStart.command().environment().entrySet().stream()
                    .filter(variable -> !variable.getKey().startsWith("ETCD_"))
                    .map(variable ->
                            variable.getKey() + "=" + variable.getValue().value())
                    .sorted()
                    .toList();
            inputs.add(StartupInput.ofValues("the environment of " + nextStart.unit(), otherVariables, List.of()));
        } else {
            inputs.add(StartupInput.ofFiles(
                    "an environment file of " + nextStart.unit(),
                    nextStart.sources().environmentFiles()));
        }
        nextStart
                .sources()
                .configFile()
                .ifPresent(config -> inputs.add(StartupInput.ofValues(
                        config.path().toString(), List.of(config.effectiveText()), List.of(config.path()))));

        List<Path> files = new ArrayList<>(nextStart.wrapperScripts());
        if (nextStart.sources().wrapper().isEmpty()
                && nextStart.sources().pod().isEmpty()
                && nextStart.runningSettings().isEmpty()) {
            files.add(nextStart.program());
        }
        EtcdSettings settings = nextStart.runningSettings().orElse(nextStart.settings());
        Stream.of("trusted-ca-file", "peer-trusted-ca-file")
                .flatMap(name -> settings.path(name).stream())
                .forEach(setting -> files.add(setting.value()));
        files.stream().distinct().forEach(path -> inputs.add(StartupInput.ofFiles(path.toString(), List.of(path))));
        return inputs;
    }

    private static Notice accessError(IOException e) {
        String reason = e instanceof NoSuchFileException
                ? ": no such file"
                : e instanceof AccessDeniedException ? ": permission denied" : "";
        return Notice.of("The agent cannot access " + e.getMessage() + reason + ".");
    }
}
