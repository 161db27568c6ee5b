package io.etcdagent.daemon.operation.comparison;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.probe.ParallelCalls;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.comparison.Measurement.ActiveAlarm;
import io.etcdagent.daemon.operation.comparison.Measurement.Blocker;
import io.etcdagent.daemon.operation.comparison.Measurement.Outlook;
import io.etcdagent.daemon.operation.comparison.Measurement.Peer;
import io.etcdagent.daemon.operation.comparison.Probe.Kind;
import io.etcdagent.daemon.operation.comparison.Probe.Outcome;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.HttpApiProbe;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Measures the local member by using it as its clients do. */
public final class MemberMeter implements Meter {
    private static final Logger log = LoggerFactory.getLogger(MemberMeter.class);

    /** As large as a Kubernetes node, and far below any limit that is set on purpose. etcd's default is 1.5 MiB. */
    static final int LARGE_REQUEST_BYTES = 16 << 10;

    /** Half of etcd's default limit. */
    private static final int LARGE_REQUEST_OPERATIONS = 64;

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Outlasts the timeouts of all calls, so that it expires only if a disk hangs. */
    private static final Duration MEASURE_TIMEOUT = Duration.ofMinutes(2);

    /** Bounds the time for URLs that do not answer. */
    private static final int MAX_URLS = 4;

    private final HostContext host;
    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final EtcdHttp http;

    public MemberMeter(HostContext host, LocalEtcd localEtcd, ClusterObserver observer) {
        this.host = host;
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.http = host.newHttpClient();
    }

    @Override
    public Measurement measureBefore(Aim aim) {
        ClusterView cluster = localEtcd.latestView();
        // Data that is about to be given up gets no further write, which would count as one that is lost.
        boolean writes = cluster.isLocalMemberServing() && !aim.createsMember() && aim != Aim.NONE;
        return measure(
                aim,
                cluster,
                writes ? tryWrites(cluster) : List.of(),
                host.time().randomUuid().toString());
    }

    @Override
    public Measurement measureAfter(Aim aim, Measurement before) {
        // The writes come first, because it takes one to raise an alarm.
        List<Probe> writes = tryWrites(localEtcd.latestView());
        String salt = before.setup() == null ? "" : before.setup().salt();
        return measure(aim, observer.observeCluster(), writes, salt);
    }

    private Measurement measure(Aim aim, ClusterView cluster, List<Probe> writes, String salt) {
        MemberStatus status = cluster.localStatus().orElse(null);
        List<ActiveAlarm> alarms = cluster.alarmsFailure().isPresent() ? null : listAlarms(cluster);
        if (status == null) {
            return new Measurement(null, null, listMembers(cluster), alarms, writes, false, null, null);
        }
        Optional<LocalMember> member = host.settings().discover();
        List<Probe> urlProbes = new ArrayList<>();
        List<Probe> httpProbes = new ArrayList<>();
        AtomicBoolean hasV2Data = new AtomicBoolean();
        AtomicReference<@Nullable MemberSetup> setup = new AtomicReference<>();
        AtomicReference<@Nullable Outlook> outlook = new AtomicReference<>();
        // Each of the three mostly waits, for handshakes or for systemd.
        ParallelCalls.runAll(
                host.probeExecutor(),
                MEASURE_TIMEOUT,
                () -> urlProbes.addAll(tryClientUrls(cluster, member)),
                () -> member.ifPresent(local -> {
                    HttpApiProbe apis = new HttpApiProbe(http);
                    hasV2Data.set(apis.hasV2Data(local));
                    httpProbes.addAll(tryHttp(local, apis, status.version()));
                    findRemoteHttpUrl(local.settings(), cluster)
                            .ifPresent(url -> httpProbes.add(tryGet(Kind.REMOTE_HTTP, url, "/version")));
                }),
                () -> readNextStart().ifPresent(next -> {
                    next.runningSettings()
                            .ifPresent(running -> setup.set(MemberSetup.read(next, running, status.version(), salt)));
                    outlook.set(aim.appliesChanges() ? lookAhead(next) : null);
                }));
        return new Measurement(
                status.clusterId().hex(),
                status.version(),
                listMembers(cluster),
                alarms,
                Stream.of(writes, urlProbes, httpProbes).flatMap(List::stream).toList(),
                hasV2Data.get(),
                setup.get(),
                outlook.get());
    }

