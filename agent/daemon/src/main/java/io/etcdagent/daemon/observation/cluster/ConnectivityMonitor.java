package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdHttp;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Adds the {@link Connectivity} of the members to each health check.
 *
 * <p>Health checks are too infrequent to count outages of a few seconds. When a check finds an election or a change in
 * a member's reachability, this monitor samples all members every second for one minute. Otherwise it makes no
 * requests.
 */
public final class ConnectivityMonitor implements AutoCloseable {

    private static final Duration SAMPLE_INTERVAL = Duration.ofSeconds(1);

    /** etcd's default election timeout. */
    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);

    private static final Duration METRICS_TIMEOUT = Duration.ofSeconds(2);

    /** How long sampling continues after the last election or outage. */
    private static final Duration SAMPLING_PERIOD = Duration.ofMinutes(1);

    private static final Duration IDLE_INTERVAL = Duration.ofHours(1);

    private static final Pattern PROCESS_START_TIME = Pattern.compile("process_start_time_seconds \\S{1,32}");

    @FunctionalInterface
    private interface MemberQuery<T> {
        T call(URI endpoint) throws Exception;
    }

    private final EtcdConnections connections;
    private final EtcdHttp http;
    private final Supplier<CachedDisruption.State> disruption;
    private final ExecutorService executor;
    private final Time time;
    private final Loop loop;
    private final FlapDetector flaps = new FlapDetector();
    private final AbsenceTracker absences = new AbsenceTracker();

    private volatile @Nullable ClusterView latestView;
    private volatile Deadline samplingDeadline;

    /**
     * Creates a monitor.
     *
     * @param disruption returns the last known disruption record; must not block
     * @param executor needs one thread per member
     */
    public ConnectivityMonitor(
            EtcdConnections connections,
            EtcdHttp http,
            Supplier<CachedDisruption.State> disruption,
            ExecutorService executor,
            Time time) {
        this.connections = connections;
        this.http = http;
        this.disruption = disruption;
        this.executor = executor;
        this.time = time;
        this.loop = new Loop("connectivity", this::poll, time);
        this.samplingDeadline = time.after(Duration.ZERO);
    }

    public void start() {
        loop.start();
    }

    /** Returns the view with its connectivity. Does not block. Called only on the health monitor's thread. */
    public ClusterView annotate(ClusterView view) {
        ClusterView previous = latestView;
        latestView = view;
        if (previous != null && shouldSample(previous, view)) {
            boolean idle = samplingDeadline.isExpired();
            samplingDeadline = time.after(SAMPLING_PERIOD);
            if (idle) {
                loop.wake();
            }
        }
        Map<MemberId, Connectivity.Flapping> flapping = new HashMap<>(flaps.flapping(time.nanos()));
        flapping.keySet().removeIf(id -> view.find(id).isEmpty());
        CachedDisruption.State record = disruption.get();
        return view.toBuilder()
                .connectivity(new Connectivity(Map.copyOf(flapping), absences.update(view, record)))
                .build();
    }

    /**
     * Returns whether an election occurred or a member's reachability changed. A member that refuses connections is
     * ignored, because it has been stopped and its network link is not at fault.
     */
    private static boolean shouldSample(ClusterView previous, ClusterView current) {
        return (maxTerm(previous) != 0 && maxTerm(current) > maxTerm(previous))
                || hasUnresponsiveMember(current, previous.servingVoters())
                || hasUnresponsiveMember(previous, current.servingVoters());
    }

    private static boolean hasUnresponsiveMember(ClusterView view, List<Member> members) {
        return members.stream().anyMatch(member -> !view.isServing(member) && view.liveness(member) != Liveness.DEAD);
    }

    private static long maxTerm(ClusterView view) {
        return view.statuses().mapToLong(MemberStatus::raftTerm).max().orElse(0);
    }

    private Duration poll() throws InterruptedException {
        ClusterView view = latestView;
        if (view == null || view.localId().isEmpty() || samplingDeadline.isExpired()) {
            return IDLE_INTERVAL;
        }
        Deadline nextSample = time.after(SAMPLE_INTERVAL);
        Map<MemberId, MemberStatus> statuses =
                queryAll(view, endpoint -> connections.get(endpoint).status(STATUS_TIMEOUT), STATUS_TIMEOUT);
        statuses.entrySet()
                .removeIf(entry -> !entry.getKey().equals(entry.getValue().memberId()));
        Set<MemberId> members = view.observations().stream()
                .map(observation -> observation.member().id())
                .collect(Collectors.toSet());
        if (flaps.update(members, view.localId().get(), statuses, () -> readStartTimes(view), time.nanos())) {
            samplingDeadline = time.after(SAMPLING_PERIOD);
        }
        return nextSample.remaining();
    }

    private Map<MemberId, String> readStartTimes(ClusterView view) {
        try {
            return queryAll(view, this::readStartTime, METRICS_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Map.of();
        }
    }

    private String readStartTime(URI endpoint) throws IOException {
        return http.readMetrics(endpoint, PROCESS_START_TIME, METRICS_TIMEOUT).stream()
                .findFirst()
                .orElseThrow(() -> new IOException("the metrics have no process start time"));
    }

    /** Queries the members in parallel, and returns the results of those that responded. */
    private <T> Map<MemberId, T> queryAll(ClusterView view, MemberQuery<T> query, Duration timeout)
            throws InterruptedException {
        List<MemberObservation> targets = view.observations().stream()
                .filter(observation -> observation.endpoint().isPresent())
                .toList();
        List<Callable<T>> calls = targets.stream()
                .<Callable<T>>map(target -> () -> query.call(target.endpoint().orElseThrow()))
                .toList();
        List<Future<T>> futures = executor.invokeAll(calls, timeout.toNanos(), TimeUnit.NANOSECONDS);
        Map<MemberId, T> results = new HashMap<>();
        for (int i = 0; i < targets.size(); i++) {
            try {
                results.put(targets.get(i).member().id(), futures.get(i).get());
            } catch (ExecutionException | CancellationException ignored) {
                // A missing result means that the member did not respond.
            }
        }
        return results;
    }

    @Override
    public void close() {
        loop.close();
    }
}
