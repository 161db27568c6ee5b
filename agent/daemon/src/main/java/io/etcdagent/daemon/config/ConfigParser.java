package io.etcdagent.daemon.config;

import io.etcdagent.daemon.api.http.CertificateRoles;
import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.protocol.Durations;
import io.etcdagent.systemd.UnitName;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.function.Function;
import java.util.logging.Level;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses setting values into an {@link AgentConfig}, collecting all errors instead of stopping at the first. */
final class ConfigParser {

    private static final String OCTET = "(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])";

    /**
     * An IPv4 or bracketed IPv6 address with a port. Host names are not accepted, because their addresses can change.
     */
    private static final Pattern LISTEN_ADDRESS = Pattern.compile(
            "(?:\\[([0-9A-Fa-f.]*:[0-9A-Fa-f:.]*)]|(" + OCTET + "(?:\\." + OCTET + "){3})):([0-9]{1,5})");

    private static final String CERTIFICATE_NAMES_FORMAT =
            "a comma-separated list of cn:NAME, dns:NAME, uri:URI, ip:ADDRESS or email:ADDRESS";

    private static final String DURATION_FORMAT = "a duration of at least 1m, such as 30m, 6h or 1d";

    private static final Map<String, Level> LEVELS = Map.of(
            "error", Level.SEVERE,
            "warn", Level.WARNING,
            "info", Level.INFO,
            "debug", Level.FINE);

    private final SettingValues values;
    private final List<String> errors = new ArrayList<>();

    ConfigParser(SettingValues values) {
        this.values = values;
    }

    /** Returns the errors found so far. */
    List<String> errors() {
        return List.copyOf(errors);
    }

    /** Returns the configuration, or empty if there are errors or the endpoint of the local member is unknown. */
    Optional<AgentConfig> parseConfig() {
        Optional<URI> endpoint =
                parseOptional(Setting.ENDPOINT, ConfigParser::parseClientUrl, "a URL such as https://10.0.0.1:2379");
        AgentConfig config = new AgentConfig(
                path(Setting.SOCKET),
                path(Setting.STATE_DIR),
                parse(Setting.PREFIX, Keys::new, "a path such as /etcd-agent", new Keys("/etcd-agent")),
                endpoint.orElse(URI.create("http://invalid")),
                tls(),
                login(),
                deployment(),
                seconds(Setting.HEALTH_INTERVAL),
                seconds(Setting.VERIFY_TIMEOUT),
                backups(),
                parseOptional(
                        Setting.METRICS_LISTEN,
                        this::parseMetricsAddress,
                        "an IP address and a port that etcd does not use, such as 0.0.0.0:2391"),
                parse(Setting.LOG_LEVEL, ConfigParser::parseLevel, "error, warn, info or debug", Level.INFO),
                listener(),
                Check.thresholds(this::threshold),
                values.member());
        return endpoint.isPresent() && errors.isEmpty() ? Optional.of(config) : Optional.empty();
    }

    /** Parses only the settings that discovery needs, before the others can be resolved. */
    Deployment deployment() {
        return new Deployment(
                parse(
                        Setting.UNIT,
                        name -> name.equals("none") ? Optional.empty() : Optional.of(new UnitName(name)),
                        "none or the full name of a systemd unit, such as etcd.service",
                        Optional.empty()),
                parseOptional(
                                Setting.ETCD_COMMAND,
                                ConfigParser::parseEtcdCommand,
                                "an absolute path that ends in /etcd, followed by any flags")
                        .orElse(List.of()),
                Path.of(value(Setting.STATE_DIR)));
    }

    private static List<String> parseEtcdCommand(String text) {
        List<String> argv = List.of(text.strip().split("\\s+"));
        require(argv.get(0).matches("/(.*/)?etcd"), text);
        return argv;
    }

