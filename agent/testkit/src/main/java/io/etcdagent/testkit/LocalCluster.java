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
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A cluster of etcd processes on a private range of loopback addresses. {@link #close} kills the members and deletes
 * their data.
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
     * Like {@link #plain(int)}, with additional etcd flags.
     *
     * @param flags the flags for every member, as {@code --name=value}
     */
    public static LocalCluster plain(int size, List<String> flags) {
        return new LocalCluster(false, flags).startAll(size);
    }

    /**
     * Like {@link #plain(int)}, but with an election timeout of 2 s instead of 500 ms. Use this to test calls that an
     * election would abort, because a busy disk can stall the leader for longer than 500 ms.
     */
    public static LocalCluster withLongElectionTimeout(int size) {
        // The last occurrence of a flag wins.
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

    /** Returns the members in name order: etcd1, etcd2 and so on. */
    public List<EtcdProcess> members() {
        return List.copyOf(members);
    }

    /** Returns a member by zero-based index. */
    public EtcdProcess member(int index) {
        return members.get(index);
    }

    public List<URI> endpoints() {
        return members.stream().map(EtcdProcess::clientUrl).toList();
    }

    /** Returns the current leader, waiting for one if necessary. */
    public EtcdProcess leader() {
        return Await.until(
                        "a leader is elected",
                        START_TIMEOUT,
                        () -> members.stream().filter(EtcdProcess::isLeader).findFirst(),
                        Optional::isPresent)
                .orElseThrow();
    }

    public List<EtcdProcess> followers() {
        EtcdProcess leader = leader();
        return members.stream().filter(member -> member != leader).toList();
    }

    /** Waits until every running member is healthy. */
    public void awaitHealthy(Duration timeout) {
        Await.until(
                "all running members are healthy",
                timeout,
                () -> members.stream()
                        .filter(member -> member.isRunning() && !member.isHealthy())
                        .toList(),
                List::isEmpty);
    }

    /**
     * Adds an unstarted member to {@link #members}. The caller must add its peer URL to the etcd cluster before
     * starting it.
     */
    public EtcdProcess addMember() {
        int number = members.size() + 1;
        EtcdProcess member = createMember(number, number, "existing");
        members.add(member);
        return member;
    }

    /** Returns the CA of a TLS cluster. */
    public TestCertificates certificates() {
        if (certificates == null) {
            throw new IllegalStateException("this cluster does not use TLS");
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

    private static List<String> tlsFlags(TestCertificates certificates, String name, String address) {
        // Peers verify the source address of a connection, which on loopback can be either of these.
        IssuedCertificate pemFiles =
                certificates.issue(name, List.of("IP:" + address, "IP:127.0.0.1", "DNS:localhost"));
        return Stream.of("", "peer-")
                .flatMap(prefix -> Stream.of(
                        "--" + prefix + "trusted-ca-file=" + certificates.ca(),
                        "--" + prefix + "cert-file=" + pemFiles.certificate(),
                        "--" + prefix + "key-file=" + pemFiles.key(),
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
