package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.etcd.UrlHost;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * etcd's settings, by the names of its flags, each with where it was set. An empty value counts as not set; then etcd's
 * default applies.
 */
public final class EtcdSettings {

    /** The defaults of etcd 3.4 to 3.6 (embed/config.go). */
    private static final Map<String, String> DEFAULTS = Map.of(
            "name", "default",
            "listen-client-urls", "http://localhost:2379",
            "advertise-client-urls", "http://localhost:2379",
            "initial-advertise-peer-urls", "http://localhost:2380",
            "initial-cluster-state", "new");

    private static final Set<String> WILDCARDS = Set.of("0.0.0.0", "[::]");

    private final Map<String, SourcedValue<String>> values;
    private final Path workingDirectory;

    /**
     * The program that starts etcd with flags and variables that the agent cannot see; empty if etcd is started
     * directly.
     */
    private final String wrapper;

    private EtcdSettings(Map<String, SourcedValue<String>> values, Path workingDirectory, String wrapper) {
        this.values = Collections.unmodifiableMap(values);
        this.workingDirectory = workingDirectory;
        this.wrapper = wrapper;
    }

    /**
     * Settings that all come from one place.
     *
     * @param content by the names of the flags
     * @param origin for people, such as {@code in /etc/etcd.yml}
     * @param workingDirectory where etcd is started, and where relative paths begin
     */
    public static EtcdSettings of(Map<String, String> content, String origin, Path workingDirectory) {
        return new EtcdSettings(Map.of(), workingDirectory, "").replaceWith(content, origin);
    }

    /** Settings from flags and variables; a flag wins over its variable. */
    public static EtcdSettings of(EtcdCommand command, Path workingDirectory) {
        Map<String, SourcedValue<String>> values = new LinkedHashMap<>();
        command.environment().forEach((variable, value) -> {
            if (variable.startsWith("ETCD_")) {
                values.put(flag(variable), value);
            }
        });
        command.flags()
                .forEach((flag, value) ->
                        values.put(flag, new SourcedValue<>(value, "--" + flag + " " + command.origin())));
        return new EtcdSettings(values, workingDirectory, command.isEtcd() ? "" : command.program());
    }

    /** The name of the flag that corresponds to a variable. */
    static String flag(String variable) {
        return variable.substring("ETCD_".length()).toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /**
     * The settings of a config file, which replace all others: with a config file etcd ignores flags and variables
     * ("other configuration command line flags and environment variables will be ignored if provided",
     * etcdmain/config.go).
     */
    EtcdSettings replaceWith(Map<String, String> content, String origin) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>();
        content.forEach((name, value) -> result.put(name, new SourcedValue<>(value, name + " " + origin)));
        return new EtcdSettings(result, workingDirectory, wrapper);
    }

    /**
     * These settings, but with the sources from the definition wherever both have the same value, because that is where
     * an operator changes them.
     */
    EtcdSettings withSources(EtcdSettings definition) {
        Map<String, SourcedValue<String>> result = new LinkedHashMap<>(values);
        result.replaceAll((name, current) -> {
            SourcedValue<String> defined = definition.values.get(name);
            return defined != null && defined.value().equals(current.value()) ? defined : current;
        });
        return new EtcdSettings(result, workingDirectory, wrapper);
    }

    /** A setting, or etcd's default; empty if it is not set and has no default. */
    public Optional<SourcedValue<String>> get(String name) {
        return Optional.ofNullable(values.get(name))
                .filter(setting -> !setting.value().isEmpty())
                .or(() -> Optional.ofNullable(DEFAULTS.get(name)).map(this::defaultValue));
    }

    /** The name of the variable that corresponds to a flag. */
    public static String variable(String flag) {
        return "ETCD_" + flag.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** Whether a setting has a value other than by default. */
    public boolean isSet(String name) {
        return values.containsKey(name) && !values.get(name).value().isEmpty();
    }

    /** The directory of the write-ahead log. */
    public SourcedValue<Path> walDirectory() {
        return path("wal-dir").orElseGet(() -> dataDirectory().map(data -> data.resolve("member/wal")));
    }

    /** The names of all settings that are set. */
    public Set<String> names() {
        return values.keySet();
    }

    private SourcedValue<String> defaultValue(String value) {
        return wrapper.isEmpty()
                ? new SourcedValue<>(value, "etcd's default")
                : new SourcedValue<>(value, wrapper + " may set it; etcd's default otherwise", false);
    }

    /** Whether a boolean setting is true. */
    public boolean isEnabled(String name) {
        return get(name)
                .filter(setting -> List.of("true", "1", "t", "y", "yes", "on")
                        .contains(setting.value().toLowerCase(Locale.ROOT)))
                .isPresent();
    }

    /** Where etcd is started. */
    public Path workingDirectory() {
        return workingDirectory;
    }

    /** A file or directory; a relative path begins where etcd is started. */
    public Optional<SourcedValue<Path>> path(String name) {
        return get(name).map(setting -> setting.map(workingDirectory::resolve));
    }

    /** The data directory; etcd derives it from the member's name if it is not set. */
    public SourcedValue<Path> dataDirectory() {
        return path("data-dir").orElseGet(() -> {
            SourcedValue<String> name = name();
            String defaultName = name.value() + ".etcd";
            return (wrapper.isEmpty() ? name.map(ignored -> defaultName) : defaultValue(defaultName))
                    .map(workingDirectory::resolve);
        });
    }

    /** The name of the member. */
    public SourcedValue<String> name() {
        return get("name").orElseThrow();
    }

    /** A list of URLs with host and port. etcd also accepts the paths of Unix sockets, which are left out here. */
    public SourcedValue<List<URI>> urls(String name) {
        return get(name).orElseGet(() -> defaultValue("")).map(EtcdSettings::parseUrls);
    }

    static List<URI> parseUrls(String list) {
        return Arrays.stream(list.split(",", -1))
                .map(String::strip)
                .map(EtcdSettings::parseUrl)
                .flatMap(Optional::stream)
                .toList();
    }

    /** Parses an http or https URL with host and port; empty if it is not one. */
    public static Optional<URI> parseUrl(String text) {
        try {
            URI url = new URI(text.replaceFirst("/+$", ""));
            boolean http = "http".equals(url.getScheme()) || "https".equals(url.getScheme());
            return http && UrlHost.port(url) >= 0 ? Optional.of(url) : Optional.empty();
        } catch (URISyntaxException e) {
            return Optional.empty();
        }
    }

    /**
     * Whether this address stands for all addresses of the host that listens. A client that connects to it reaches its
     * own host.
     */
    public static boolean isWildcard(URI url) {
        return WILDCARDS.contains(UrlHost.of(url));
    }
}