    private Optional<TlsFiles> tls() {
        Optional<Path> ca = optionalPath(Setting.CACERT);
        Optional<Path> certificate = optionalPath(Setting.CERT);
        Optional<Path> key = optionalPath(Setting.KEY);
        requireBoth(certificate, Setting.CERT, key, Setting.KEY);
        if (ca.isEmpty() && certificate.isPresent()) {
            errors.add(Setting.CERT.variable() + " requires " + Setting.CACERT.variable());
        }
        // If the endpoint was discovered, a missing CA is reported as a problem but does not prevent startup.
        if (ca.isEmpty()
                && values.isSet(Setting.ENDPOINT)
                && value(Setting.ENDPOINT).startsWith("https:")) {
            errors.add("an https " + Setting.ENDPOINT.variable() + " requires " + Setting.CACERT.variable());
        }
        if (certificate.isPresent() != key.isPresent()) {
            return Optional.empty();
        }
        return ca.map(file -> new TlsFiles(file, certificate, key));
    }

    private Optional<EtcdLogin> login() {
        Optional<String> user = Optional.of(value(Setting.ETCD_USER)).filter(name -> !name.isEmpty());
        Optional<Path> password = optionalPath(Setting.ETCD_PASSWORD_FILE);
        requireBoth(user, Setting.ETCD_USER, password, Setting.ETCD_PASSWORD_FILE);
        return user.flatMap(name -> password.map(file -> new EtcdLogin(name, file)));
    }

    private void requireBoth(Optional<?> firstValue, Setting first, Optional<?> secondValue, Setting second) {
        if (firstValue.isPresent() != secondValue.isPresent()) {
            errors.add(first.variable() + " and " + second.variable() + " must be set together");
        }
    }

    private Optional<TlsListener.Settings> listener() {
        // Parse all values first, so that errors are reported even if the listener is disabled.
        Optional<InetSocketAddress> address = parseOptional(
                Setting.LISTEN,
                ConfigParser::parseListenAddress,
                "an IP address and port such as 10.0.0.1:2390, 0.0.0.0:2390 or [::]:2390");
        Optional<Path> certificate = optionalPath(Setting.LISTEN_CERT);
        Optional<Path> key = optionalPath(Setting.LISTEN_KEY);
        Optional<Path> ca = optionalPath(Setting.LISTEN_CACERT);
        CertificateRoles roles = new CertificateRoles(
                certificateNames(Setting.REMOTE_OBSERVE),
                certificateNames(Setting.REMOTE_INSPECT),
                certificateNames(Setting.REMOTE_OPERATE));
        if (address.isPresent() && (certificate.isEmpty() || key.isEmpty() || ca.isEmpty())) {
            errors.add(Setting.LISTEN.variable() + " requires " + Setting.LISTEN_CERT.variable() + ", "
                    + Setting.LISTEN_KEY.variable() + " and " + Setting.LISTEN_CACERT.variable());
            return Optional.empty();
        }
        return address.map(listenAddress -> new TlsListener.Settings(
                listenAddress,
                new TlsListener.TlsFiles(certificate.orElseThrow(), key.orElseThrow(), ca.orElseThrow()),
                roles));
    }

    private List<CertificateRoles.Name> certificateNames(Setting setting) {
        return parse(setting, CertificateRoles.Name::parseList, CERTIFICATE_NAMES_FORMAT, List.of());
    }

    private OptionalDouble threshold(Check check) {
        return Arrays.stream(Setting.values())
                .filter(setting -> setting.isThresholdOf(check))
                .findFirst()
                .map(setting -> parse(setting, check::parseThreshold, check.syntax(), OptionalDouble.empty()))
                .orElseGet(() -> check.parseThreshold(check.defaultThreshold()));
    }

    private Backups.BackupConfig backups() {
        boolean external = value(Setting.BACKUP_INTERVAL).strip().equals("off");
        return new Backups.BackupConfig(
                external
                        ? Optional.empty()
                        : parseOptional(
                                Setting.BACKUP_INTERVAL, ConfigParser::parseBackupPeriod, DURATION_FORMAT + ", or off"),
                external,
                optionalPath(Setting.BACKUP_DIR).orElseGet(() -> Path.of(value(Setting.STATE_DIR), "backups")),
                parse(
                        Setting.BACKUP_RETENTION,
                        ConfigParser::parseRetention,
                        "a count and an age such as 4,2d",
                        new BackupFiles.Retention(1, Duration.ZERO)));
    }

