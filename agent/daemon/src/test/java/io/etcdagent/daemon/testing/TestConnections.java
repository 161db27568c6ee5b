package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.grpc.GrpcConnections;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Connections to a test cluster, with their own event loop and executor. */
public final class TestConnections implements EtcdConnections {

    private final EventLoopGroup eventLoops = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final ExecutorService executor = Executors.newFixedThreadPool(2);
    private final GrpcConnections connections;
    private URI localEndpoint = URI.create("http://local.invalid:2379");

    private TestConnections(ClientTls tls, Optional<EtcdLogin> login, Optional<Path> certificate) {
        connections = new GrpcConnections(
                eventLoops,
                executor,
                tls,
                new Credentials(login, () -> certificate, "/etcd-agent"),
                () -> localEndpoint);
    }

    public static TestConnections plain() {
        return new TestConnections(ClientTls.NONE, Optional.empty(), Optional.empty());
    }

    /** Returns plaintext connections that authenticate as an etcd user. */
    public static TestConnections plain(EtcdLogin login) {
        return new TestConnections(ClientTls.NONE, Optional.of(login), Optional.empty());
    }

    /** Returns TLS connections that reload the files on every connect. */
    public static TestConnections tls(TlsFiles files) {
        return tls(new ClientTls(() -> Optional.of(files), System::nanoTime), files.cert());
    }

    /** Returns TLS connections that authenticate as an etcd user. */
    public static TestConnections tls(TlsFiles files, EtcdLogin login) {
        return new TestConnections(
                new ClientTls(() -> Optional.of(files), System::nanoTime), Optional.of(login), files.cert());
    }

    /** Returns TLS connections that use the given TLS state, which the test can inspect. */
    public static TestConnections tls(ClientTls tls, Optional<Path> certificate) {
        return new TestConnections(tls, Optional.empty(), certificate);
    }

    /** Returns TLS connections with a new client certificate from the cluster's CA. */
    public static TestConnections tls(LocalCluster cluster) {
        IssuedCertificate client = cluster.certificates().issue("client", List.of("DNS:client"));
        return tls(new TlsFiles(
                cluster.certificates().ca(), Optional.of(client.certificate()), Optional.of(client.key())));
    }

    /** Sets the local member. Must be called before connecting to that member. */
    public TestConnections withLocalMember(EtcdProcess member) {
        localEndpoint = member.clientUrl();
        return this;
    }

    @Override
    public EtcdConnection get(URI endpoint) {
        return connections.get(endpoint);
    }

    @Override
    public PortState probePort(URI url, Duration timeout) {
        return connections.probePort(url, timeout);
    }

    @Override
    public void checkNewConnection(URI endpoint, int padding, Duration timeout) throws EtcdException {
        connections.checkNewConnection(endpoint, padding, timeout);
    }

    @Override
    public HeldWrite holdWrite(URI localUrl, Transaction write, Duration timeout) throws EtcdException {
        return connections.holdWrite(localUrl, write, timeout);
    }

    public EtcdConnection to(EtcdProcess member) {
        return get(member.clientUrl());
    }

    @Override
    public void close() {
        connections.close();
        eventLoops.shutdownGracefully(0, 2, TimeUnit.SECONDS).syncUninterruptibly();
        // Not shutdownNow(): watch listeners still have to be notified that their watches ended.
        executor.shutdown();
    }
}
