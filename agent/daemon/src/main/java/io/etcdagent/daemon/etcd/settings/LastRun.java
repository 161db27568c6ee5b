package io.etcdagent.daemon.etcd.settings;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How etcd was configured when the agent last saw it run: the content of {@code last-run.json}. It lets the agent reach
 * etcd and find its data while the settings cannot be read, even after a reboot. It contains no secrets.
 *
 * @param program the program of the unit's command. The settings say nothing about another one
 * @param files the environment files and the config file that existed
 * @param variables the settings, as environment variables; empty if they were unknown then too
 * @param overridden the assignments, as {@code NAME=VALUE}, that a later source has or may have overridden
 */
@Json
public record LastRun(String program, List<String> files, Map<String, String> variables, List<String> overridden) {

    private static final Logger log = LoggerFactory.getLogger(LastRun.class);

    static final LastRun NONE = new LastRun("", List.of(), Map.of(), List.of());

    private static final String ORIGIN = " when etcd last ran";

    /** The variables that name etcdctl's TLS files, on which the agent falls back; see {@link LocalMember}. */
    private static final List<String> ETCDCTL_VARIABLES = List.of("ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY");

    private static AtomicFile file(Path stateDirectory) {
        return new AtomicFile(stateDirectory.resolve("last-run.json"));
    }

    /** Returns empty if the agent has never seen etcd run, or the file is unreadable. */
    static Optional<LastRun> load(Path stateDirectory) {
        try {
            Optional<String> json = file(stateDirectory).read();
            return json.isEmpty()
                    ? Optional.empty()
                    : Optional.of(Messages.read(json.get().getBytes(StandardCharsets.UTF_8), LastRun.class));
        } catch (IOException | MalformedMessageException e) {
            log.debug("Cannot read the settings of etcd's last run: {}", e.toString());
            return Optional.empty();
        }
    }

    /** Writes this record to the state directory. A failure is ignored, because the next discovery tries again. */
    void save(Path stateDirectory) {
        try {
            file(stateDirectory).writeIfOwner(Messages.toJson(this));
        } catch (IOException e) {
            log.debug("Cannot save the settings of the running etcd: {}", e.toString());
        }
    }

    /** Returns what this run says about a unit that now has the given program. */
    LastRun of(String currentProgram) {
        return currentProgram.equals(program) ? this : new LastRun(currentProgram, files, Map.of(), List.of());
    }

    LastRun withFiles(List<String> existing, boolean keepOthers) {
        Stream<String> all = Stream.concat(existing.stream(), keepOthers ? files.stream() : Stream.empty());
        return new LastRun(program, all.distinct().sorted().toList(), variables, overridden);
    }

    /** Returns a copy with the settings of a running etcd, unless they are not certain. */
    LastRun withSettings(EtcdSettings settings, EtcdCommand command, List<String> overriddenAssignments) {
        if (!settings.isCertain()) {
            return this;
        }
        Map<String, String> current = new TreeMap<>();
        settings.names().stream()
                .filter(name -> isRemembered(name) && settings.isSet(name))
                .forEach(name -> current.put(
                        EtcdSettings.variable(name),
                        settings.get(name).orElseThrow().value()));
        ETCDCTL_VARIABLES.forEach(name ->
                command.variable(name).ifPresent(value -> current.put(name, Redaction.dropOverrun(value.value()))));
        return new LastRun(
                program,
                files,
                current,
                overriddenAssignments.stream()
                        .filter(assignment -> assignment.startsWith("ETCD_")
                                && isRemembered(EtcdSettings.flag(assignment.substring(0, assignment.indexOf('=')))))
                        .map(Redaction::dropOverrun)
                        .toList());
    }

    /** Returns whether a setting is saved. force-new-cluster is not, because it is meant for a single start. */
    private static boolean isRemembered(String name) {
        return EtcdSettings.isPrintable(name) && !name.equals("force-new-cluster") && !name.equals("config-file");
    }

    /**
     * Completes settings that are not certain. A value that could be read is kept, because it may have been edited since,
     * unless the missing source overrode it at the last run: Debian's unit has a data directory of its own.
     *
     * @param literalFlags for each flag of the command, whether it is free of variables, which the missing source may set
     */
    EtcdSettings complete(EtcdSettings settings, Map<String, Boolean> literalFlags) {
        if (settings.isCertain() || variables.isEmpty()) {
            return settings;
        }
        Map<String, SourcedValue<String>> values = new LinkedHashMap<>();
        variables.keySet().stream()
                .filter(variable -> variable.startsWith("ETCD_"))
                .forEach(variable -> values.put(EtcdSettings.flag(variable), value(variable)));
        settings.names().stream().filter(settings::isSet).forEach(name -> {
            SourcedValue<String> readable = settings.get(name).orElseThrow();
            boolean wasOverridden = overridden.contains(EtcdSettings.variable(name) + "=" + readable.value());
            if (!isRemembered(name) || literalFlags.getOrDefault(name, !wasOverridden)) {
                values.put(name, readable);
            }
        });
        return settings.fromLastRun(values);
    }

    /** Returns the command with the etcdctl variables of this run. */
    EtcdCommand complete(EtcdCommand command) {
        Map<String, SourcedValue<String>> environment = new LinkedHashMap<>(command.environment());
        ETCDCTL_VARIABLES.stream().filter(variables::containsKey).forEach(name -> environment.put(name, value(name)));
        return new EtcdCommand(command.argv(), command.origin(), environment, command.script());
    }

    private SourcedValue<String> value(String variable) {
        return new SourcedValue<>(variables.getOrDefault(variable, ""), variable + ORIGIN, false);
    }
}
