package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.datadir.MemberFiles;
import java.math.BigInteger;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * etcd's settings by flag name, each with its source. An empty value is treated as unset, so etcd's default applies.
 * Only the name can be empty, by a flag or in a config file. A value that may appear in messages has no overrun; see
 * {@link Redaction}.
 */
public final class EtcdSettings {

    private static final Pattern TRAILING_SLASHES = Pattern.compile("/+$");
    private static final Pattern SCHEME = Pattern.compile("^[A-Za-z]+:");
    private static final char REPLACEMENT_CHARACTER = 0xfffd;

    /** The defaults of etcd 3.4 to 3.6 (embed/config.go). */
    private static final Map<String, String> DEFAULTS = Map.of(
            "name", "default",
            "listen-client-urls", "http://localhost:2379",
            "advertise-client-urls", "http://localhost:2379",
            "listen-peer-urls", "http://localhost:2380",
            "initial-advertise-peer-urls", "http://localhost:2380",
            "initial-cluster-state", "new");

    /** Maps each setting with advertised URLs to its listeners. */
    private static final Map<String, String> LISTENERS =
            Map.of("advertise-client-urls", "listen-client-urls", "initial-advertise-peer-urls", "listen-peer-urls");

    /**
     * Matches the settings that are known not to be secret. Any other variable in etcd's environment file may contain a
     * password.
     */
    private static final Pattern PRINTABLE = Pattern.compile("(?:experimental-)?(?:"
            + "name|(?:data|wal)-dir|config-file|(?:listen|advertise|initial-advertise)-(?:peer|client|client-http|metrics)-urls"
            + "|initial-cluster(?:-state)?|force-new-cluster|heartbeat-interval|election-timeout|pre-vote"
            + "|snapshot-(?:count|catchup-entries)|max-(?:snapshots|wals|learners|txn-ops|request-bytes|concurrent-streams)"
            + "|quota-backend-bytes|auto-compaction-(?:mode|retention)|strict-reconfig-check|enable-(?:v2|pprof|grpc-gateway)"
            + "|(?:peer-)?(?:client-)?(?:cert-file|key-file|trusted-ca-file|crl-file|cert-auth|auto-tls)"
            + "|(?:peer|client)-cert-allowed-(?:cn|hostname)|grpc-keepalive-(?:min-time|interval|timeout)"
            + "|cipher-suites|tls-(?:min|max)-version|initial-corrupt-check|corrupt-check-time|feature-gates"
            + "|logger|log-(?:level|format|outputs?)|debug|metrics|proxy|v2-deprecation)");

    /**
     * Matches the bootstrap settings. A member with data ignores them, and a recovered member runs with values that
     * differ from those in its unit.
     */
    private static final Pattern BOOTSTRAP_SETTING = Pattern.compile("initial-.*|discovery.*");

    private static final Set<String> WILDCARDS = Set.of("0.0.0.0", "[::]");

    private static final Pattern LOOPBACK_HOST = Pattern.compile("localhost|127\\.[0-9.]+|\\[::1]|\\[(0:){7}1]");

    /** Go's values for true, and those of YAML, which a saved {@link LastRun} may contain. */
    private static final Set<String> TRUE_VALUES = Set.of("true", "1", "t", "y", "yes", "on");

    private enum Source {
        COMMAND,
        CONFIG_FILE,
        LAST_RUN
    }

    private final Map<String, SourcedValue<String>> values;
    private final Path workingDirectory;

    private final boolean wrapped;

    /** The wrapper, file or variable that may pass settings which the agent cannot read, or null if there is none. */
    private final @Nullable String unknownSource;

    private final Source source;

    private EtcdSettings(
            Map<String, SourcedValue<String>> values,
            Path workingDirectory,
            boolean wrapped,
            @Nullable String unknownSource,
            Source source) {
        Map<String, SourcedValue<String>> redacted = new LinkedHashMap<>(values);
        redacted.replaceAll(
                (name, setting) -> isPrintable(name) || isPath(name) ? setting.map(Redaction::dropOverrun) : setting);
        this.values = Collections.unmodifiableMap(redacted);
        this.workingDirectory = workingDirectory;
        this.wrapped = wrapped;
        this.unknownSource = unknownSource;
        this.source = source;
    }