    private static BackupFiles.Retention parseRetention(String text) {
        String[] parts = text.split(",", -1);
        require(parts.length == 2 && parts[0].strip().matches("[1-9]\\d{0,3}"), text);
        return new BackupFiles.Retention(Integer.parseInt(parts[0].strip()), parseBackupPeriod(parts[1]));
    }

    /** Parses a period of at least a minute. Requires a unit, because a plain number is unlikely to mean seconds. */
    private static Duration parseBackupPeriod(String text) {
        require(!text.strip().matches("[\\d.]+"), text);
        return Durations.parse(text)
                .filter(period -> period.toMinutes() >= 1)
                .orElseThrow(() -> new IllegalArgumentException(text));
    }

    private String value(Setting setting) {
        return values.get(setting).map(SourcedValue::value).orElse("");
    }

    /** Records an error and returns {@code fallback} if the parser throws {@link IllegalArgumentException}. */
    private <T> T parse(Setting setting, Function<String, T> parser, String expectedFormat, T fallback) {
        String value = value(setting);
        try {
            return parser.apply(value);
        } catch (IllegalArgumentException e) {
            errors.add(setting.variable() + " is not " + expectedFormat + ": " + value);
            return fallback;
        }
    }

    private <T> Optional<T> parseOptional(Setting setting, Function<String, T> parser, String expectedFormat) {
        return value(setting).isEmpty()
                ? Optional.empty()
                : parse(setting, value -> Optional.of(parser.apply(value)), expectedFormat, Optional.empty());
    }

    private Optional<Path> optionalPath(Setting setting) {
        return parseOptional(setting, ConfigParser::parseAbsolutePath, "an absolute path");
    }

    private Path path(Setting setting) {
        return parse(setting, ConfigParser::parseAbsolutePath, "an absolute path", Path.of("/"));
    }

    private Duration seconds(Setting setting) {
        return parse(
                setting,
                value -> Durations.parse(value)
                        .filter(duration ->
                                duration.toMillisPart() == 0 && !duration.isZero() && duration.toSeconds() <= 86_400)
                        .orElseThrow(() -> new IllegalArgumentException(value)),
                "a duration in whole seconds from 1s to 1d, such as 30s or 5m",
                Duration.ofSeconds(1));
    }

    private static Path parseAbsolutePath(String text) {
        Path path = Path.of(text);
        require(path.isAbsolute(), text);
        return path;
    }

    private static URI parseClientUrl(String text) {
        return EtcdSettings.parseUrl(text).orElseThrow(() -> new IllegalArgumentException(text));
    }

    private static InetSocketAddress parseListenAddress(String text) {
        Matcher parts = LISTEN_ADDRESS.matcher(text);
        require(parts.matches(), text);
        int port = Integer.parseInt(parts.group(3));
        require(port > 0, text);
        String address = parts.group(1) == null ? parts.group(2) : parts.group(1);
        try {
            // This does not trigger a DNS lookup, because the pattern accepts only IP literals.
            return new InetSocketAddress(InetAddress.getByName(address), port);
        } catch (UnknownHostException e) {
            throw new IllegalArgumentException(text, e);
        }
    }

    /** Parses an address and a port, also in the form of etcd's listen-metrics-urls. Does not resolve "localhost". */
    private InetSocketAddress parseMetricsAddress(String text) {
        InetSocketAddress address =
                parseListenAddress(text.replaceFirst("^http://", "").replaceFirst("^localhost:", "127.0.0.1:"));
        // The agent would take the port at the next boot or restart, and etcd could then not start.
        require(
                values.member().stream()
                        .flatMap(member -> member.settings().allListenUrls().stream())
                        .filter(url -> UrlHost.port(url) == address.getPort())
                        .noneMatch(url -> address.getAddress().isAnyLocalAddress()
                                || EtcdSettings.isWildcard(url)
                                || UrlHost.of(url)
                                        .replace("localhost", "127.0.0.1")
                                        .equals(address.getAddress().getHostAddress())),
                text);
        return address;
    }

    private static Level parseLevel(String name) {
        return Optional.ofNullable(LEVELS.get(name)).orElseThrow(() -> new IllegalArgumentException(name));
    }

    private static void require(boolean valid, String text) {
        if (!valid) {
            throw new IllegalArgumentException(text);
        }
    }
}
