package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.CertificateInfo;
import io.etcdagent.daemon.etcd.UrlHost;
import java.net.URI;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Finds what an operator should fix in etcd's settings and certificates on this host. Reads nothing itself. */
public final class ConfigWarnings {

    /**
     * The settings for founding or joining a cluster. A member with data ignores them, and a member that was recovered
     * ran with other ones than its unit has.
     */
    private static final Pattern BOOTSTRAP_SETTING = Pattern.compile("initial-.*|discovery.*");

    private static final Pattern LOOPBACK = Pattern.compile("localhost|127\\.[0-9.]+|\\[::1\\]|\\[0:0:0:0:0:0:0:1\\]");

    private ConfigWarnings() {}

    /**
     * Something that an operator should fix.
     *
     * @param blocking whether it keeps the agent from talking to its member
     * @param message what is wrong, and what follows from it
     * @param remedy what to do, with the command if there is one; may be empty
     */
    public record ConfigProblem(boolean blocking, String message, String remedy) {

        public static ConfigProblem blocking(String message, String remedy) {
            return new ConfigProblem(true, message, remedy);
        }

        public static ConfigProblem warning(String message, String remedy) {
            return new ConfigProblem(false, message, remedy);
        }

        /** The problem and its remedy in one line. */
        public String describe() {
            return remedy.isEmpty() ? message : message + ". " + remedy;
        }
    }

    /**
     * What will change when etcd starts the next time.
     *
     * @param nextCommand the command and environment of the next start
     * @param nextSettings the settings of the next start
     * @param runningSettings the settings of the running process; empty if etcd does not run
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
        String changes = runningSettings
                .filter(ignored -> nextCommand.isEtcd())
                .map(running -> describeChanges(running, nextSettings))
                .orElse("");
        if (!changes.isEmpty()) {
            problems.add(ConfigProblem.warning(
                    unit + " will have different settings after its next start: " + changes,
                    "If that is intended, restart it with: etcd-agentctl restart; and the agent with: systemctl"
                            + " restart etcd-agent"));
        }

        return problems;
    }

    private static String describeChanges(EtcdSettings runningSettings, EtcdSettings nextSettings) {
        return Stream.concat(runningSettings.names().stream(), nextSettings.names().stream())
                .distinct()
                .sorted()
                .filter(name -> !BOOTSTRAP_SETTING.matcher(name).matches())
                .filter(name -> !formatValue(runningSettings, name).equals(formatValue(nextSettings, name)))
                .map(name -> name + " is " + formatValue(runningSettings, name) + " and will be "
                        + formatValue(nextSettings, name))
                .collect(Collectors.joining(", "));
    }

    private static String formatValue(EtcdSettings settings, String name) {
        return settings.get(name).map(setting -> "'" + setting.value() + "'").orElse("unset");
    }

    /** What is wrong with the member's addresses and TLS settings, as far as this host alone can tell. */
    static List<ConfigProblem> checkMember(String unit, LocalMember member) {
        List<ConfigProblem> problems = new ArrayList<>();
        EtcdSettings settings = member.settings();
        if (member.endpoint().isEmpty()) {
            problems.add(ConfigProblem.blocking(
                    unit + " does not listen for clients ("
                            + settings.urls("listen-client-urls").source() + ")",
                    "Set a client URL for it, such as http://127.0.0.1:2379"));
        }
        if (member.ca().isEmpty()
                && member.endpoint()
                        .filter(url -> url.value().getScheme().equals("https"))
                        .isPresent()) {
            problems.add(ConfigProblem.blocking(
                    unit + " serves clients over TLS, but its settings name no CA to verify its certificate with",
                    "Set ETCD_AGENT_CACERT in /etc/default/etcd-agent to the file with the CA's certificate"));
        }
        SourcedValue<List<URI>> advertised = settings.urls("advertise-client-urls");
        boolean localOnly = !advertised.value().isEmpty()
                && advertised.value().stream().allMatch(url -> isLoopback(url) || EtcdSettings.isWildcard(url));
        boolean hasRemotePeers = member.initialPeerUrls().stream()
                .anyMatch(url -> !member.peerUrls().contains(url) && !isLoopback(url));
        if (localOnly && hasRemotePeers) {
            problems.add(ConfigProblem.warning(
                    unit + " advertises only "
                            + advertised.value().stream().map(URI::toString).collect(Collectors.joining(", ")) + " ("
                            + advertised.source()
                            + "), which other hosts cannot reach: their agents will report this member as unreachable,"
                            + " and refuse to restart theirs",
                    "Set ETCD_ADVERTISE_CLIENT_URLS and ETCD_LISTEN_CLIENT_URLS to an address of this host that the"
                            + " others can reach, then restart the member with: etcd-agentctl restart"));
        }
        return problems;
    }

