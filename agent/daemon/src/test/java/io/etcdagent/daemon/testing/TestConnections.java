package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.Credentials;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdLogin;
import io.etcdagent.daemon.etcd.GrpcConnections;
import io.etcdagent.daemon.etcd.PortState;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.channel.epoll.EpollSocketChannel;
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

    private TestConnections(Optional<ClientTls> tls, Optional<EtcdLogin> login, Optional<Path> certificate) {
        connections = new GrpcConnections(
                eventLoops,
                EpollSocketChannel.class,
                executor,
                tls,
                new Credentials(login, certificate, "/etcd-agent"));
    }

    /** Connections without TLS. */
    public static TestConnections plain() {
        return new TestConnections(Optional.empty(), Optional.empty(), Optional.empty());
    }

    /** Connections without TLS as a user of etcd. */
    public static TestConnections plain(EtcdLogin login) {
        return new TestConnections(Optional.empty(), Optional.of(login), Optional.empty());
    }

    /** Connections with TLS. The files are read whenever a connection is made. */
    public static TestConnections tls(TlsFiles files) {
        return tls(new ClientTls(files, System::nanoTime), files.cert());
    }

    /** Connections with TLS that the test can observe. */
    public static TestConnections tls(ClientTls tls, Optional<Path> certificate) {
        return new TestConnections(Optional.of(tls), Optional.empty(), certificate);
    }

    /** Connections with TLS and a new client certificate from the cluster's authority. */
    public static TestConnections tls(LocalCluster cluster) {
        IssuedCertificate client = cluster.certificates().issue("client", List.of("DNS:client"));
        return tls(new TlsFiles(
                cluster.certificates().ca(), Optional.of(client.certificate()), Optional.of(client.key())));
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
    public void checkNewConnection(URI endpoint, Duration timeout) throws EtcdException {
        connections.checkNewConnection(endpoint, timeout);
    }

    /** The connection to a member. */
    public EtcdConnection to(EtcdProcess member) {
        return get(member.clientUrl());
    }

    @Override
    public void close() {
        connections.close();
        eventLoops.shutdownGracefully(0, 2, TimeUnit.SECONDS).syncUninterruptibly();
        // Not at once: the listeners of watches are still to be told that these have ended.
        executor.shutdown();
    }
}