    /**
     * Creates settings that have a single source.
     *
     * @param content the values by flag name
     * @param origin the source for messages, such as {@code in /etc/etcd.yml}
     * @param workingDirectory etcd's working directory, against which relative paths are resolved
     */
    public static EtcdSettings of(Map<String, String> content, String origin, Path workingDirectory) {
        return new EtcdSettings(withOrigin(content, origin), workingDirectory, false, null, Source.COMMAND);
    }

    /** Creates settings from flags and variables. A flag takes precedence over its variable. */
    public static EtcdSettings of(EtcdCommand command, Path workingDirectory) {
        Map<String, SourcedValue<String>> values = new LinkedHashMap<>();
        command.environment().forEach((variable, value) -> {
            if (variable.startsWith("ETCD_") && !value.value().isEmpty()) {
                // etcd ignores a name such as ETCD_data_dir, but logs its value, which may have to be redacted.
                values.put(variable(flag(variable)).equals(variable) ? flag(variable) : variable, value);
            }
        });
        command.flags()
                .forEach((flag, value) ->
                        values.put(flag, new SourcedValue<>(value, "--" + flag + " " + command.origin())));
        return new EtcdSettings(
                values,
                workingDirectory,
                !command.isEtcd(),
                command.isEtcd() ? null : command.program(),
                Source.COMMAND);
    }

    /** Returns the flag name for a variable. */
    public static String flag(String variable) {
        return variable.substring("ETCD_".length()).toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /**
     * Replaces all values with those of a config file, because etcd ignores flags and variables when it has a config
     * file (etcdmain/config.go).
     */
    EtcdSettings replaceWith(Map<String, String> content, String origin) {
        return new EtcdSettings(
                withOrigin(content, origin), workingDirectory, wrapped, unknownSource, Source.CONFIG_FILE);
    }

    private static Map<String, SourcedValue<String>> withOrigin(Map<String, String> content, String origin) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>();
        content.forEach((name, value) -> result.put(name, new SourcedValue<>(value, name + " " + origin)));
        return result;
    }

