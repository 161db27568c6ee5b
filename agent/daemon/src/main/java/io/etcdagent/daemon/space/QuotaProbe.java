package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.probe.ParallelCalls;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Asks every member for its quota while NOSPACE is active. The agents' registrations cannot tell then: etcd refuses their
 * writes, so a new member has none, and that of a restarted one is outdated. Not thread-safe.
 */
public final class QuotaProbe {

    private static final Pattern SAMPLE =
            Pattern.compile("etcd_server_quota_backend_bytes (-?\\d+(?:\\.\\d+)?(?:e[+-]\\d+)?)");

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** The time between reads that nobody waits for. */
    private static final Duration INTERVAL = Duration.ofSeconds(10);

    private final EtcdHttp http;
    private final Supplier<Quota> localQuota;
    private final ExecutorService executor;
    private final Time time;

    private List<Member> asked = List.of();
    private Map<MemberId, Quota> quotas = Map.of();
    private Deadline nextRead;

    /**
     * Creates a probe.
     *
     * @param localQuota reads that of the local member, whose metrics may have a URL of their own
     */
    public QuotaProbe(EtcdHttp http, Supplier<Quota> localQuota, ExecutorService executor, Time time) {
        this.http = http;
        this.localQuota = localQuota;
        this.executor = executor;
        this.time = time;
        this.nextRead = time.after(Duration.ZERO);
    }

    /** Returns the view with its {@link ClusterView#quotas}. */
    public ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException {
        if (cluster.alarms().stream().noneMatch(Alarm::isNoSpace)) {
            asked = List.of();
            return cluster;
        }
        List<Member> serving =
                cluster.allMembers().stream().filter(cluster::isServing).toList();
        if (onDemand || nextRead.isExpired() || !serving.equals(asked)) {
            asked = serving;
            quotas =
                    ParallelCalls.run(executor, TIMEOUT, serving, member -> () -> read(member, cluster))
                            .entrySet()
                            .stream()
                            .filter(entry -> entry.getValue().isKnown())
                            .collect(Collectors.toUnmodifiableMap(
                                    entry -> entry.getKey().id(), Map.Entry::getValue));
            nextRead = time.after(INTERVAL);
        }
        return cluster.with(copy -> copy.quotas(quotas));
    }

    private Quota read(Member member, ClusterView cluster) throws IOException {
        if (cluster.isLocal(member)) {
            return localQuota.get();
        }
        return http.readMetrics(cluster.endpoint(member.id()).orElseThrow(), SAMPLE, TIMEOUT).stream()
                .map(SAMPLE::matcher)
                .filter(Matcher::matches)
                .map(sample -> new Quota((long) Double.parseDouble(sample.group(1))))
                .findFirst()
                .orElse(Quota.UNKNOWN);
    }
}
