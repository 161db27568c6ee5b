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
 * Writes to a cluster of test hosts and observes its members from outside, until standard input is closed. Prints
 * "ready" once writes are acknowledged. For each input line, it reads back all writes acknowledged since the previous
 * report, and prints a report:
 * <pre>
 * writes 1234
 * lost 0
 * stall 312 ms
 * down host1 from 2.310 s to 3.870 s
 * overlap host1 and host2
 * reported LINE
 * </pre>
 *
 * <p>The last line echoes the input line. If a member is unreachable, "unverified" and the reason replace the first
 * three lines. After each report the writers reconnect with the current certificates. An outage appears in every report
 * whose period it overlaps.
 *
 * <p>Arguments: the certificate directory, then NAME ADDRESS FILE for each member. FILE contains the PID of the host's
 * init process, and is missing while the host is down.
 */
final class HostObserver {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int WRITERS = 4;

    /** Keeps the load small, because many hosts share this machine. */
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(50);

    private HostObserver() {}

    public static void main(String[] args) throws IOException {
        List<Host> hosts = new ArrayList<>();
        List<URI> endpoints = new ArrayList<>();
        for (int i = 1; i < args.length; i += 3) {
            String address = args[i + 1];
            hosts.add(new Host(args[i], Path.of(args[i + 2]), URI.create("http://" + address + ":2381")));
            endpoints.add(URI.create("https://" + address + ":2379"));
        }
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        long startNanos = System.nanoTime();
        try (OutageObserver observer = OutageObserver.forHosts(hosts)) {
            boolean first = true;
            String request = "";
            while (request != null) {
                Duration reportStart = Duration.ofNanos(System.nanoTime() - startNanos);
                Optional<SslContext> tls = Optional.of(createTlsContext(Path.of(args[0])));
                try (Workload workload = Workload.start(endpoints, WRITERS, tls, WRITE_INTERVAL)) {
                    if (first) {
                        workload.awaitMoreWrites(25, TIMEOUT);
                        System.out.println("ready");
                        first = false;
                    }
                    request = requests.readLine();
                    if (request != null) {
                        printWrites(workload);
                        printOutages(observer.outages(), reportStart);
                        System.out.println("reported " + request);
                    }
                }
            }
        }
    }

    private static SslContext createTlsContext(Path directory) throws IOException {
        return GrpcSslContexts.forClient()
                .trustManager(directory.resolve("ca.pem").toFile())
                .keyManager(
                        directory.resolve("client.pem").toFile(),
                        directory.resolve("client-key.pem").toFile())
                .build();
    }

    private static void printWrites(Workload workload) {
        try {
            int lost = workload.stopAndFindLostWrites().size();
            System.out.println("writes " + workload.acknowledgedCount());
            System.out.println("lost " + lost);
            System.out.println("stall " + workload.maxStall().toMillis() + " ms");
        } catch (AssertionError e) {
            System.out.println("unverified " + e.getMessage());
        }
    }

    private static void printOutages(List<Outage> allOutages, Duration reportStart) {
        List<Outage> outages = allOutages.stream()
                .filter(outage -> outage.end().isEmpty() || outage.end().get().compareTo(reportStart) > 0)
                .toList();
        for (Outage outage : outages) {
            System.out.println("down " + outage.member() + " from " + formatOffset(outage.start(), reportStart)
                    + outage.end()
                            .map(end -> " to " + formatOffset(end, reportStart))
                            .orElse(" until now"));
        }
        for (Outage outage : outages) {
            outages.stream()
                    .filter(outage::startedDuring)
                    .forEach(other -> System.out.println("overlap " + other.member() + " and " + outage.member()));
        }
    }

    private static String formatOffset(Duration time, Duration reportStart) {
        return String.format("%.3f s", time.minus(reportStart).toMillis() / 1e3);
    }
}