    private static List<Peer> listMembers(ClusterView cluster) {
        if (cluster.isListUnconfirmed()) {
            return List.of();
        }
        return cluster.allMembers().stream()
                .map(member -> new Peer(
                        member.id().hex(),
                        member.label(),
                        cluster.isLocal(member),
                        member.learner(),
                        cluster.status(member.id()).map(MemberStatus::version).orElse(null)))
                .toList();
    }

    private static List<ActiveAlarm> listAlarms(ClusterView cluster) {
        return cluster.alarms().stream()
                .filter(Alarm::blocksWrites)
                .map(alarm -> new ActiveAlarm(alarm.kind(), cluster.label(alarm.member())))
                .toList();
    }

    // Requests

    /** Writes through the local member, unless it is a learner, which takes no writes. */
    private List<Probe> tryWrites(ClusterView cluster) {
        if (cluster.localMember().filter(Member::learner).isPresent()) {
            return List.of();
        }
        URI url = localEtcd.endpoint();
        EtcdConnection member = localEtcd.connection();
        String key = host.keys().spaceCheck();
        Probe write = attempt(Kind.WRITE, url, () -> {
            member.commit(Transaction.begin().put(key, ""), TIMEOUT);
            member.commit(Transaction.begin().delete(key), TIMEOUT);
        });
        Transaction large = deleteAbsentKeys(key);
        return write.works()
                ? List.of(
                        write,
                        attempt(Kind.LARGE_REQUEST, url, () -> member.commit(large, TIMEOUT)),
                        attempt(Kind.WATCH, url, () -> readBesideWatch(member, key)))
                : List.of(write);
    }

    /** Passes the same limits as a large put, but takes no room in the database. */
    private static Transaction deleteAbsentKeys(String prefix) {
        String padding = "-".repeat(LARGE_REQUEST_BYTES / LARGE_REQUEST_OPERATIONS);
        Transaction transaction = Transaction.begin();
        for (int number = 0; number < LARGE_REQUEST_OPERATIONS; number++) {
            transaction = transaction.delete(prefix + padding + number);
        }
        return transaction;
    }

