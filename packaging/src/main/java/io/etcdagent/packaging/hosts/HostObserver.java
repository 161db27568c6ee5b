package io.etcdagent.packaging.hosts;

import io.etcdagent.testkit.ClusterIdObserver;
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
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Writes to a cluster of test hosts and observes its members from outside, until standard input is closed. Prints
 * "ready" once writes are acknowledged. For each input line, it verifies all writes acknowledged since the previous
 * report and prints a report:
 * <pre>
 * writes 1234
 * lost 0
 * stall 312 ms
 * down host1 from 2.310 s to 3.870 s
 * overlap host1 and host2
 * cluster 8e9e05c52164694d on 10.77.0.11 10.77.0.12
 * reported LINE
 * </pre>
 *
 * <p>The last line echoes the input line. If a member is unreachable, "unverified" and the reason replace the first
 * three lines. After each report the writers reconnect with the current certificates. An outage appears in every report
 * whose period it overlaps.
 *
 * <p>Arguments: the certificate directory, the members file, and the addresses on which to watch for cluster IDs. The
 * members file has a line NAME ADDRESS FILE for each member, and is read again for each report. FILE contains the PID
 * of the host's init process, and is missing while the host is down.
 */
final class HostObserver {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int WRITERS = 4;

    /** The pause between writes. It keeps the load low, because many hosts share this machine. */
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(50);

    private HostObserver() {}

    public static void main(String[] args) throws IOException {
        Path certificates = Path.of(args[0]);
        Path membersFile = Path.of(args[1]);
        List<URI> watchedEndpoints =
                Stream.of(args).skip(2).map(HostObserver::clientUrl).toList();
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        List<Host> hosts = readHosts(membersFile);
        OutageObserver observer = OutageObserver.forHosts(hosts);
        Duration reportStart = observer.elapsed();
        String request = null;
        while (true) {
            SslContext tls = createTlsContext(certificates);
            try (Workload workload = Workload.start(clientUrls(hosts), WRITERS, Optional.of(tls), WRITE_INTERVAL);
                    ClusterIdObserver clusterIds = new ClusterIdObserver(watchedEndpoints, tls)) {
                if (request == null) {
                    workload.awaitMoreWrites(25, TIMEOUT);
                    System.out.println("ready");
                }
                request = requests.readLine();
                if (request == null) {
                    observer.close();
                    return;
                }
                List<Host> currentHosts = readHosts(membersFile);
                printWrites(workload, clientUrls(currentHosts), tls);
                printOutages(observer.outages(), reportStart);
                clusterIds
                        .servingHosts()
                        .forEach((id, addresses) ->
                                System.out.println("cluster " + id + " on " + String.join(" ", addresses)));
                if (!currentHosts.equals(hosts)) {
                    hosts = currentHosts;
                    observer.close();
                    observer = OutageObserver.forHosts(hosts);
                }
                // The test continues when it reads the next line, so the next period must have started by then.
                reportStart = observer.elapsed();
                System.out.println("reported " + request);
            }
        }
    }

    private static List<Host> readHosts(Path membersFile) throws IOException {
        return Files.readAllLines(membersFile).stream()
                .map(line -> line.split(" ", 3))
                .map(fields -> new Host(fields[0], Path.of(fields[2]), URI.create("http://" + fields[1] + ":2381")))
                .toList();
    }

    private static List<URI> clientUrls(List<Host> hosts) {
        return hosts.stream().map(host -> clientUrl(host.metrics().getHost())).toList();
    }

    private static URI clientUrl(String address) {
        return URI.create("https://" + address + ":2379");
    }

    private static SslContext createTlsContext(Path directory) throws IOException {
        return GrpcSslContexts.forClient()
                .trustManager(directory.resolve("ca.pem").toFile())
                .keyManager(
                        directory.resolve("client.pem").toFile(),
                        directory.resolve("client-key.pem").toFile())
                .build();
    }

    private static void printWrites(Workload workload, List<URI> endpoints, SslContext tls) {
        try {
            int lost =
                    workload.stopAndFindLostWrites(endpoints, Optional.of(tls)).size();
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
