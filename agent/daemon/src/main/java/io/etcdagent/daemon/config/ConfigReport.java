package io.etcdagent.daemon.config;

import io.etcdagent.daemon.discovery.ConfigWarnings;
import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.EtcdDiscovery;
import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.CertificateInfo;
import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.EtcdLogin;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.http.TlsListener;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.storage.ReadAccess;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.etcdagent.systemd.UnitName;
import java.io.PrintStream;
import java.net.URI;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The agent's configuration on this host, where each value comes from, and what is wrong with it. The agent starts with
 * it and logs its problems; {@code --check-config} prints it.
 *
 * @param errors malformed settings, one line each; the agent does not start if there are any
 * @param config empty if there are errors, or if the member's endpoint is not known; then a problem says why
 * @param detected what was found out about etcd on this host
 * @param problems what an operator should fix
 */
public record ConfigReport(
        SettingValues values,
        List<String> errors,
        Optional<AgentConfig> config,
        EtcdDiscovery.DiscoveryResult detected,
        List<ConfigProblem> problems) {

    /** The widest value for which the next column is aligned. */
    private static final int WIDEST_VALUE = 48;

    /**
     * Makes the report for this host.
     *
     * @param discovery reads etcd's settings from the given unit; not called if the unit name is malformed
     */
    public static ConfigReport of(SettingValues set, Function<UnitName, EtcdDiscovery.DiscoveryResult> discovery) {
        ConfigParser parser = new ConfigParser(set);
        UnitName unit = parser.unit();
        EtcdDiscovery.DiscoveryResult detected =
                parser.errors().isEmpty() ? discovery.apply(unit) : EtcdDiscovery.DiscoveryResult.unknown(List.of());
        SettingValues values = set.with(detected.member());
        parser = new ConfigParser(values);
        Optional<AgentConfig> config = parser.config();
        return new ConfigReport(values, parser.errors(), config, detected, detected.problems());
    }

    /** This report, plus the problems of the certificates, which this reads and checks. */
    public ConfigReport withCertificates(Clock clock) {
        Instant now = clock.instant();
        List<ConfigProblem> all = new ArrayList<>(problems);
        config.ifPresent(found -> {
            all.addAll(ofConnection(found, now));
            found.remote().ifPresent(listener -> all.addAll(ofListener(listener, now)));
        });
        return new ConfigReport(
                values, errors, config, detected, all.stream().distinct().toList());
    }

    /** This report, plus the problems of etcd's next start. */
    public ConfigReport with(PreflightReport preflight) {
        Stream<ConfigProblem> findings = preflight.findings().stream()
                .map(finding -> new ConfigProblem(
                        finding.blocksRestart(), finding.message().replaceFirst("\\.$", ""), finding.remedy()));
        return new ConfigReport(
                values,
                errors,
                config,
                detected,
                Stream.concat(problems.stream(), findings).toList());
    }

    private static String currentUser() {
        return System.getProperty("user.name", "?");
    }

    /** Checks the certificates of the connection between the agent and its member. */
    private static List<ConfigProblem> ofConnection(AgentConfig config, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>();
        Optional<CertificateFile> served = config.member().flatMap(LocalMember::serverCertificate);
        served.ifPresent(shown -> problems.addAll(ConfigWarnings.checkEtcdCertificate(shown, config.endpoint(), now)));
        config.tls()
                .flatMap(TlsFiles::cert)
                .map(CertificateFile::read)
                .ifPresent(shown -> problems.addAll(ConfigWarnings.checkAgentCertificate(shown, now)));
        config.tls().map(TlsFiles::ca).ifPresent(ca -> {
            problems.addAll(ConfigWarnings.checkAuthorities(CertificateFile.read(ca), now));
            served.map(CertificateFile::file)
                    .filter(certificate -> !CertificateInfo.isSignedBy(certificate, ca))
                    .ifPresent(certificate -> problems.add(ConfigProblem.blocking(
                            "etcd's certificate " + certificate + " is not signed by a CA in " + ca
                                    + ", which the agent verifies it with",
                            "Set ETCD_AGENT_CACERT in /etc/default/etcd-agent to the CA that signs server"
                                    + " certificates, and ETCD_AGENT_CERT and ETCD_AGENT_KEY to a client certificate"
                                    + " and its key")));
        });
        return problems;
    }

    private static List<ConfigProblem> ofListener(TlsListener.Settings listener, Instant now) {
        CertificateFile shown = CertificateFile.read(listener.files().cert());
        Path key = listener.files().key();
        List<ConfigProblem> problems = new ArrayList<>(ConfigWarnings.checkListenerCertificate(shown, now));
        if (ReadAccess.isWorldReadable(key)) {
            problems.add(ConfigProblem.warning(
                    "The TLS listener's private key " + key
                            + " is not secret: everybody on this host may read it, and whoever has it can impersonate"
                            + " this agent",
                    "Run: chmod o= " + key + "; if anybody may have read it, issue a new key and certificate"));
        }
        problems.addAll(ConfigWarnings.checkAuthorities(
                CertificateFile.read(listener.files().clientCa()), now));
        return problems;
    }

    /** Whether a later report may know more, when etcd runs. At boot etcd and the agent start at the same time. */
    public boolean provisional() {
        return !values.isSet(Setting.ENDPOINT) && detected.isProvisional();
    }

    /** Whether the agent must restart to reach etcd, according to a configuration that was found while etcd runs. */
    public boolean outdatedBy(AgentConfig found) {
        return config.filter(known ->
                        known.endpoint().equals(found.endpoint()) && known.tls().equals(found.tls()))
                .isEmpty();
    }

    /**
     * Reads the files for TLS and for the login, as a running agent does when it needs them.
     *
     * @return this report, plus the problems with these files
     */
    public ConfigReport tryFiles() {
        Stream<ConfigProblem> unusable = config.stream()
                .flatMap(found -> Stream.of(
                        found.tls().flatMap(ConfigReport::unusable),
                        found.login().flatMap(EtcdLogin::error).map(fault -> ConfigProblem.blocking(fault, "")),
                        found.remote()
                                .flatMap(listener -> listener.files().validate())
                                .map(fault -> ConfigProblem.blocking(
                                        "The TLS listener stays closed until its files can be used: " + fault,
                                        "See ETCD_AGENT_LISTEN_CERT, _KEY and _CACERT in /etc/default/etcd-agent"))))
                .flatMap(Optional::stream);
        Stream<ConfigProblem> otherUser = detected.unitUser().stream()
                .filter(user -> !user.equals(currentUser()))
                .map(user -> ConfigProblem.warning(
                        "This check runs as " + currentUser() + ", but the agent runs as " + user
                                + ", who may not be able to read the same files",
                        "Run: sudo -u " + user + " etcd-agent --check-config"));
        List<ConfigProblem> all = Stream.of(problems.stream(), unusable, otherUser)
                .flatMap(each -> each)
                .toList();
        return new ConfigReport(values, errors, config, detected, all);
    }

    private static Optional<ConfigProblem> unusable(TlsFiles files) {
        try {
            ClientTls.createContext(files);
            return Optional.empty();
        } catch (TlsFilesException e) {
            return Optional.of(ConfigProblem.blocking(String.valueOf(e.getMessage()), ""));
        }
    }

    /** Whether the agent can do its work. */
    public boolean passes() {
        return errors.isEmpty() && problems.stream().noneMatch(ConfigProblem::blocking);
    }

    /** Prints each value and its source, what is known about the member, and then the problems, but not the errors. */
    public void print(PrintStream out) {
        List<List<String>> rows = new ArrayList<>();
        for (Setting setting : Setting.values()) {
            SourcedValue<String> value = values.get(setting).orElse(new SourcedValue<>("-", "not set"));
            rows.add(List.of(setting.variable(), value.value(), value.source()));
        }
        detected.member().ifPresent(member -> {
            EtcdSettings etcd = member.settings();
            row(rows, "name", Optional.of(etcd.name()));
            row(rows, "data directory", Optional.of(etcd.dataDirectory()));
            row(rows, "WAL directory", etcd.path("wal-dir"));
            row(rows, "listens for clients", urls(etcd, "listen-client-urls"));
            row(rows, "advertises to clients", urls(etcd, "advertise-client-urls"));
            row(rows, "advertises to peers", urls(etcd, "initial-advertise-peer-urls"));
            row(rows, "initial cluster", etcd.get("initial-cluster"));
            row(rows, "initial cluster state", etcd.get("initial-cluster-state"));
            row(rows, "certificate", member.serverCertificate().flatMap(served -> etcd.path("cert-file")));
        });
        int name = rows.stream().mapToInt(row -> row.get(0).length()).max().orElse(0);
        int value = rows.stream()
                .mapToInt(row -> row.get(1).length())
                .filter(length -> length <= WIDEST_VALUE)
                .max()
                .orElse(0);
        String format = "%-" + name + "s  %-" + value + "s  %s%n";
        rows.forEach(row -> out.printf(format, row.toArray()));
        problems.forEach(problem -> out.println((problem.blocking() ? "PROBLEM  " : "warning  ") + problem.describe()));
    }

    private static Optional<SourcedValue<String>> urls(EtcdSettings etcd, String name) {
        return Optional.of(
                etcd.urls(name).map(urls -> urls.stream().map(URI::toString).collect(Collectors.joining(","))));
    }

    private static void row(List<List<String>> rows, String name, Optional<? extends SourcedValue<?>> found) {
        found.ifPresent(value -> rows.add(List.of(
                "etcd: " + name, value.certain() ? String.valueOf(value.value()) : "not known", value.source())));
    }
}
