package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.settings.ConfigFile;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdOutput;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.settings.UnsupportedArch;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Step;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Validates the settings with the installed etcd binary, so that the agent needs no version-specific rules.
 *
 * <p>etcd has no validate-only mode. It is therefore run with the unit's settings, except for an uncreatable data
 * directory and port 0 in every listen URL. It validates the settings, loads the peer certificate, binds its addresses
 * and then fails on the data directory (embed.StartEtcd). Any other error is a rejection. Invariant: the validation
 * process never accesses the member's data, ports or log file. Not thread-safe.
 */
final class EtcdValidator {

    /** The highest status of a normal exit. A higher one means that the process was killed by a signal. */
    private static final int MAX_EXIT_STATUS = 128;

    /** The data directory that makes etcd exit after the validation. Not even root can create a directory in /proc. */
    private static final String UNCREATABLE_DIRECTORY = "/proc/etcd-agent-preflight";

    private static final Pattern UNRECOGNIZED = Pattern.compile("unrecognized environment variable.*?(ETCD_\\w+)=");

    private static final Pattern LISTEN_URL = Pattern.compile("(https?://[^/]*):\\d+/?");

    /** The settings left out, because etcd would look up peers, use the member's files or change the log format. */
    private static final Set<String> OMITTED_SETTINGS =
            Set.of("discovery-srv", "discovery-srv-name", "enable-log-rotation", "log-format", "log-output", "wal-dir");

    private final ResultCache<Optional<EtcdVersion>> versionCache = new ResultCache<>(Optional::isPresent);
    private final ResultCache<List<PreflightFinding>> validationCache =
            new ResultCache<>(findings -> findings.stream().noneMatch(PreflightFinding::blocksRestart));

    private final ProcessLauncher launcher;
    private final Predicate<Path> isHidden;

    EtcdValidator(ProcessLauncher launcher, Predicate<Path> isHidden) {
        this.launcher = launcher;
        this.isHidden = isHidden;
    }

    /** Returns the version of the binary, or empty if it reports none. */
    Optional<EtcdVersion> version(NextStart nextStart, Deadline deadline) throws IOException {
        return versionCache.get(
                Fingerprint.of(nextStart.program()),
                () -> EtcdOutput.findVersion(
                        run(nextStart, deadline, List.of("--version"), Map.of()).stdout()));
    }

    /**
     * Returns findings for the settings that etcd rejects or ignores.
     *
     * @param files the files that the settings refer to; a change to any of them invalidates the cached result
     * @throws IOException if etcd times out or cannot be run
     */
    List<PreflightFinding> validate(NextStart nextStart, List<Path> files, Deadline deadline) throws IOException {
        Object cacheKey = List.of(
                nextStart.command(),
                nextStart.configFile(),
                nextStart.settings().workingDirectory(),
                Fingerprint.of(nextStart.program()),
                files.stream().map(Fingerprint::of).toList());
        return validationCache.get(
                cacheKey,
                () -> nextStart.configFile().isPresent()
                        ? validateFile(
                                nextStart, deadline, nextStart.configFile().get())
                        : validateFlags(nextStart, deadline));
    }

    private List<PreflightFinding> validateFlags(NextStart nextStart, Deadline deadline) throws IOException {
        Command.Result result = runWithOverrides(nextStart, deadline, overrides(nextStart.settings()));
        List<PreflightFinding> findings = new ArrayList<>(parseRejection(nextStart, result));
        List<String> unknownSettings = parseUnrecognized(result).stream()
                .flatMap(name -> nextStart.command().variable(name).stream())
                // Units also use unrecognized variables to build the command line.
                .filter(variable ->
                        !String.join(" ", nextStart.command().argv()).contains(" " + variable.value()))
                .filter(variable -> !nextStart.command().flags().containsValue(variable.value()))
                .map(SourcedValue::source)
                .toList();
        if (!unknownSettings.isEmpty()) {
            findings.add(ignoredSettings(String.join(", ", unknownSettings)));
        }
        return findings;
    }

    private static PreflightFinding ignoredSettings(String names) {
        return new PreflightFinding(
                Kind.IGNORED_SETTINGS,
                "This etcd version ignores unrecognized settings: " + names + ".",
                "Remove them or correct their names (see etcd --help)");
    }

