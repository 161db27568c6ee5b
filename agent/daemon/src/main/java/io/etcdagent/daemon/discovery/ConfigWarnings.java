package io.etcdagent.daemon.discovery;

import io.etcdagent.daemon.etcd.CertificateFacts;
import io.etcdagent.daemon.etcd.CertificateFile;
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
     * @param what what is wrong, and what follows from it
     * @param remedy what to do, with the command if there is one; may be empty
     */
    public record Problem(boolean blocking, String what, String remedy) {

        public static Problem blocking(String what, String remedy) {
            return new Problem(true, what, remedy);
        }

        public static Problem warning(String what, String remedy) {
            return new Problem(false, what, remedy);
        }

        /** The problem and its remedy in one line. */
        public String line() {
            return remedy.isEmpty() ? what : what + ". " + remedy;
        }
    }

    /**
     * What will change when etcd starts the next time.
     *
     * @param next the command and environment of the next start
     * @param then the settings of the next start
     * @param now the settings of the running process; empty if etcd does not run
     */
    static List<Problem> ofNextStart(String unit, EtcdCommand next, EtcdSettings then, Optional<EtcdSettings> now) {
        List<Problem> problems = new ArrayList<>();
        if (now.isEmpty() && !next.isEtcd()) {
            problems.add(Problem.warning(
                    "ExecStart of " + unit + " runs " + next.program() + ", so the agent cannot see etcd's flags",
                    "Restart the agent once etcd is running, or set ETCD_AGENT_ENDPOINT and the TLS files in"
                            + " /etc/default/etcd-agent"));
        }
        String changes = now.filter(any -> next.isEtcd())
                .map(running -> changes(running, then))
                .orElse("");
        if (!changes.isEmpty()) {
            problems.add(Problem.warning(
                    unit + " will have different settings after its next start: " + changes,
                    "If that is intended, restart it with: etcd-agentctl restart; and the agent with: systemctl"
                            + " restart etcd-agent"));
        }

        return problems;
    }

    private static String changes(EtcdSettings now, EtcdSettings then) {
        return Stream.concat(now.names().stream(), then.names().stream())
                .distinct()
                .sorted()
                .filter(name -> !BOOTSTRAP_SETTING.matcher(name).matches())
                .filter(name -> !value(now, name).equals(value(then, name)))
                .map(name -> name + " is " + value(now, name) + " and will be " + value(then, name))
                .collect(Collectors.joining(", "));
    }

    private static String value(EtcdSettings settings, String name) {
        return settings.get(name).map(found -> "'" + found.value() + "'").orElse("unset");
    }

    /** What is wrong with the member's addresses and TLS settings, as far as this host alone can tell. */
    static List<Problem> ofMember(String unit, LocalMember member) {
        List<Problem> problems = new ArrayList<>();
        EtcdSettings settings = member.settings();
        if (member.endpoint().isEmpty()) {
            problems.add(Problem.blocking(
                    unit + " does not listen for clients ("
                            + settings.urls("listen-client-urls").source() + ")",
                    "Set a client URL for it, such as http://127.0.0.1:2379"));
        }
        if (member.ca().isEmpty()
                && member.endpoint()
                        .filter(url -> url.value().getScheme().equals("https"))
                        .isPresent()) {
            problems.add(Problem.blocking(
                    unit + " serves clients over TLS, but its settings name no CA to verify its certificate with",
                    "Set ETCD_AGENT_CACERT in /etc/default/etcd-agent to the file with the CA's certificate"));
        }
        SourcedValue<List<URI>> advertised = settings.urls("advertise-client-urls");
        boolean onlyHere = !advertised.value().isEmpty()
                && advertised.value().stream().allMatch(url -> loopback(url) || EtcdSettings.isWildcard(url));
        boolean othersElsewhere = member.initialPeerUrls().stream()
                .anyMatch(url -> !member.peerUrls().contains(url) && !loopback(url));
        if (onlyHere && othersElsewhere) {
            problems.add(Problem.warning(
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
    private static boolean loopback(URI url) {
        return LOOPBACK.matcher(UrlHost.of(url)).matches();
    }

    /**
     * What is wrong with the certificate that etcd presents to the agent.
     *
     * @param endpoint where the agent connects
     */
    public static List<Problem> ofEtcdsCertificate(CertificateFile served, URI endpoint, Instant now) {
        List<Problem> problems = new ArrayList<>(ofDates(served, now));
        served.first()
                .filter(facts -> endpoint.getScheme().equals("https") && !facts.covers(UrlHost.of(endpoint)))
                .ifPresent(facts -> problems.add(Problem.blocking(
                        "etcd's certificate " + served.file() + " is not valid for "
                                + UrlHost.of(endpoint) + ", where the agent connects, but for "
                                + (facts.hosts().isEmpty() ? "no host" : String.join(", ", facts.hosts())),
                        "Issue it with that host in its subject alternative names, or set ETCD_AGENT_ENDPOINT in"
                                + " /etc/default/etcd-agent to a URL of the member with one of those hosts")));
        return problems;
    }

    /** What is wrong with the certificate that the agent presents to etcd. */
    public static List<Problem> ofAgentsCertificate(CertificateFile shown, Instant now) {
        List<Problem> problems = new ArrayList<>(ofDates(shown, now));
        shown.first()
                .filter(facts -> !facts.clientAuthentication())
                .ifPresent(facts -> problems.add(Problem.blocking(
                        "The certificate " + shown.file()
                                + ", which the agent presents to etcd, is not for clients (its extended key usage"
                                + " lacks clientAuth), so etcd rejects it",
                        "Issue it with serverAuth and clientAuth, or set ETCD_AGENT_CERT and ETCD_AGENT_KEY in"
                                + " /etc/default/etcd-agent to a client certificate")));
        return problems;
    }

    /** What is wrong with the certificate that the agent presents to its own clients. */
    public static List<Problem> ofListenersCertificate(CertificateFile shown, Instant now) {
        List<Problem> problems = new ArrayList<>(ofDates(shown, now));
        shown.first()
                .filter(facts -> !facts.serverAuthentication())
                .ifPresent(facts -> problems.add(Problem.blocking(
                        "The certificate " + shown.file()
                                + ", which the TLS listener presents, is not for servers (its extended key usage"
                                + " lacks serverAuth), so clients reject it",
                        "Issue it with serverAuth, or set ETCD_AGENT_LISTEN_CERT and ETCD_AGENT_LISTEN_KEY in"
                                + " /etc/default/etcd-agent to a server certificate")));
        return problems;
    }

    /** Only certificates that are not valid now. The health checks warn before a certificate expires. */
    private static List<Problem> ofDates(CertificateFile certificate, Instant now) {
        List<Problem> problems = new ArrayList<>();
        String name = "The certificate " + certificate.file();
        certificate.first().ifPresent(facts -> {
            if (facts.notAfter().isBefore(now)) {
                problems.add(Problem.blocking(
                        name + " expired at " + facts.notAfter() + ", so connections with it are rejected",
                        "Renew it: etcd and the agent reload it without a restart"));
            } else if (facts.notBefore().isAfter(now)) {
                problems.add(Problem.blocking(
                        name + " is not valid before " + facts.notBefore() + ", and this host's clock says " + now,
                        "Correct the clock if it is wrong, or issue a new certificate"));
            }
        });
        return problems;
    }

    /**
     * What is wrong with the CAs in a file. One valid CA is enough; expired ones beside it do no harm. A file that
     * cannot be read is reported where it is loaded.
     */
    public static List<Problem> ofAuthorities(CertificateFile file, Instant now) {
        List<CertificateFacts> authorities = file.certificates();
        boolean usable =
                authorities.stream().anyMatch(each -> !now.isBefore(each.notBefore()) && !now.isAfter(each.notAfter()));
        return usable || authorities.isEmpty()
                ? List.of()
                : List.of(Problem.blocking(
                        "None of the certificates in the CA file " + file.file()
                                + " is valid now, so no certificate can be verified with it: "
                                + authorities.stream()
                                        .map(each -> each.subject() + " is valid from " + each.notBefore() + " to "
                                                + each.notAfter())
                                        .collect(Collectors.joining("; ")),
                        "Put the certificate of the current CA into it"));
    }
}
