package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import java.net.URI;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Finds problems in the local etcd's settings and certificates. Performs no I/O. */
public final class ConfigWarnings {

    private ConfigWarnings() {}

    /**
     * A configuration problem that an operator should fix.
     *
     * @param blocking whether it prevents the agent from connecting to its member
     * @param message the problem and its consequence
     * @param remedy how to fix it; null if there is no specific advice
     * @param files the files that etcd or the agent cannot use
     */
    public record ConfigProblem(
            boolean blocking, String message, @Nullable String remedy, List<Path> files) {

        public ConfigProblem(boolean blocking, String message, @Nullable String remedy) {
            this(blocking, message, remedy, List.of());
        }

        public static ConfigProblem blocking(String message) {
            return new ConfigProblem(true, message, null);
        }

        public static ConfigProblem blocking(String message, String remedy) {
            return new ConfigProblem(true, message, remedy);
        }

        public static ConfigProblem warning(String message, String remedy) {
            return new ConfigProblem(false, message, remedy);
        }

        ConfigProblem asWarning() {
            return new ConfigProblem(false, message, remedy, files);
        }

        ConfigProblem about(Path file) {
            return new ConfigProblem(blocking, message, remedy, List.of(file));
        }

        /** Returns the problem and its remedy on one line. */
        public String describe() {
            return remedy == null ? message : message + (message.endsWith(".") ? " " : ". ") + remedy;
        }
    }

    /**
     * Reports settings that will change, or that cannot be determined, at etcd's next start.
     *
     * @param runningSettings the settings of the running process; empty if etcd is not running
     */
    static List<ConfigProblem> checkNextStart(
            String unit, EtcdCommand nextCommand, EtcdSettings nextSettings, Optional<EtcdSettings> runningSettings) {
        List<ConfigProblem> problems = new ArrayList<>();
        if (runningSettings.isEmpty() && !nextCommand.isEtcd()) {
            problems.add(ConfigProblem.warning(
                    "ExecStart of " + unit + " runs " + nextCommand.program()
                            + ", so the agent cannot see etcd's flags",
                    "Restart the agent once etcd is running, or set ETCD_AGENT_ENDPOINT and the TLS files in"
                            + " /etc/default/etcd-agent"));
        }
        // The settings in an unread file would seem to have been removed.
        List<String> changes = runningSettings.isPresent() && nextCommand.isEtcd() && nextSettings.isCertain()
                ? describeChanges(runningSettings.get(), nextSettings)
                : List.of();
        if (!changes.isEmpty()) {
            problems.add(ConfigProblem.warning(
                    unit + " will have different settings after its next start: " + String.join(", ", changes),
                    "If that is intended, restart the member, and then the agent"));
        }
        return problems;
    }

    private static List<String> describeChanges(EtcdSettings runningSettings, EtcdSettings nextSettings) {
        return runningSettings.findChanges(nextSettings).stream()
                .map(name -> EtcdSettings.isPrintable(name)
                        ? name + " is " + formatValue(runningSettings, name) + " and will be "
                                + formatValue(nextSettings, name)
                        : name + " will change")
                .toList();
    }

    private static String formatValue(EtcdSettings settings, String name) {
        return settings.get(name)
                .map(setting -> "'" + Redaction.redactValue(setting.value()) + "'")
                .orElse("unset");
    }

    /** Checks the member's paths, addresses and TLS settings without contacting other hosts. */
    static List<ConfigProblem> checkMember(String unit, LocalMember member) {
        List<ConfigProblem> problems = new ArrayList<>();
        EtcdSettings settings = member.settings();
        for (SourcedValue<String> path : settings.findMalformedPaths()) {
            problems.add(ConfigProblem.blocking(
                    path.source() + " is not valid UTF-8, so the agent cannot open that path",
                    "Rename the file or directory"));
        }
        if (member.endpoint().isEmpty()) {
            problems.add(ConfigProblem.blocking(
                    unit + " has no client listener ("
                            + settings.urls("listen-client-urls").source() + ")",
                    "Set a client URL, such as http://127.0.0.1:2379"));
        }
        boolean tls = member.endpoint()
                .map(url -> url.value().getScheme().equals("https"))
                .orElse(false);
        if (tls && member.ca().isEmpty()) {
            problems.add(ConfigProblem.blocking(
                    unit + " serves clients over TLS, but its settings have no CA file to verify its certificate",
                    "Set ETCD_AGENT_CACERT in /etc/default/etcd-agent to the CA file"));
        }
        SourcedValue<List<URI>> advertisedUrls = settings.urls("advertise-client-urls");
        boolean localOnly = advertisedUrls.certain()
                && !advertisedUrls.value().isEmpty()
                && EtcdSettings.isLoopbackOrWildcard(advertisedUrls.value());
        boolean hasRemotePeers =
                !EtcdSettings.isLoopbackOrWildcard(member.initialPeers().keySet());
        if (localOnly && hasRemotePeers) {
            problems.add(
                    ConfigProblem.warning(
                            unit + " advertises only "
                                    + advertisedUrls.value().stream()
                                            .map(URI::toString)
                                            .collect(Collectors.joining(", "))
                                    + " ("
                                    + advertisedUrls.source()
                                    + "), which other hosts cannot reach. Their agents will report this member as unreachable and refuse restarts",
                            "Set ETCD_ADVERTISE_CLIENT_URLS and ETCD_LISTEN_CLIENT_URLS to a reachable address, then restart the member"));
        }
        return problems;
    }