    /** Returns a copy in which nothing is certain, because a file or a variable that could not be read may override it. */
    EtcdSettings without(String unreadSource) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>(values);
        result.replaceAll((name, setting) -> new SourcedValue<>(setting.value(), setting.source(), false));
        return new EtcdSettings(result, workingDirectory, wrapped, unreadSource, source);
    }

    /** Returns a copy in which the files and directories have other paths, as they do outside a container. */
    EtcdSettings withPaths(UnaryOperator<Path> translation) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>(values);
        result.replaceAll((name, setting) -> isPath(name) && isSet(name)
                ? setting.map(path ->
                        translation.apply(workingDirectory.resolve(path)).toString())
                : setting);
        return new EtcdSettings(result, workingDirectory, wrapped, unknownSource, source);
    }

    /** Returns whether a setting names a file or a directory. */
    public static boolean isPath(String name) {
        return name.endsWith("-file") || name.endsWith("-dir");
    }

    /** Returns the paths that were not UTF-8. Decoding has replaced their invalid bytes, so they name other files. */
    List<SourcedValue<String>> findMalformedPaths() {
        return values.entrySet().stream()
                .filter(setting -> isPath(setting.getKey()))
                .map(Map.Entry::getValue)
                .filter(path -> path.value().indexOf(REPLACEMENT_CHARACTER) >= 0)
                .toList();
    }

    /** Replaces all values with those that {@link LastRun} has completed. */
    EtcdSettings fromLastRun(Map<String, SourcedValue<String>> completed) {
        return new EtcdSettings(completed, workingDirectory, wrapped, unknownSource, Source.LAST_RUN);
    }

    /** Returns whether it is known where etcd listens and where it keeps its data. */
    public boolean isCertain() {
        return urls("listen-client-urls").certain() && dataDirectory().certain();
    }

    /** Returns whether these are the settings of etcd's last run, because the current ones could not be read. */
    public boolean isFromLastRun() {
        return source == Source.LAST_RUN;
    }

    boolean isFromConfigFile() {
        return source == Source.CONFIG_FILE;
    }

    /**
     * Returns a copy that takes its sources from {@code definition} wherever the values are equal, so that messages
     * point to the file that an operator would edit.
     */
    EtcdSettings withSources(EtcdSettings definition) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>(values);
        result.replaceAll((name, current) -> {
            SourcedValue<String> defined = definition.values.get(name);
            return defined != null && defined.value().equals(current.value())
                    ? new SourcedValue<>(current.value(), defined.source(), current.certain())
                    : current;
        });
        return new EtcdSettings(result, workingDirectory, wrapped, unknownSource, source);
    }

    /** Returns a setting or etcd's default, or empty if there is neither. */
    public Optional<SourcedValue<String>> get(String name) {
        return Optional.ofNullable(values.get(name))
                .filter(setting -> !setting.value().isEmpty() || name.equals("name"))
                .or(() -> Optional.ofNullable(DEFAULTS.get(name)).map(this::defaultValue));
    }

    /** Returns a setting, or else the given default of etcd, which is not certain if a source is unknown. */
    SourcedValue<String> getOrDefault(String name, String fallback) {
        return get(name).orElseGet(() -> defaultValue(fallback));
    }

    /** Returns a numeric setting in any of Go's notations, or empty if it is unset or malformed. */
    public OptionalLong number(String name) {
        return get(name).flatMap(setting -> GoNumbers.parseInteger(setting.value())).stream()
                .filter(number -> number.bitLength() < Long.SIZE)
                .mapToLong(BigInteger::longValue)
                .findFirst();
    }

    /** Returns the variable name for a flag. */
    public static String variable(String flag) {
        return "ETCD_" + flag.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** Returns whether a setting is set explicitly. */
    public boolean isSet(String name) {
        return values.containsKey(name) && !values.get(name).value().isEmpty();
    }

    /** Returns whether etcd, if it has no data, joins an existing cluster instead of creating one. */
    public boolean isSetToJoin() {
        return get("initial-cluster-state").orElseThrow().value().equals("existing");
    }

    /** Returns the effective WAL directory. */
    public SourcedValue<Path> walDirectory() {
        return path("wal-dir").orElseGet(() -> dataDirectory().map(data -> data.resolve("member/wal")));
    }

    public Path databaseFile() {
        return MemberFiles.databaseFile(dataDirectory().value());
    }

    public List<Path> storageDirectories() {
        return List.of(dataDirectory().value(), walDirectory().value());
    }

    /** Returns the names of all settings that are present. */
    public Set<String> names() {
        return values.keySet();
    }

    /** Returns the sorted names of the settings that differ in {@code next}, excluding bootstrap settings. */
    public List<String> findChanges(EtcdSettings next) {
        return Stream.concat(names().stream(), next.names().stream())
                .distinct()
                .sorted()
                .filter(name -> !isBootstrapSetting(name))
                .filter(name -> !get(name)
                        .map(SourcedValue::value)
                        .equals(next.get(name).map(SourcedValue::value)))
                .toList();
    }

    public static boolean isBootstrapSetting(String name) {
        return BOOTSTRAP_SETTING.matcher(name).matches();
    }

    /** Returns whether the value of a setting may appear in messages and logs. */
    public static boolean isPrintable(String name) {
        return PRINTABLE.matcher(name).matches();
    }

    /**
     * Returns the settings that etcd's error is about, by flag name: those that it names, or else those whose path or
     * URL it contains.
     */
    public List<String> findMentioned(String error) {
        List<String> set = names().stream().filter(this::isSet).sorted().toList();
        List<String> named = set.stream()
                .filter(name ->
                        mentions(error, variable(name)) || mentions(error, "--" + name) || mentions(error, "-" + name))
                .toList();
        return !named.isEmpty()
                ? named
                : set.stream()
                        .filter(name -> mentionsValue(error, name)
                                || mentionsListener(error, name)
                                || (name.contains("-") && mentions(error, name.replace('-', ' ') + ":")))
                        .toList();
    }

    private boolean mentionsValue(String error, String name) {
        return name.matches(".*-(?:file|dir|urls)")
                && mentions(error, get(name).orElseThrow().value());
    }

    /** Returns whether the error is about listening on one of a setting's URLs, which Go prints without the scheme. */
    private boolean mentionsListener(String error, String name) {
        return name.startsWith("listen-")
                && urls(name).value().stream().anyMatch(url -> mentions(error, "listen tcp " + url.getRawAuthority()));
    }

    private static boolean mentions(String text, String word) {
        return Pattern.compile("(?<![\\w/-])" + Pattern.quote(word) + "(?![\\w-])")
                .matcher(text)
                .find();
    }

    /** Returns whether a setting such as {@code listen-peer-urls} covers a URL. A name may stand for any address. */
    public boolean listensOn(String setting, URI url) {
        String host = UrlHost.of(url);
        return urls(setting).value().stream()
                .filter(listen ->
                        listen.getScheme().equals(url.getScheme()) && UrlHost.port(listen) == UrlHost.port(url))
                .anyMatch(listen -> isWildcard(listen)
                        || host.equals(UrlHost.of(listen))
                        || (!host.matches("[\\d.]+")
                                && isLoopbackOrWildcard(List.of(url)) == isLoopbackOrWildcard(List.of(listen))));
    }

    private SourcedValue<String> defaultValue(String value) {
        return unknownSource == null
                ? new SourcedValue<>(value, "etcd's default")
                : new SourcedValue<>(value, "etcd's default, unless " + unknownSource + " sets it", false);
    }

    public boolean isEnabled(String name) {
        return get(name)
                .map(setting -> TRUE_VALUES.contains(setting.value().toLowerCase(Locale.ROOT)))
                .orElse(false);
    }

    /** Returns whether that version of etcd serves the v2 API with these settings. Up to 3.3, it does by default. */
    public boolean servesV2(EtcdVersion version) {
        return isSet("enable-v2") ? isEnabled("enable-v2") : version.minor() < 4;
    }

    public boolean hasWrapper() {
        return wrapped;
    }

    public Path workingDirectory() {
        return workingDirectory;
    }

    /** Returns a path setting, resolved against etcd's working directory. */
    public Optional<SourcedValue<Path>> path(String name) {
        return get(name).map(setting -> setting.map(workingDirectory::resolve));
    }

    /** Returns the data directory. By default, etcd derives it from the member name. */
    public SourcedValue<Path> dataDirectory() {
        return path("data-dir").orElseGet(() -> {
            SourcedValue<String> name = name();
            String defaultName = name.value() + ".etcd";
            return (unknownSource == null ? name.map(ignored -> defaultName) : defaultValue(defaultName))
                    .map(workingDirectory::resolve);
        });
    }

    public SourcedValue<String> name() {
        return get("name").orElseThrow();
    }

    /** Returns a list of URLs. Unix socket URLs, which etcd also accepts, are omitted. */
    public SourcedValue<List<URI>> urls(String name) {
        SourcedValue<String> setting = getOrDefault(name, "");
        SourcedValue<List<URI>> urls = setting.map(EtcdSettings::parseUrls);
        // See UpdateDefaultClusterFromName in embed/config.go.
        boolean replaced = LISTENERS.containsKey(name)
                && setting.value().equals(DEFAULTS.get(name))
                && urls(LISTENERS.get(name)).value().stream()
                        .anyMatch(url -> UrlHost.of(url).equals("0.0.0.0"));
        return replaced
                ? new SourcedValue<>(
                        urls.value(), urls.source() + ", which etcd replaces with an address of the host", false)
                : urls;
    }

    static List<URI> parseUrls(String list) {
        return Arrays.stream(list.split(",", -1))
                .map(String::strip)
                .map(url -> SCHEME.matcher(url)
                        .replaceFirst(scheme -> scheme.group().toLowerCase(Locale.ROOT)))
                .map(EtcdSettings::parseUrl)
                .flatMap(Optional::stream)
                .toList();
    }

    /** Parses an HTTP or HTTPS URL with a host and a port. Returns empty for anything else. */
    public static Optional<URI> parseUrl(String text) {
        try {
            URI url = new URI(TRAILING_SLASHES.matcher(text).replaceFirst(""));
            boolean http = "http".equals(url.getScheme()) || "https".equals(url.getScheme());
            return http && UrlHost.port(url) >= 0 ? Optional.of(url) : Optional.empty();
        } catch (URISyntaxException e) {
            return Optional.empty();
        }
    }

    /** Returns the URLs of all of etcd's listeners. */
    public List<URI> allListenUrls() {
        return Stream.of("listen-peer-urls", "listen-client-urls", "listen-client-http-urls", "listen-metrics-urls")
                .flatMap(name -> urls(name).value().stream())
                .toList();
    }

    /** Returns whether the URL has a wildcard address. A client that connects to such a URL reaches its own host. */
    public static boolean isWildcard(URI url) {
        return WILDCARDS.contains(UrlHost.of(url));
    }

    /** Returns whether all URLs have a loopback or wildcard address, which other hosts cannot use. */
    public static boolean isLoopbackOrWildcard(Collection<URI> urls) {
        return urls.stream()
                .allMatch(url -> isWildcard(url)
                        || LOOPBACK_HOST.matcher(UrlHost.of(url)).matches());
    }
}
