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

    private final Map<String, SourcedValue<String>> set;
    private final Path workingDirectory;

    /**
     * The program that starts etcd with flags and variables that the agent cannot see; empty if etcd is started
     * directly.
     */
    private final String hiddenBy;

    private EtcdSettings(Map<String, SourcedValue<String>> set, Path workingDirectory, String hiddenBy) {
        this.set = Collections.unmodifiableMap(set);
        this.workingDirectory = workingDirectory;
        this.hiddenBy = hiddenBy;
    }

    /**
     * Settings that all come from one place.
     *
     * @param values by the names of the flags
     * @param place for people, such as {@code in /etc/etcd.yml}
     * @param workingDirectory where etcd is started, and where relative paths begin
     */
    public static EtcdSettings of(Map<String, String> values, String place, Path workingDirectory) {
        return new EtcdSettings(Map.of(), workingDirectory, "").replacedBy(values, place);
    }

    /** Settings from flags and variables; a flag wins over its variable. */
    public static EtcdSettings of(EtcdCommand command, Path workingDirectory) {
        Map<String, SourcedValue<String>> set = new LinkedHashMap<>();
        command.environment().forEach((variable, value) -> {
            if (variable.startsWith("ETCD_")) {
                set.put(flag(variable), value);
            }
        });
        command.flags()
                .forEach(
                        (flag, value) -> set.put(flag, new SourcedValue<>(value, "--" + flag + " " + command.place())));
        return new EtcdSettings(set, workingDirectory, command.isEtcd() ? "" : command.program());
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
    EtcdSettings replacedBy(Map<String, String> content, String place) {
        Map<String, SourcedValue<String>> all = new LinkedHashMap<>();
        content.forEach((name, value) -> all.put(name, new SourcedValue<>(value, name + " " + place)));
        return new EtcdSettings(all, workingDirectory, hiddenBy);
    }

    /**
     * These settings, but with the sources from the definition wherever both have the same value, because that is where
     * an operator changes them.
     */
    EtcdSettings withSourcesOf(EtcdSettings definition) {
        Map<String, SourcedValue<String>> all = new LinkedHashMap<>(set);
        all.replaceAll((name, here) -> {
            SourcedValue<String> there = definition.set.get(name);
            return there != null && there.value().equals(here.value()) ? there : here;
        });
        return new EtcdSettings(all, workingDirectory, hiddenBy);
    }

    /** A setting, or etcd's default; empty if it is not set and has no default. */
    public Optional<SourcedValue<String>> get(String name) {
        return Optional.ofNullable(set.get(name))
                .filter(found -> !found.value().isEmpty())
                .or(() -> Optional.ofNullable(DEFAULTS.get(name)).map(this::unset));
    }

    /** The name of the variable that corresponds to a flag. */
    public static String variable(String flag) {
        return "ETCD_" + flag.toUpperCase(Locale.ROOT).replace('-', '_');
    }

    /** Whether a setting has a value other than by default. */
    public boolean isSet(String name) {
        return set.containsKey(name) && !set.get(name).value().isEmpty();
    }

    /** The directory of the write-ahead log. */
    public SourcedValue<Path> walDirectory() {
        return path("wal-dir").orElseGet(() -> dataDirectory().map(data -> data.resolve("member/wal")));
    }

    /** The names of all settings that are set. */
    public Set<String> names() {
        return set.keySet();
    }

    private SourcedValue<String> unset(String value) {
        return hiddenBy.isEmpty()
                ? new SourcedValue<>(value, "etcd's default")
                : new SourcedValue<>(value, hiddenBy + " may set it; etcd's default otherwise", false);
    }

    /** Whether a boolean setting is true. */
    public boolean on(String name) {
        return get(name)
                .filter(found -> List.of("true", "1", "t", "y", "yes", "on")
                        .contains(found.value().toLowerCase(Locale.ROOT)))
                .isPresent();
    }

    /** Where etcd is started. */
    public Path workingDirectory() {
        return workingDirectory;
    }

    /** A file or directory; a relative path begins where etcd is started. */
    public Optional<SourcedValue<Path>> path(String name) {
        return get(name).map(found -> found.map(workingDirectory::resolve));
    }

    /** The data directory; etcd derives it from the member's name if it is not set. */
    public SourcedValue<Path> dataDirectory() {
        return path("data-dir").orElseGet(() -> {
            SourcedValue<String> name = name();
            String unset = name.value() + ".etcd";
            return (hiddenBy.isEmpty() ? name.map(any -> unset) : unset(unset)).map(workingDirectory::resolve);
        });
    }

    /** The name of the member. */
    public SourcedValue<String> name() {
        return get("name").orElseThrow();
    }

    /** A list of URLs with host and port. etcd also accepts the paths of Unix sockets, which are left out here. */
    public SourcedValue<List<URI>> urls(String name) {
        return get(name).orElseGet(() -> unset("")).map(EtcdSettings::parseUrls);
    }

    static List<URI> parseUrls(String list) {
        return Arrays.stream(list.split(",", -1))
                .map(String::strip)
                .map(EtcdSettings::url)
                .flatMap(Optional::stream)
                .toList();
    }

    /** Parses an http or https URL with host and port; empty if it is not one. */
    public static Optional<URI> url(String text) {
        try {
            URI url = new URI(text.replaceFirst("/+$", ""));
            boolean web = "http".equals(url.getScheme()) || "https".equals(url.getScheme());
            return web && UrlHost.port(url) >= 0 ? Optional.of(url) : Optional.empty();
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