    /** Whether the URL names the loopback interface, so that every host reaches itself there. */
    private static boolean isLoopback(URI url) {
        return LOOPBACK.matcher(UrlHost.of(url)).matches();
    }

    /**
     * What is wrong with the certificate that etcd presents to the agent.
     *
     * @param endpoint where the agent connects
     */
    public static List<ConfigProblem> checkEtcdCertificate(CertificateFile certificate, URI endpoint, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> endpoint.getScheme().equals("https") && !info.matchesHost(UrlHost.of(endpoint)))
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "etcd's certificate " + certificate.file() + " is not valid for "
                                + UrlHost.of(endpoint) + ", where the agent connects, but for "
                                + (info.hosts().isEmpty() ? "no host" : String.join(", ", info.hosts())),
                        "Issue it with that host in its subject alternative names, or set ETCD_AGENT_ENDPOINT in"
                                + " /etc/default/etcd-agent to a URL of the member with one of those hosts")));
        return problems;
    }

    /** What is wrong with the certificate that the agent presents to etcd. */
    public static List<ConfigProblem> checkAgentCertificate(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> !info.clientAuthentication())
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "The certificate " + certificate.file()
                                + ", which the agent presents to etcd, is not for clients (its extended key usage"
                                + " lacks clientAuth), so etcd rejects it",
                        "Issue it with serverAuth and clientAuth, or set ETCD_AGENT_CERT and ETCD_AGENT_KEY in"
                                + " /etc/default/etcd-agent to a client certificate")));
        return problems;
    }

    /** What is wrong with the certificate that the agent presents to its own clients. */
    public static List<ConfigProblem> checkListenerCertificate(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>(checkValidity(certificate, now));
        certificate
                .first()
                .filter(info -> !info.serverAuthentication())
                .ifPresent(info -> problems.add(ConfigProblem.blocking(
                        "The certificate " + certificate.file()
                                + ", which the TLS listener presents, is not for servers (its extended key usage"
                                + " lacks serverAuth), so clients reject it",
                        "Issue it with serverAuth, or set ETCD_AGENT_LISTEN_CERT and ETCD_AGENT_LISTEN_KEY in"
                                + " /etc/default/etcd-agent to a server certificate")));
        return problems;
    }

    /** Only certificates that are not valid now. The health checks warn before a certificate expires. */
    private static List<ConfigProblem> checkValidity(CertificateFile certificate, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>();
        String name = "The certificate " + certificate.file();
        certificate.first().ifPresent(info -> {
            if (info.notAfter().isBefore(now)) {
                problems.add(ConfigProblem.blocking(
                        name + " expired at " + info.notAfter() + ", so connections with it are rejected",
                        "Renew it: etcd and the agent reload it without a restart"));
            } else if (info.notBefore().isAfter(now)) {
                problems.add(ConfigProblem.blocking(
                        name + " is not valid before " + info.notBefore() + ", and this host's clock says " + now,
                        "Correct the clock if it is wrong, or issue a new certificate"));
            }
        });
        return problems;
    }

    /**
     * What is wrong with the CAs in a file. One valid CA is enough; expired ones beside it do no harm. A file that
     * cannot be read is reported where it is loaded.
     */
    public static List<ConfigProblem> checkAuthorities(CertificateFile file, Instant now) {
        List<CertificateInfo> authorities = file.certificates();
        boolean usable = authorities.stream()
                .anyMatch(authority -> !now.isBefore(authority.notBefore()) && !now.isAfter(authority.notAfter()));
        return usable || authorities.isEmpty()
                ? List.of()
                : List.of(ConfigProblem.blocking(
                        "None of the certificates in the CA file " + file.file()
                                + " is valid now, so no certificate can be verified with it: "
                                + authorities.stream()
                                        .map(authority -> authority.subject() + " is valid from "
                                                + authority.notBefore() + " to " + authority.notAfter())
                                        .collect(Collectors.joining("; ")),
                        "Put the certificate of the current CA into it"));
    }
}