    /** Checks the certificate that etcd presents to the agent at the given endpoint. */
    public static List<ConfigProblem> checkEtcdCertificate(CertificateFile certificate, URI endpoint, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> endpoint.getScheme().equals("https") && !info.matchesHost(UrlHost.of(endpoint)))
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "etcd's certificate " + certificate.file() + " is not valid for the agent's endpoint host "
                                + UrlHost.of(endpoint) + " (valid for: "
                                + (info.hosts().isEmpty() ? "none" : String.join(", ", info.hosts())) + ")",
                        "Reissue it with that host as a subject alternative name, or set ETCD_AGENT_ENDPOINT in"
                                + " /etc/default/etcd-agent to a URL that it covers")));
        return problems;
    }

    /** Checks the certificate that the agent presents to etcd. */
    public static List<ConfigProblem> checkAgentCertificate(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> !info.clientAuthentication())
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "The agent's client certificate " + certificate.file()
                                + " lacks the extended key usage clientAuth, so etcd rejects it",
                        "Reissue it with serverAuth and clientAuth, or set ETCD_AGENT_CERT and ETCD_AGENT_KEY in"
                                + " /etc/default/etcd-agent to a client certificate")));
        return problems;
    }

    /** Checks the certificate that the agent presents to its own clients. */
    public static List<ConfigProblem> checkListenerCertificate(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> !info.serverAuthentication())
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "The TLS listener's certificate " + certificate.file()
                                + " lacks the extended key usage serverAuth, so clients reject it",
                        "Reissue it with serverAuth, or set ETCD_AGENT_LISTEN_CERT and ETCD_AGENT_LISTEN_KEY in"
                                + " /etc/default/etcd-agent to a server certificate")));
        return problems;
    }

    /** Reports only certificates that are currently invalid. The health checks warn about upcoming expiry. */
    private static List<ConfigProblem> checkValidity(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>();
        String name = "The certificate " + certificate.file();
        certificate.first().ifPresent(info -> {
            if (info.notAfter().isBefore(now)) {
                problems.add(ConfigProblem.blocking(
                        name + " expired at " + info.notAfter() + ", so connections that use it are rejected",
                        "Renew it. etcd and the agent reload it without a restart"));
            } else if (info.notBefore().isAfter(now)) {
                problems.add(ConfigProblem.blocking(
                        name + " is not valid before " + info.notBefore() + " (current time: " + now + ")",
                        "Correct the clock if it is wrong, or issue a new certificate"));
            }
        });
        return problems;
    }

    /**
     * Checks that a CA file contains at least one valid certificate. Additional expired ones are harmless. An
     * unreadable file is reported when it is loaded.
     */
    public static List<ConfigProblem> checkCaCertificates(CertificateFile file, Instant now) {
        List<CertificateInfo> authorities = file.certificates();
        boolean usable = authorities.stream()
                .anyMatch(authority -> !now.isBefore(authority.notBefore()) && !now.isAfter(authority.notAfter()));
        return usable || authorities.isEmpty()
                ? List.of()
                : List.of(ConfigProblem.blocking(
                        "The CA file " + file.file() + " contains no currently valid certificate: "
                                + authorities.stream()
                                        .map(authority -> authority.subject() + " is valid from "
                                                + authority.notBefore() + " to " + authority.notAfter())
                                        .collect(Collectors.joining("; ")),
                        "Add the certificate of the current CA to the file"));
    }
}
