package io.etcdagent.testkit;

import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of real etcd members ({@link EtcdBinaries}) on loopback addresses of its own. {@link #close} kills the
 * members and deletes their data.
 */
public final class LocalCluster implements AutoCloseable {

    private static final Duration START_TIMEOUT = Duration.ofSeconds(60);

    private final Path directory = FileTree.createTempDirectory("etcd-agent-test-");
    private final LoopbackAddresses range = LoopbackAddresses.reserve();
    private final @Nullable TestCertificates certificates;
    private final List<String> flags;
    private final ExecutorService launcher = Executors.newSingleThreadExecutor(task -> {
        Thread thread = new Thread(task, "test-cluster-launcher");
        thread.setDaemon(true);
        return thread;
    });
    private final List<EtcdProcess> members = new ArrayList<>();

    private LocalCluster(boolean tls, List<String> flags) {
        this.flags = List.copyOf(flags);
        certificates = tls ? TestCertificates.create(directory.resolve("pki")) : null;
    }

    /** Starts members without TLS and waits until all are healthy. */
    public static LocalCluster plain(int size) {
        return plain(size, List.of());
    }

    /**
     * Starts members with additional flags of etcd.
     *
     * @param flags for every member, {@code --name=value}
     */
    public static LocalCluster plain(int size, List<String> flags) {
        return new LocalCluster(false, flags).startAll(size);
    }

    /**
     * Like {@link #plain(int)}, but the other members wait for two seconds before they replace a silent leader. This is
     * for tests of calls that etcd abandons during an election: on a busy disk, a leader is silent for longer than the
     * usual half a second.
     */
    public static LocalCluster withLongElectionTimeout(int size) {
        // If a flag is given twice, etcd uses the last one.
        return plain(size, List.of("--heartbeat-interval=200", "--election-timeout=2000"));
    }

    /** Starts members that require client certificates, and waits until all are healthy. */
    public static LocalCluster tls(int size) {
        return new LocalCluster(true, List.of()).startAll(size);
    }

    private LocalCluster startAll(int size) {
        try {
            for (int number = 1; number <= size; number++) {
                members.add(createMember(number, size, "new"));
            }
            members.forEach(EtcdProcess::start);
            awaitHealthy(START_TIMEOUT);
            return this;
        } catch (RuntimeException | AssertionError e) {
            close();
            throw e;
        }
    }

    /** The members in the order of their names: etcd1, etcd2 … */
    public List<EtcdProcess> members() {
        return List.copyOf(members);
    }

    /** One member, counted from 0. */
    public EtcdProcess member(int index) {
        return members.get(index);
    }

    public List<URI> endpoints() {
        return members.stream().map(EtcdProcess::clientUrl).toList();
    }

    /** The present leader. Waits until there is one. */
    public EtcdProcess leader() {
        return Await.until(
                        "a member leads",
                        START_TIMEOUT,
                        () -> members.stream().filter(EtcdProcess::isLeader).findFirst(),
                        Optional::isPresent)
                .orElseThrow();
    }

    public List<EtcdProcess> followers() {
        EtcdProcess leader = leader();
        return members.stream().filter(member -> member != leader).toList();
    }

    /** Waits until every running member reads through a quorum. */
    public void awaitHealthy(Duration timeout) {
        Await.until(
                "all running members are healthy",
                timeout,
                () -> members.stream()
                        .filter(EtcdProcess::isRunning)
                        .filter(member -> !member.isHealthy())
                        .map(EtcdProcess::toString)
                        .collect(Collectors.joining(", ", "not healthy: [", "]")),
                "not healthy: []"::equals);
    }

    /**
     * Prepares a member that joins the running cluster. Add its peer URL to the cluster before you start it. From now
     * on it is one of the {@link #members}.
     */
    public EtcdProcess addMember() {
        int number = members.size() + 1;
        EtcdProcess member = createMember(number, number, "existing");
        members.add(member);
        return member;
    }

    /** The certificate authority of a cluster with TLS. */
    public TestCertificates certificates() {
        if (certificates == null) {
            throw new IllegalStateException("this cluster has no TLS");
        }
        return certificates;
    }

    private EtcdProcess createMember(int number, int size, String state) {
        String scheme = certificates == null ? "http" : "https";
        Path memberDirectory = FileTree.createDirectories(directory.resolve("etcd" + number));
        List<String> command = new ArrayList<>(List.of(EtcdBinaries.etcd().toString()));
        range.memberSettings(scheme, memberDirectory, number, size).forEach((variable, value) -> {
            String flag = variable.substring("ETCD_".length()).replace('_', '-').toLowerCase(Locale.ROOT);
            command.add("--" + flag + "=" + value);
        });
        URI metrics = range.url("http", number, LoopbackAddresses.METRICS_PORT);
        command.addAll(List.of(
                "--listen-metrics-urls=" + metrics,
                "--initial-cluster-state=" + state,
                "--heartbeat-interval=50",
                "--election-timeout=500"));
        if (certificates != null) {
            command.addAll(tlsFlags(certificates, memberDirectory.getFileName().toString(), range.address(number)));
        }
        command.addAll(flags);
        return new EtcdProcess(
                memberDirectory,
                range.url(scheme, number, LoopbackAddresses.CLIENT_PORT),
                range.url(scheme, number, LoopbackAddresses.PEER_PORT),
                new MetricsClient(metrics),
                command,
                launcher);
    }

    private static List<String> tlsFlags(TestCertificates ca, String name, String address) {
        // Peers verify the address from which a connection comes. On loopback it is either of these.
        IssuedCertificate issued = ca.issue(name, List.of("IP:" + address, "IP:127.0.0.1", "DNS:localhost"));
        return Stream.of("", "peer-")
                .flatMap(prefix -> Stream.of(
                        "--" + prefix + "trusted-ca-file=" + ca.ca(),
                        "--" + prefix + "cert-file=" + issued.certificate(),
                        "--" + prefix + "key-file=" + issued.key(),
                        "--" + prefix + "client-cert-auth"))
                .toList();
    }

    @Override
    public void close() {
        members.forEach(EtcdProcess::kill);
        launcher.shutdownNow();
        range.close();
        FileTree.delete(directory);
    }
}
