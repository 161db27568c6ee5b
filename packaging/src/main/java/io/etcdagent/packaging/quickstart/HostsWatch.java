package io.etcdagent.packaging.quickstart;

import io.etcdagent.testkit.Outage;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.OutageObserver.Host;
import io.etcdagent.testkit.Workload;
import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.ssl.SslContext;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Writes to a cluster of test hosts and watches its members from outside, until its input ends. It prints "watching" as
 * soon as writes are acknowledged. For each line of its input it reads back every write that was acknowledged since the
 * last report, and prints a new report:
 *
 * <pre>
 * writes 1234
 * lost 0
 * stall 312 ms
 * down host1 from 2.310 s to 3.870 s
 * together host1 and host2
 * reported LINE
 * </pre>
 *
 * <p>The last line repeats the line of the input. If a member does not answer, "unread" and the reason replace the
 * first three lines. After each report the writers connect again, with the certificates that exist then. An outage is
 * in every report whose time it overlaps.
 *
 * <p>Arguments: the directory of the certificates, then NAME ADDRESS FILE for each member. FILE contains the pid of the
 * host's first process, and is missing while that host is off.
 */
final class HostsWatch {

    private static final Duration SOON = Duration.ofSeconds(60);
    private static final int WRITERS = 4;

    /** Keeps the load small, because many hosts share this machine. */
    private static final Duration PAUSE = Duration.ofMillis(50);

    private HostsWatch() {}

    public static void main(String[] arguments) throws IOException {
        List<Host> hosts = new ArrayList<>();
        List<URI> endpoints = new ArrayList<>();
        for (int i = 1; i < arguments.length; i += 3) {
            String address = arguments[i + 1];
            hosts.add(new Host(arguments[i], Path.of(arguments[i + 2]), URI.create("http://" + address + ":2381")));
            endpoints.add(URI.create("https://" + address + ":2379"));
        }
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        long start = System.nanoTime();
        try (OutageObserver observer = OutageObserver.ofHosts(hosts)) {
            boolean first = true;
            String request = "";
            while (request != null) {
                Duration since = Duration.ofNanos(System.nanoTime() - start);
                Optional<SslContext> tls = Optional.of(tls(Path.of(arguments[0])));
                try (Workload load = Workload.start(endpoints, WRITERS, tls, PAUSE)) {
                    if (first) {
                        load.awaitMore(25, SOON);
                        System.out.println("watching");
                        first = false;
                    }
                    request = requests.readLine();
                    if (request != null) {
                        report(load);
                        report(observer.outages(), since);
                        System.out.println("reported " + request);
                    }
                }
            }
        }
    }

    private static SslContext tls(Path directory) throws IOException {
        return GrpcSslContexts.forClient()
                .trustManager(directory.resolve("ca.pem").toFile())
                .keyManager(
                        directory.resolve("outside.pem").toFile(),
                        directory.resolve("outside-key.pem").toFile())
                .build();
    }

    private static void report(Workload load) {
        try {
            int lost = load.stopAndFindLostWrites().size();
            System.out.println("writes " + load.acknowledged());
            System.out.println("lost " + lost);
            System.out.println("stall " + load.maxStall().toMillis() + " ms");
        } catch (AssertionError e) {
            System.out.println("unread " + e.getMessage());
        }
    }

    private static void report(List<Outage> all, Duration since) {
        List<Outage> outages = all.stream()
                .filter(outage -> outage.end()
                        .filter(ended -> ended.compareTo(since) <= 0)
                        .isEmpty())
                .toList();
        for (Outage outage : outages) {
            System.out.println("down " + outage.member() + " from " + seconds(outage.start(), since)
                    + outage.end().map(ended -> " to " + seconds(ended, since)).orElse(" on"));
        }
        for (Outage later : outages) {
            outages.stream()
                    .filter(later::startedDuring)
                    .forEach(earlier -> System.out.println("together " + earlier.member() + " and " + later.member()));
        }
    }

    private static String seconds(Duration time, Duration since) {
        return String.format("%.3f s", time.minus(since).toMillis() / 1e3);
    }
}