    private void readBesideWatch(EtcdConnection member, String key) throws EtcdException {
        CompletableFuture<Optional<EtcdException>> outcome = new CompletableFuture<>();
        Time.Signal answered = host.time().signal();
        EtcdConnection.Watch watch = member.watch(key, new EtcdConnection.WatchListener() {
            @Override
            public void onStart() {
                outcome.complete(Optional.empty());
                answered.raise();
            }

            @Override
            public void onChange(List<String> keys) {}

            @Override
            public void onError(EtcdException cause) {
                outcome.complete(Optional.of(cause));
                answered.raise();
            }
        });
        try (watch) {
            answered.await(TIMEOUT);
            Optional<EtcdException> error = outcome.getNow(
                    Optional.of(new EtcdException(EtcdException.Kind.TIMEOUT, "the watch has not started")));
            if (error.isPresent()) {
                throw error.get();
            }
            member.linearizableRead(TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private List<Probe> tryClientUrls(ClusterView cluster, Optional<LocalMember> member) {
        Map<Kind, List<URI>> urls = new EnumMap<>(Kind.class);
        urls.put(
                Kind.LISTEN_URL,
                member.map(local -> local.clientListenUrls(localEtcd.endpoint()))
                        .orElse(List.of()));
        urls.put(
                Kind.ADVERTISED_URL,
                cluster.localMember().map(Member::clientUrls).orElse(List.of()));
        // A URL is usually in both lists.
        Map<URI, Probe> results = new HashMap<>();
        List<Probe> probes = new ArrayList<>();
        urls.forEach((kind, list) -> list.stream().limit(MAX_URLS).forEach(url -> {
            Probe result = results.computeIfAbsent(
                    url, key -> attempt(kind, url, () -> host.connections().checkNewConnection(url, 0, TIMEOUT)));
            probes.add(new Probe(kind, result.url(), result.outcome(), result.error()));
        }));
        return probes;
    }

    private List<Probe> tryHttp(LocalMember member, HttpApiProbe apis, String version) {
        List<Probe> probes = new ArrayList<>();
        member.settings().urls("listen-metrics-urls").value().stream()
                .limit(MAX_URLS)
                .map(LocalMember::toConnectable)
                .forEach(url -> probes.add(tryGet(Kind.METRICS_URL, url, "/metrics")));
        HttpApiProbe.findHttpUrl(member).ifPresent(url -> {
            probes.add(fromStatus(Kind.JSON_GATEWAY, url, apis.gatewayStatus(member, version)));
            probes.add(fromStatus(Kind.V2_API, url, apis.v2Status()));
        });
        return probes;
    }

    /**
     * Returns where a client on another host would send HTTP requests: to a separate HTTP URL if it can reach one, and
     * otherwise to the advertised one.
     */
    private static Optional<URI> findRemoteHttpUrl(EtcdSettings settings, ClusterView cluster) {
        Stream<URI> separate = settings.urls("listen-client-http-urls").value().stream()
                .filter(url -> EtcdSettings.isWildcard(url) || isRemote(url))
                .map(LocalMember::toConnectable);
        Stream<URI> advertised = cluster.localMember().stream()
                .flatMap(member -> member.clientUrls().stream())
                .filter(MemberMeter::isRemote);
        return Stream.concat(separate, advertised).findFirst();
    }

    private static boolean isRemote(URI url) {
        return !EtcdSettings.isLoopbackOrWildcard(List.of(url));
    }

    private Probe tryGet(Kind kind, URI url, String path) {
        try {
            return fromStatus(kind, url, http.probe(url, path, 0, TIMEOUT).status());
        } catch (IOException e) {
            return Probe.failed(kind, url, Outcome.NO_ANSWER, String.valueOf(e.getMessage()));
        }
    }

    /** An API that asks for a login, or objects to the request, is there. */
    private static Probe fromStatus(Kind kind, URI url, int status) {
        return switch (status) {
            case 0 -> Probe.failed(kind, url, Outcome.NO_ANSWER, "no response from " + url);
            case HttpURLConnection.HTTP_UNAVAILABLE ->
                Probe.failed(kind, url, Outcome.NO_ANSWER, "HTTP status " + status);
            // A port that serves only gRPC answers with "unsupported media type".
            case HttpURLConnection.HTTP_NOT_FOUND, HttpURLConnection.HTTP_UNSUPPORTED_TYPE ->
                Probe.failed(kind, url, Outcome.REFUSED, "HTTP status " + status);
            default -> Probe.working(kind, url);
        };
    }

    private interface Request {
        void send() throws EtcdException;
    }

    private static Probe attempt(Kind kind, URI url, Request request) {
        try {
            request.send();
            return Probe.working(kind, url);
        } catch (EtcdException e) {
            Outcome outcome = switch (e.kind()) {
                case UNREACHABLE, TIMEOUT, NO_LEADER -> Outcome.NO_ANSWER;
                case PERMISSION_DENIED -> Outcome.DENIED;
                default -> Outcome.REFUSED;
            };
            return Probe.failed(kind, url, outcome, e.getMessage());
        }
    }

    // Settings

    private Optional<NextStart> readNextStart() {
        try {
            return Optional.of(host.settings().readNextStart());
        } catch (UnitException e) {
            log.warn("Cannot compare etcd's settings: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private Outlook lookAhead(NextStart nextStart) {
        return new Outlook(
                nextStart.unit(),
                nextStart.sources().wrapper().orElse(nextStart.command()).program(),
                nextStart.reloadNeeded(),
                nextStart.findChangedSettings(),
                localEtcd.runPreflight().restartBlockers().stream()
                        .map(finding -> new Blocker(finding.kind().name(), finding.message()))
                        .toList());
    }
}