    private List<PreflightFinding> validateFile(NextStart nextStart, Deadline deadline, ConfigFile file)
            throws IOException {
        Map<String, String> overrides = overrides(nextStart.settings());
        Set<String> replacedKeys = new HashSet<>(OMITTED_SETTINGS);
        replacedKeys.addAll(overrides.keySet());
        String overridesYaml = overrides.entrySet().stream()
                .map(entry -> entry.getKey().equals("log-outputs")
                        ? "log-outputs: [stderr]\n"
                        : entry.getKey() + ": '" + entry.getValue().replace("'", "''") + "'\n")
                .collect(Collectors.joining());
        Path copy = Files.createTempFile("etcd-agent-preflight", ".yml");
        List<PreflightFinding> findings = new ArrayList<>();
        try {
            Files.writeString(copy, file.rewrite(replacedKeys, overridesYaml));
            findings.addAll(parseRejection(
                    nextStart, runWithOverrides(nextStart, deadline, Map.of("config-file", copy.toString()))));
        } finally {
            Files.deleteIfExists(copy);
        }
        // A timeout of a second run must not discard a rejection.
        List<String> unknownSettings = findings.isEmpty() ? findUnknownKeys(nextStart, deadline, file) : List.of();
        if (!unknownSettings.isEmpty()) {
            findings.add(ignoredSettings(String.join(", ", unknownSettings) + " in " + file.path()));
        }
        return findings;
    }

    /** Returns the config keys that etcd does not know. They are passed as variables, because it reports only those. */
    private List<String> findUnknownKeys(NextStart nextStart, Deadline deadline, ConfigFile file) throws IOException {
        Map<String, String> variables = new HashMap<>();
        file.settings().forEach((key, value) -> {
            if (file.topLevelKeys().contains(key) && key.matches("[\\w-]+") && value.matches("[^\\x00]+")) {
                variables.put(EtcdSettings.variable(key), value);
            }
        });
        // Makes etcd exit right after it has parsed the variables.
        variables.put("ETCD_SNAPSHOT_COUNT", "invalid");
        variables.put("ETCD_DATA_DIR", "/dev/null/none");
        variables.remove("ETCD_CONFIG_FILE");
        variables.remove("ETCD_LOG_OUTPUTS");
        Set<String> unrecognized = parseUnrecognized(run(nextStart, deadline, List.of(), variables));
        // Keys with underscores are always unknown, although data_dir would map to the valid ETCD_DATA_DIR.
        return file.topLevelKeys().stream()
                .filter(key -> key.contains("_") || unrecognized.contains(EtcdSettings.variable(key)))
                .toList();
    }

