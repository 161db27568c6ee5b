package io.etcdagent.daemon.config;

import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.InvalidCertificateException;
import io.etcdagent.daemon.etcd.tls.Purpose;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.etcd.tls.TrustedAuthorities;
import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.text.Paragraph;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The effective configuration with its sources and problems. The agent logs the problems at startup, and {@code
 * --check-config} prints the whole report.
 *
 * @param errors the invalid settings, which prevent the agent from starting
 * @param config empty if there are errors or the member's endpoint is unknown
 * @param discoveryResult the configuration of etcd on this host
 * @param problems the issues that an operator should fix
 */
public record ConfigReport(
        SettingValues values,
        List<String> errors,
        Optional<AgentConfig> config,
        EtcdDiscovery.DiscoveryResult discoveryResult,
        List<ConfigProblem> problems) {

    /** The settings that are listed even if they are not set, because they say how the agent reaches etcd. */
    private static final Set<Setting> CONNECTION_SETTINGS =
            EnumSet.of(Setting.ENDPOINT, Setting.CACERT, Setting.CERT, Setting.KEY, Setting.ETCD_USER, Setting.UNIT);

    /**
     * Resolves and validates the settings.
     *
     * @param discovery reads etcd's settings in the given deployment; not called if that is invalid
     */
    public static ConfigReport of(
            SettingValues explicitValues, Function<Deployment, EtcdDiscovery.DiscoveryResult> discovery) {
        EtcdDiscovery.DiscoveryResult discoveryResult = deployment(explicitValues)
                .map(discovery)
                .orElseGet(() -> EtcdDiscovery.DiscoveryResult.unknown(List.of()));
        SettingValues values = explicitValues.withMember(discoveryResult.member());
        ConfigParser parser = new ConfigParser(values);
        Optional<AgentConfig> config = parser.parseConfig();
        return new ConfigReport(values, parser.errors(), config, discoveryResult, discoveryResult.problems())
                .withProblems(values.unknownVariables().stream()
                        .map(ConfigReport::unknownSetting)
                        .toList());
    }

    /** Only a warning, so that the agent starts with the settings of an earlier or a later release. */
    private static ConfigProblem unknownSetting(String variable) {
        return ConfigProblem.warning(
                variable + " is ignored, because it is not a setting of this version",
                "Correct or delete it; see 'etcd-agent --help'");
    }

    /** Returns how etcd runs, or empty if those settings are invalid. */
    public static Optional<Deployment> deployment(SettingValues values) {
        ConfigParser parser = new ConfigParser(values);
        Deployment deployment = parser.deployment();
        return parser.errors().isEmpty() ? Optional.of(deployment) : Optional.empty();
    }

    /** Returns a copy with the problems added. */
    public ConfigReport withProblems(List<ConfigProblem> additional) {
        return new ConfigReport(
                values,
                errors,
                config,
                discoveryResult,
                Stream.concat(problems.stream(), additional.stream()).distinct().toList());
    }

    /** Checks the certificates, and returns a copy with their problems added. */
    public ConfigReport withCertificates(Clock clock) {
        Instant now = clock.instant();
        List<ConfigProblem> allProblems = new ArrayList<>();
        config.ifPresent(agentConfig -> allProblems.addAll(checkEtcdCertificates(agentConfig, now)));
        config.flatMap(AgentConfig::tlsListener)
                .ifPresent(listener -> allProblems.addAll(checkListenerCertificates(listener, now)));
        return withProblems(allProblems);
    }

    /** Returns a copy with the preflight findings added. */
    public ConfigReport withPreflight(PreflightReport preflight, Spelling spelling) {
        // A warning about a file is left out if the preflight reports that file.
        List<ConfigProblem> others = problems.stream()
                .filter(problem -> problem.blocking()
                        || preflight.findings().stream()
                                .allMatch(finding -> Collections.disjoint(finding.files(), problem.files())))
                .toList();
        return new ConfigReport(values, errors, config, discoveryResult, others)
                .withProblems(preflight.findings().stream()
                        .map(finding -> new ConfigProblem(
                                finding.predictsFailure(),
                                finding.message(),
                                NextStep.joinForTerminal(spelling.spell(finding.nextSteps()))))
                        .toList());
    }

    /** Checks the certificates of the connection between the agent and its member. */
    private static List<ConfigProblem> checkEtcdCertificates(AgentConfig config, Instant now) {
        List<ConfigProblem> problems = new ArrayList<>();
        Optional<CertificateFile> serverCertificate = config.member().flatMap(LocalMember::serverCertificate);
        serverCertificate.ifPresent(certificate ->
                problems.addAll(ConfigWarnings.checkEtcdCertificate(certificate, config.endpoint(), now)));
        config.tls()
                .flatMap(TlsFiles::cert)
                .map(CertificateFile::read)
                .ifPresent(certificate -> problems.addAll(ConfigWarnings.checkAgentCertificate(certificate, now)));
        config.tls().map(TlsFiles::ca).ifPresent(ca -> {
            problems.addAll(ConfigWarnings.checkCaCertificates(CertificateFile.read(ca), now));
            serverCertificate
                    .flatMap(certificate -> checkChain(certificate.file(), ca, now))
                    .ifPresent(problems::add);
        });
        return problems;
    }

    /** Returns why the agent would refuse etcd's certificate, unless that is its own dates or names. */
    private static Optional<ConfigProblem> checkChain(Path certificate, Path ca, Instant now) {
        try {
            TrustedAuthorities.read(List.of(ca)).verify(AgentPem.of(certificate).certificates(), Purpose.SERVER, now);
            return Optional.empty();
        } catch (TlsFilesException e) {
            // The code that loads the file reports this.
            return Optional.empty();
        } catch (InvalidCertificateException e) {
            return switch (e.reason()) {
                case EXPIRED, NOT_YET_VALID, WRONG_NAME -> Optional.empty();
                case UNKNOWN_AUTHORITY ->
                    Optional.of(ConfigProblem.blocking(
                            "etcd's certificate " + certificate + " is not signed by a CA in " + ca,
                            "Set ETCD_AGENT_CACERT in /etc/default/etcd-agent to the CA that signs server"
                                    + " certificates, and ETCD_AGENT_CERT and ETCD_AGENT_KEY to a client certificate"
                                    + " and its key"));
                case WRONG_USAGE, BROKEN_RULE, CA_OUT_OF_DATE ->
                    Optional.of(ConfigProblem.blocking(
                            "etcd's certificate " + certificate + " " + e.getMessage(),
                            "Reissue it or its CA, because etcdctl refuses it too"));
            };
        }
    }

    private static List<ConfigProblem> checkListenerCertificates(TlsListener.Settings listener, Instant now) {
        CertificateFile certificate = CertificateFile.read(listener.files().cert());
        Path key = listener.files().key();
        List<ConfigProblem> problems = new ArrayList<>(ConfigWarnings.checkListenerCertificate(certificate, now));
        if (ReadAccess.isWorldReadable(key)) {
            problems.add(ConfigProblem.warning(
                    "The TLS listener's private key " + key
                            + " is world-readable, so any local user can impersonate this agent",
                    "Replace the key if it may have been exposed. To restrict access, run 'chmod o= "
                            + ShellWords.quote(key) + "'"));
        }
        problems.addAll(ConfigWarnings.checkCaCertificates(
                CertificateFile.read(listener.files().clientCa()), now));
        return problems;
    }

    /** Loads the TLS and password files as the agent would, and returns a copy with their problems added. */
    public ConfigReport withFileChecks() {
        Stream<ConfigProblem> fileProblems = config.stream()
                .flatMap(agentConfig -> Stream.of(
                        agentConfig.tls().flatMap(ConfigReport::checkTlsFiles),
                        agentConfig.login().flatMap(EtcdLogin::error).map(error -> ConfigProblem.blocking(error)),
                        agentConfig
                                .tlsListener()
                                .flatMap(listener -> listener.files().validate())
                                .map(error -> ConfigProblem.blocking(
                                        "The TLS listener cannot start: " + error,
                                        "Check ETCD_AGENT_LISTEN_CERT, ETCD_AGENT_LISTEN_KEY and ETCD_AGENT_LISTEN_CACERT"
                                                + " in /etc/default/etcd-agent"))))
                .flatMap(Optional::stream);
        return withProblems(fileProblems.toList());
    }

    /** Returns why the agent cannot load the files. */
    public static Optional<ConfigProblem> checkTlsFiles(TlsFiles files) {
        try {
            ClientTls.createContext(files);
            return Optional.empty();
        } catch (TlsFilesException e) {
            return Optional.of(ConfigProblem.blocking(String.valueOf(e.getMessage())));
        }
    }

    /** Returns whether there are no errors and no blocking problems. */
    public boolean isValid() {
        return errors.isEmpty() && problems.stream().noneMatch(ConfigProblem::blocking);
    }

    /** Prints the settings that matter, the discovered etcd configuration and the problems. Does not print the errors. */
    public void print(PrintStream out, int columns) {
        List<List<String>> rows = new ArrayList<>();
        for (Setting setting : Setting.values()) {
            if (values.isSet(setting) || CONNECTION_SETTINGS.contains(setting)) {
                SourcedValue<String> value = values.get(setting).orElse(new SourcedValue<>("-", "not set"));
                rows.add(List.of(setting.variable(), value.value(), value.source()));
            }
        }
        discoveryResult.member().ifPresent(member -> {
            EtcdSettings etcd = member.settings();
            addRow(rows, "name", Optional.of(etcd.name()));
            addRow(rows, "data directory", Optional.of(etcd.dataDirectory()));
            addRow(rows, "WAL directory", etcd.path("wal-dir"));
            addRow(rows, "listen URLs", urls(etcd, "listen-client-urls"));
            addRow(rows, "peer URLs", urls(etcd, "initial-advertise-peer-urls"));
            addRow(rows, "certificate", member.serverCertificate().flatMap(ignored -> etcd.path("cert-file")));
        });
        int nameWidth = rows.stream().mapToInt(row -> row.get(0).length()).max().orElse(0);
        String format = "%-" + nameWidth + "s  %s  ";
        for (List<String> row : rows) {
            String start = String.format(format, row.get(0), Paragraph.keepTogether(row.get(1)));
            String source = row.get(2);
            // If space is short, "ETCD_NAME in /etc/default/etcd" becomes "/etc/default/etcd".
            boolean fits = Paragraph.fits(start + source, columns);
            Paragraph.print(out, start + (fits ? source : source.replaceFirst("^\\S+ in ", "")), columns);
        }
        problems.forEach(problem ->
                Paragraph.print(out, (problem.blocking() ? "PROBLEM  " : "warning  ") + problem.describe(), columns));
    }

    private static Optional<SourcedValue<String>> urls(EtcdSettings etcd, String name) {
        return Optional.of(etcd.urls(name).map(Member::joinUrls));
    }

    private static void addRow(List<List<String>> rows, String name, Optional<? extends SourcedValue<?>> setting) {
        setting.ifPresent(value -> rows.add(List.of(
                "etcd: " + name,
                value.certain() ? Redaction.redactUrls(String.valueOf(value.value())) : "unknown",
                value.source())));
    }
}
