package io.etcdagent.daemon.etcd.tls;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.Main;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.tls.CertificateGenerator.Case;
import io.etcdagent.daemon.etcd.tls.ChainDraft.PemFiles;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Gives a real etcd generated certificates, and tests that the agent connects exactly if etcdctl does.
 *
 * <p>{@code -Dagent.program=FILE} tests a packaged agent instead of the classes. {@code -Dcertificates.seed} and
 * {@code -Dcertificates.count} choose other cases.
 */
class EtcdctlComparisonIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final long SEED = Long.getLong("certificates.seed", 1);

    /** etcd sends the names of all its CAs in one message of the handshake, which the JDK limits to 32 KiB. */
    private static final int CASES_PER_START = 100;

    private static final Pattern ETCDCTL_REFUSAL =
            Pattern.compile("(authentication handshake failed|remote error: tls).*\n");

    /** Words of the agent's error, and what etcdctl must have said if they name the real cause. */
    private static final Map<String, String> CAUSES = Map.of(
            "does not match the host name", "is valid for|not valid for any|any IP SANs|legacy Common Name",
            "certificate has expired", "has expired or is not yet valid",
            "certificate is not yet valid", "has expired or is not yet valid",
            "is not signed by a CA", "unknown authority",
            "lacks the extended key usage", "incompatible key usage",
            "server rejected the client certificate", "remote error: tls");

    @TempDir
    private Path directory;

    private final LocalCluster cluster = LocalCluster.tls(1);
    private final EtcdProcess member = cluster.member(0);
    private final String address = member.clientUrl().getHost();
    private final CertificateGenerator generator = new CertificateGenerator(SEED, address);

    /** Whether a client has connected, or else why not. */
    private record Outcome(boolean connected, String error) {
        static final Outcome CONNECTED = new Outcome(true, "");
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    @Tag("ci")
    void commonCertificates_agentAgreesWithEtcdctl() throws Exception {
        List<Case> cases = new ArrayList<>();
        for (String name : List.of("no digitalSignature", "underscore", "only common name", "expired root")) {
            cases.add(generator.create(List.of(Variation.named(name)), List.of()));
        }
        for (String name : List.of("trusted itself", "only serverAuth")) {
            cases.add(generator.create(List.of(), List.of(Variation.named(name))));
        }

        assertEquals(List.of(), findDisagreements(cases));
    }

    /** The agent's requests for metrics and to the peer port use sockets instead of gRPC. */
    @Test
    @Tag("ci")
    void readMetrics_noDigitalSignature_connects() throws Exception {
        ChainDraft chain = new ChainDraft("server", address);
        Variation.named("no digitalSignature").change().accept(chain);
        IssuedCertificate client = cluster.certificates().issue("client", List.of("DNS:client"));
        TlsFiles files =
                new TlsFiles(install(chain).ca(), Optional.of(client.certificate()), Optional.of(client.key()));
        EtcdHttp http = new EtcdHttp(new ClientTls(() -> Optional.of(files), System::nanoTime), System::nanoTime);

        assertEquals(
                List.of("etcd_server_has_leader 1"),
                http.readMetrics(member.clientUrl(), Pattern.compile("etcd_server_has_leader .*"), TIMEOUT));
    }

    @Test
    @Tag("long")
    @Timeout(3600)
    void generatedCertificates_agentAgreesWithEtcdctl() throws Exception {
        List<String> disagreements = new ArrayList<>();
        for (int left = Integer.getInteger("certificates.count", 100); left > 0; left -= CASES_PER_START) {
            disagreements.addAll(findDisagreements(Stream.generate(generator::next)
                    .limit(Math.min(left, CASES_PER_START))
                    .toList()));
        }

        assertTrue(
                disagreements.isEmpty(),
                () -> "With -Dcertificates.seed=" + SEED + ":\n" + String.join("\n", disagreements));
    }

    private List<String> findDisagreements(List<Case> cases) throws Exception {
        List<PemFiles> clients = new ArrayList<>();
        for (Case next : cases) {
            clients.add(next.client().write(directory));
        }
        restartTrusting(clients);

        List<String> disagreements = new ArrayList<>();
        for (int i = 0; i < cases.size(); i++) {
            Case next = cases.get(i);
            PemFiles server = install(next.server());
            PemFiles files =
                    new PemFiles(clients.get(i).certificate(), clients.get(i).key(), server.ca());

            Outcome etcdctl = askEtcdctl(next.server().host, files);
            Outcome agent = askAgent(next.server().host, files);

            String result = next.description() + "\n  etcdctl: " + etcdctl + "\n  agent: " + agent;
            System.out.println(result);
            if (agent.connected() != etcdctl.connected() || namesOtherCause(agent, etcdctl)) {
                disagreements.add(result);
            }
        }
        return disagreements;
    }

    /** etcd reads its certificate for each handshake. */
    private PemFiles install(ChainDraft server) throws IOException {
        PemFiles files = server.write(directory);
        Path ca = cluster.certificates().ca();
        Files.write(ca.resolveSibling(member.name() + ".pem"), Files.readAllBytes(files.certificate()));
        Files.write(ca.resolveSibling(member.name() + "-key.pem"), Files.readAllBytes(files.key()));
        return files;
    }

    private static boolean namesOtherCause(Outcome agent, Outcome etcdctl) {
        return CAUSES.entrySet().stream()
                .anyMatch(cause -> agent.error().contains(cause.getKey())
                        && !Pattern.compile(cause.getValue())
                                .matcher(etcdctl.error())
                                .find());
    }

    /** etcd reads its CA file only at its start, so it gets the CAs of all clients at once. */
    private void restartTrusting(List<PemFiles> clients) throws IOException {
        member.kill();
        Path caFile = cluster.certificates().ca();
        Path ownCa = directory.resolve("own-ca.pem");
        if (!Files.exists(ownCa)) {
            Files.copy(caFile, ownCa);
        }
        Files.write(caFile, Files.readAllBytes(ownCa));
        cluster.certificates().issue(member.name(), List.of("IP:" + address));
        for (PemFiles client : clients) {
            Files.write(caFile, Files.readAllBytes(client.ca()), StandardOpenOption.APPEND);
        }
        member.start();
        cluster.awaitHealthy(TIMEOUT);
    }

    private String url(String host) {
        return "https://" + host + ":" + member.clientUrl().getPort();
    }

    /** After a refusal, etcdctl keeps trying until its timeout. Only its debug log tells earlier. */
    private Outcome askEtcdctl(String host, PemFiles files) throws Exception {
        Path work = Files.createTempDirectory(directory, "etcdctl");
        Process etcdctl = start(
                work,
                host,
                Map.of(),
                List.of(
                        EtcdBinaries.etcdctl().toString(),
                        "--debug",
                        "--dial-timeout=60s",
                        "--command-timeout=60s",
                        "--endpoints=" + url(host),
                        "--cacert=" + files.ca(),
                        "--cert=" + files.certificate(),
                        "--key=" + files.key(),
                        "get",
                        "key"));
        return awaitOutcome(etcdctl, work, () -> {
            if (!etcdctl.isAlive() && etcdctl.exitValue() == 0) {
                return Optional.of(Outcome.CONNECTED);
            }
            return ETCDCTL_REFUSAL
                    .matcher(Files.readString(work.resolve("log")))
                    .results()
                    .map(MatchResult::group)
                    .map(error -> new Outcome(false, error.strip()))
                    .findFirst();
        });
    }

    private Outcome askAgent(String host, PemFiles files) throws Exception {
        Path work = Files.createTempDirectory(directory, "agent");
        Path socket = work.resolve("socket");
        Map<String, String> settings = Map.of(
                "ETCD_AGENT_UNIT", "none",
                "ETCD_AGENT_SOCKET", socket.toString(),
                "ETCD_AGENT_STATE_DIR", work.resolve("state").toString(),
                "ETCD_AGENT_BACKUP_INTERVAL", "off",
                "ETCD_AGENT_ENDPOINT", url(host),
                "ETCD_AGENT_CACERT", files.ca().toString(),
                "ETCD_AGENT_CERT", files.certificate().toString(),
                "ETCD_AGENT_KEY", files.key().toString());
        AgentClient client = new AgentClient(new UnixSocketTransport(socket), TIMEOUT);
        return awaitOutcome(start(work, host, settings, agentCommand()), work, () -> {
            HealthReport health = client.freshHealth();
            if (health.node().memberId() != null) {
                return Optional.of(Outcome.CONNECTED);
            }
            // A timeout of the first, slow handshake is no refusal.
            return Stream.concat(health.node().reasons().stream(), health.cluster().reasons().stream())
                    .filter(reason -> reason.contains(url(host)) && !reason.contains("timed out"))
                    .map(reason -> new Outcome(false, reason))
                    .findFirst();
        });
    }

    private static List<String> agentCommand() {
        return Optional.ofNullable(System.getProperty("agent.program"))
                .map(List::of)
                .orElseGet(() -> List.of(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Main.class.getName()));
    }

    /** Starts a program in a mount namespace in which the host's name leads to the member, and no DNS server is asked. */
    private Process start(Path work, String host, Map<String, String> settings, List<String> command)
            throws IOException {
        Files.writeString(
                work.resolve("hosts"),
                "127.0.0.1 localhost\n" + address + " " + host + " " + host.replaceFirst("\\.$", "") + "\n");
        Files.writeString(work.resolve("nsswitch.conf"), "passwd: files\ngroup: files\nhosts: files\n");
        ProcessBuilder builder = new ProcessBuilder(
                "unshare",
                "--map-root-user",
                "--mount",
                "sh",
                "-ec",
                "for file in hosts nsswitch.conf; do mount --bind \"$0/$file\" /etc/$file; done; exec \"$@\"",
                work.toString());
        builder.command().addAll(command);
        builder.environment().keySet().removeIf(variable -> variable.matches("(?i)ETCD.*|.*_PROXY"));
        builder.environment().putAll(settings);
        return builder.redirectErrorStream(true)
                .redirectOutput(work.resolve("log").toFile())
                .start();
    }

    private static Outcome awaitOutcome(Process process, Path work, Callable<Optional<Outcome>> outcome)
            throws Exception {
        try {
            return Await.until("it connects or refuses", TIMEOUT, outcome, Optional::isPresent)
                    .orElseThrow();
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "\n" + Files.readString(work.resolve("log")), e);
        } finally {
            process.destroyForcibly().onExit().join();
        }
    }
}
