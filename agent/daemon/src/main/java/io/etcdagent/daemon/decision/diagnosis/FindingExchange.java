package io.etcdagent.daemon.decision.diagnosis;

import static io.etcdagent.daemon.etcd.coordination.FieldRules.require;
import static io.etcdagent.daemon.observation.cluster.ClusterAccess.CALL_TIMEOUT;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.decision.advice.FindingSteps;
import io.etcdagent.daemon.decision.advice.Plan;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KeyValue;
import io.etcdagent.daemon.etcd.client.LeaseId;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.AgentRegistry;
import io.etcdagent.daemon.etcd.coordination.FieldRules;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ConfiguredMember;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes the first finding about the local member, and reads those of the other agents, so that every host can name
 * the cause. A host whose member was removed or has never started publishes its name with it.
 *
 * <p>A published finding is untrusted. It affects verdicts and advice, but no gate.
 */
public final class FindingExchange implements AutoCloseable {

    private static final Pattern HOST_NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,62}");

    /** Lenient, and without enums, so that a newer agent's finding is skipped instead of being reported as invalid. */
    public static final ValueFormat<Published> FORMAT = ValueFormat.lenient(Published.class, (value, name) -> {
        require("symptom", FieldRules.isHexId(name) && FieldRules.isId(value.symptom()));
        require("peers", value.peers().size() <= 16 && value.peers().stream().allMatch(FieldRules::isHexId));
        require("value", value.value() >= 0 && value.value() <= 1_000_000);
        require("detail", value.detail().isEmpty() || FieldRules.isId(value.detail()));
        require("action", FieldRules.isId(value.action()));
        require("since", value.since() >= 0);
        require("host", value.host() == null || HOST_NAME.matcher(value.host()).matches());
    });

    private static final Logger log = LoggerFactory.getLogger(FindingExchange.class);

    /** A finding must last this long to be published, so that a restart by another program causes no writes. */
    private static final Duration MIN_DURATION = Duration.ofSeconds(3);

    /** Any client of etcd can write findings for IDs that are not listed. */
    private static final int MAX_UNLISTED = 3;

    /** Matters only without a watch, because a health check or a change in etcd wakes the loop. */
    private static final Duration IDLE_INTERVAL = Duration.ofMinutes(5);

    /** How long the last findings are shown while they cannot be read. A slow leader makes most reads time out. */
    private static final Duration MAX_UNCONFIRMED_AGE = Duration.ofMinutes(1);

    /** The symptoms that every agent measures by itself. */
    private static final Set<Symptom> SEEN_BY_ALL =
            EnumSet.of(Symptom.DISCONNECTED, Symptom.FLAPPING, Symptom.ELECTIONS);

    /**
     * The value stored in etcd. See {@link Finding}.
     *
     * @param since when it was written, in seconds since the epoch
     * @param host the name in etcd's settings, if the member list has none for the member
     */
    @Json
    public record Published(
            String symptom,
            List<String> peers,
            long value,
            String detail,
            String action,
            long since,
            @Nullable String host) {}

    /** A health check with this agent's own measurements, and the diagnosis of its unhealthy member. */
    private record Check(ClusterView view, Optional<Finding> diagnosis) {}

    private final SharedState etcd;
    private final Keys keys;
    private final AgentRegistry registry;
    private final Time time;
    private final Loop loop;

    private volatile Map<MemberId, Published> published = Map.of();
    private volatile Deadline publishedExpiry;
    private volatile Check latestCheck = new Check(ClusterView.builder().build(), Optional.empty());
    private volatile boolean idle;

    // Confined to the loop thread.
    private Optional<Symptom> previousSymptom = Optional.empty();
    private Optional<MemberId> publishedAs = Optional.empty();

    /**
     * Creates an instance.
     *
     * @param registry holds the lease with which this agent's finding expires
     */
    public FindingExchange(SharedState etcd, Keys keys, AgentRegistry registry, Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.registry = registry;
        this.time = time;
        this.loop = new Loop("findings", this::poll, time);
        this.publishedExpiry = time.after(Duration.ZERO);
        etcd.addListener(keys.findings(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    /** Adds the diagnosis of the local member and the other agents' findings to a health check. Does not block. */
    public ClusterView annotate(ClusterView view, Optional<Recommendation> diagnosed) {
        Optional<Finding> diagnosis = diagnosed.flatMap(FindingExchange::toFinding);
        Optional<MemberId> self = diagnosis.map(Finding::member).or(view::localId);
        boolean changed = !diagnosis.equals(latestCheck.diagnosis());
        latestCheck = new Check(view, diagnosis);
        if (changed || (idle && !view.findings().isEmpty())) {
            loop.wake();
        }
        List<Finding> findings = new ArrayList<>();
        diagnosis.filter(finding -> view.find(finding.member()).isPresent()).ifPresent(findings::add);
        List<Finding> reported = publishedExpiry.isExpired()
                ? List.of()
                : published.entrySet().stream()
                        .filter(entry -> !self.equals(Optional.of(entry.getKey()))
                                && !view.localId().equals(Optional.of(entry.getKey())))
                        .flatMap(entry -> toFinding(entry.getKey(), entry.getValue(), view).stream())
                        .toList();
        reported.stream().filter(finding -> isPlausible(finding, view)).forEach(findings::add);
        reported.stream()
                .filter(finding -> finding.symptom() == Symptom.UNLISTED)
                .limit(MAX_UNLISTED)
                .forEach(findings::add);
        return view.withFindings(findings);
    }

    /** This agent's own observations are more recent, and cannot be forged. */
    private static boolean isPlausible(Finding finding, ClusterView view) {
        return view.find(finding.member())
                        .filter(member -> !finding.is(Symptom.Category.FAULT) || !view.isHealthy(member))
                        .isPresent()
                && finding.peers().stream()
                        .allMatch(peer -> view.find(peer)
                                .filter(member -> view.liveness(member) == Liveness.ALIVE)
                                .isPresent());
    }

    private Optional<Finding> toFinding(MemberId member, Published value, ClusterView view) {
        Duration age = Duration.ofSeconds(Math.max(0, time.now().getEpochSecond() - value.since()));
        Optional<String> host = Optional.ofNullable(value.host());
        // A listed member of that name has taken the host's place.
        boolean unlisted = view.confirmsAbsenceOf(member)
                && host.filter(name -> view.members()
                                .orElseThrow()
                                .findByNameOrId(name)
                                .isEmpty())
                        .isPresent();
        return WireEnum.find(Symptom.values(), value.symptom())
                .filter(symptom -> symptom != Symptom.UNLISTED)
                .map(symptom -> new Finding(
                        unlisted && symptom == Symptom.DOWN ? Symptom.UNLISTED : symptom,
                        member,
                        value.peers().stream().map(MemberId::parse).toList(),
                        value.value(),
                        value.detail(),
                        WireEnum.find(RepairAction.values(), value.action()).orElse(RepairAction.NONE),
                        new Finding.Source(Optional.of(age), false, host)));
    }

    private Duration poll() {
        idle = false;
        Check check = latestCheck;
        ClusterView view = check.view();
        if (view.statuses().allMatch(status -> status.leader().isNone())) {
            return MIN_DURATION;
        }

        Optional<Finding> first = view.findings().stream()
                .filter(finding -> finding.source().equals(Finding.Source.LOCAL))
                .filter(finding -> view.localId().equals(Optional.of(finding.member())))
                .filter(finding -> !SEEN_BY_ALL.contains(finding.symptom()))
                .findFirst();
        boolean lasting = first.map(Finding::symptom).equals(previousSymptom);
        previousSymptom = first.map(Finding::symptom);
        Optional<Finding> own = check.diagnosis().or(() -> first);
        try {
            List<KeyValue> entries = etcd.list(keys.findings(), CALL_TIMEOUT);
            Map<MemberId, Published> values = new TreeMap<>();
            entries.forEach(entry -> FORMAT.tryRead(entry)
                    .ifPresent(value -> values.put(
                            MemberId.parse(entry.key().substring(entry.key().lastIndexOf('/') + 1)), value)));
            published = values;
            publishedExpiry = time.after(MAX_UNCONFIRMED_AGE);
            if (lasting || check.diagnosis().isPresent() || own.isEmpty()) {
                publish(view, own, entries);
            }
            idle = own.isEmpty() && values.isEmpty();
        } catch (EtcdException e) {
            log.debug("Cannot exchange findings: {}", e.getMessage());
        }
        return idle ? IDLE_INTERVAL : MIN_DURATION;
    }

    private void publish(ClusterView view, Optional<Finding> finding, List<KeyValue> entries) throws EtcdException {
        Optional<MemberId> id = finding.map(Finding::member).or(view::localId);
        if (publishedAs.isPresent() && !publishedAs.equals(id)) {
            etcd.commit(Transaction.begin().delete(keys.finding(publishedAs.get())), CALL_TIMEOUT);
        }
        publishedAs = finding.map(Finding::member);
        if (id.isEmpty()) {
            return;
        }
        String key = keys.finding(id.get());
        Optional<KeyValue> entry = entries.stream()
                .filter(candidate -> candidate.key().equals(key))
                .findFirst();
        LeaseId leaseId = finding.isPresent() ? registry.requestLease().orElse(null) : null;
        Published value = finding.map(this::toValue).orElse(null);
        if (value != null
                && leaseId != null
                && entry.filter(existing -> existing.lease() == leaseId.value())
                        .flatMap(FORMAT::tryRead)
                        .filter(existing -> isSame(existing, value))
                        .isPresent()) {
            return;
        }
        // An alarm blocks puts, but an outdated finding can still be deleted.
        if (value != null && leaseId != null && view.alarms().isEmpty()) {
            etcd.commit(Transaction.begin().put(key, VersionedJson.write(value), leaseId), CALL_TIMEOUT);
        } else if (entry.isPresent()) {
            etcd.commit(Transaction.begin().delete(key), CALL_TIMEOUT);
        }
    }

    private Published toValue(Finding finding) {
        return new Published(
                finding.symptom().wireName(),
                finding.peers().stream().map(MemberId::hex).limit(16).toList(),
                Math.min(finding.value(), 1_000_000),
                finding.detail(),
                finding.action().wireName(),
                time.now().getEpochSecond(),
                finding.source().host().orElse(null));
    }

    /** A measurement is published again only if it has changed by half or more. */
    private static boolean isSame(Published old, Published value) {
        return old.equals(new Published(
                        value.symptom(),
                        value.peers(),
                        old.value(),
                        value.detail(),
                        value.action(),
                        old.since(),
                        value.host()))
                && 2 * Math.abs(value.value() - old.value()) < Math.max(1, old.value());
    }

    /** Nobody is waiting for a host that has left the cluster, or was never added. */
    private static Optional<Finding> toFinding(Recommendation diagnosed) {
        Assessment assessment = diagnosed.assessment();
        Plan plan = diagnosed.plan();
        Optional<ConfiguredMember> configured =
                assessment.host().config().map(config -> ConfiguredMember.of(config, Optional.empty()));
        Optional<MemberId> id = assessment
                .member()
                .map(Member::id)
                .or(assessment.cluster()::localId)
                .or(() -> configured.map(ConfiguredMember::fallbackId));
        if (id.isEmpty() || assessment.membership() == Assessment.Membership.NONE) {
            return Optional.empty();
        }
        Optional<String> host = configured
                .map(ConfiguredMember::name)
                .filter(name -> assessment.member().filter(Member::isStarted).isEmpty()
                        && HOST_NAME.matcher(name).matches());
        boolean plain =
                FindingSteps.of(plan.action()).equals(plan.steps().stream().findFirst());
        return diagnosed
                .localCause()
                .map(cause -> Finding.of(Symptom.DOWN, id.get(), 0)
                        .withDetail(cause.wireName(), plain ? plan.action() : RepairAction.NONE)
                        .from(new Finding.Source(Optional.empty(), false, host)));
    }

    @Override
    public void close() {
        loop.close();
    }
}