    private static Set<String> parseUnrecognized(Command.Result result) {
        return UNRECOGNIZED
                .matcher(result.stderr())
                .results()
                .map(match -> match.group(1))
                // etcd calls it unrecognized, but would not start without it.
                .filter(name -> !name.equals(UnsupportedArch.VARIABLE))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Returns the settings that isolate the validation from the member, by flag name. */
    private static Map<String, String> overrides(EtcdSettings settings) {
        Map<String, String> overrides = new TreeMap<>();
        overrides.put("data-dir", UNCREATABLE_DIRECTORY);
        overrides.put("listen-peer-urls", rewritePorts(settings, "listen-peer-urls", "0"));
        overrides.put("listen-client-urls", rewritePorts(settings, "listen-client-urls", "0"));
        if (!settings.isSet("listen-client-urls") && !settings.isSet("advertise-client-urls")) {
            // etcd requires advertise-client-urls if listen-client-urls is set.
            overrides.put("advertise-client-urls", "http://localhost:2379");
        }
        if (settings.isSet("listen-client-http-urls")) {
            // etcd compares these with the other client URLs as strings and rejects duplicates.
            overrides.put("listen-client-http-urls", rewritePorts(settings, "listen-client-http-urls", "00"));
        }
        if (settings.isSet("log-outputs")) {
            overrides.put("log-outputs", "stderr");
        }
        if (settings.isSet("initial-cluster")) {
            overrides.put("initial-cluster", "preflight=http://localhost:2380");
        }
        return overrides;
    }

    /**
     * Replaces the port in each listen URL. Malformed URLs are kept so that etcd rejects them. Unix socket URLs are
     * replaced, because etcd would delete the member's socket.
     */
    private static String rewritePorts(EtcdSettings settings, String name, String port) {
        String urls = settings.isSet(name) ? settings.get(name).orElseThrow().value() : "http://127.0.0.1:0";
        return Stream.of(urls.split(",", -1))
                .map(String::strip)
                .map(url -> {
                    Matcher parts = LISTEN_URL.matcher(url.toLowerCase(Locale.ROOT));
                    if (parts.matches()) {
                        return parts.group(1) + ":" + port;
                    }
                    return url.toLowerCase(Locale.ROOT).startsWith("unix") ? "http://127.0.0.1:" + port : url;
                })
                .distinct()
                .collect(Collectors.joining(","));
    }

    /** Returns only the ETCD_* variables. Others, such as LD_PRELOAD, could run arbitrary code. */
    private static Map<String, String> variables(EtcdCommand command) {
        return command.environment().entrySet().stream()
                .filter(entry -> entry.getKey().startsWith("ETCD_"))
                .collect(Collectors.toMap(
                        Map.Entry::getKey, entry -> entry.getValue().value()));
    }

    /**
     * Runs etcd with the overrides. Each override is passed in the form that the unit uses (flag or variable), so that
     * etcd still rejects a flag that conflicts with its variable.
     */
    private Command.Result runWithOverrides(NextStart nextStart, Deadline deadline, Map<String, String> overrides)
            throws IOException {
        EtcdCommand command = nextStart.command();
        Map<String, String> variables = new HashMap<>(variables(command));
        List<String> arguments = new ArrayList<>();
        OMITTED_SETTINGS.forEach(name -> variables.remove(EtcdSettings.variable(name)));
        overrides.forEach((name, value) -> {
            String variable = EtcdSettings.variable(name);
            boolean hasFlag = command.flags().containsKey(name);
            if (hasFlag) {
                arguments.add("--" + name + "=" + value);
            }
            if (!hasFlag || command.variable(variable).isPresent()) {
                variables.put(variable, value);
            }
        });
        int parsed = 1;
        for (EtcdCommand.Flag flag : command.flagList()) {
            if (!overrides.containsKey(flag.name()) && !OMITTED_SETTINGS.contains(flag.name())) {
                arguments.addAll(flag.arguments());
            }
            parsed += flag.arguments().size();
        }
        // etcd rejects whatever follows its flags.
        arguments.addAll(command.argv().subList(parsed, command.argv().size()));
        return run(nextStart, deadline, arguments, variables);
    }

    private Command.Result run(
            NextStart nextStart, Deadline deadline, List<String> arguments, Map<String, String> variables)
            throws IOException {
        List<String> command = new ArrayList<>();
        command.add(nextStart.program().toString());
        // etcd quotes fragments of an invalid value, which no pattern could find in its output.
        arguments.forEach(argument -> command.add(Redaction.dropOverrun(argument)));
        Map<String, String> environment = new HashMap<>(variables);
        environment.putAll(UnsupportedArch.variables(nextStart));
        environment.replaceAll((name, value) -> Redaction.dropOverrun(value));
        return launcher.run(new Command(
                command,
                deadline.remaining(),
                Optional.of(environment),
                Optional.of(nextStart.settings().workingDirectory()).filter(Files::isExecutable)));
    }

    private List<PreflightFinding> parseRejection(NextStart nextStart, Command.Result result) {
        String reason =
                EtcdOutput.findExitReason(result.stderr().lines().toList()).orElse("");
        if (reason.contains(UNCREATABLE_DIRECTORY)
                || CertificateCheck.files(nextStart.settings()).stream()
                        .anyMatch(file -> isHidden.test(file) && reason.contains(file.getFileName() + ":"))) {
            return List.of();
        }
        // The agent's sandbox or its limits may have caused a signal, or a fatal error of the Go runtime.
        if (reason.isEmpty()
                || result.exitStatus() > MAX_EXIT_STATUS
                || result.stderr().contains("fatal error: ")) {
            return List.of(new PreflightFinding(
                    Kind.VALIDATION_CRASHED,
                    "etcd crashed while validating its configuration (exit status " + result.exitStatus() + ").",
                    "Check that etcd is installed correctly"));
        }
        List<Step> steps = nextStart
                .configFile()
                .map(file -> List.of(Step.manual("Correct it in " + file.path())))
                .orElse(List.of(
                        Step.manual("Correct it in the unit or its environment file"),
                        Step.here("To show the unit", Control.SETTINGS).optional()));
        return List.of(new PreflightFinding(
                        Kind.SETTINGS_REJECTED,
                        "etcd's configuration is invalid: " + Redaction.redactOutput(reason, nextStart.settings())
                                + (reason.endsWith(".") ? "" : "."),
                        steps)
                .concerning(nextStart.settings().findMentioned(Redaction.redactOutput(reason, nextStart.settings()))));
    }
}
