package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;
import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.RequestFailure;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.health.advice.Plan;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes the first finding about the local member with its evidence, and reads those of the other agents, so that every host can name
 * the cause. A host whose member was removed or has never started publishes its name with it.
 *
 * <p>A published finding is untrusted. It affects verdicts and advice, and can permit nothing. Gates get only the {@code LostFiles}.
 */
public final class FindingExchange implements AutoCloseable {

    private static final Pattern HOST_NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,62}");

    private static final String CLIENT_PORT = "client";
    private static final Pattern REQUEST_FAILURE =
            Pattern.compile("(" + RequestFailure.METHODS + ")-(" + RequestFailure.STATUSES + ")");

    private static final int MAX_ENTRIES = 6;
    private static final int MAX_ITEMS = 16;

    /**
     * The format of a published finding. Lenient, and without enums, so that a newer agent's finding is skipped instead
     * of being reported as invalid.
     */
    public static final ValueFormat<Published> FORMAT =
            ValueFormat.lenient(StoredFormat.FINDINGS, Published.class, (value, name) -> {
                require("symptom", FieldRules.isHexId(name));
                require("others", value.entries().size() <= MAX_ENTRIES);
                for (Entry entry : value.entries()) {
                    entry.validate();
                }
                require("since", value.since() >= 0);
                require(
                        "host",
                        value.host() == null || HOST_NAME.matcher(value.host()).matches());
            });

    private static final Logger log = LoggerFactory.getLogger(FindingExchange.class);

    /** How long a finding must last to be published, so that a restart by another program causes no writes. */
    private static final Duration MIN_DURATION = Duration.ofSeconds(3);

    /** How many findings of unlisted members are accepted. Any client of etcd can write such findings. */
    private static final int MAX_UNLISTED = 3;

    /** How long the idle loop sleeps. Matters only without a watch: a health check or a change in etcd wakes it. */
    private static final Duration IDLE_INTERVAL = Duration.ofMinutes(5);

    /** How long the last findings are shown while they cannot be read. A slow leader makes most reads time out. */
    private static final Duration MAX_UNCONFIRMED_AGE = Duration.ofMinutes(1);

    /** The symptoms that every agent measures by itself. */
    private static final Set<Symptom> SEEN_BY_ALL = EnumSet.of(
            Symptom.DISCONNECTED,
            Symptom.FLAPPING,
            Symptom.ELECTIONS,
            Symptom.DIVERGED,
            Symptom.DIVERGED_WITHOUT_MAJORITY,
            Symptom.CLOCK_SKEW);

    /**
     * The value stored in etcd. See {@link Finding}. The fields of the first entry are at the top level, where
     * version 1 of the format requires them.
     *
     * @param since when it was written, in seconds since the epoch
     * @param host the name in etcd's settings, if the member list has none for the member
     * @param others the evidence beside the first finding
     */
    @Json
    public record Published(
            String symptom,
            List<String> peers,
            long value,
            String detail,
            String action,
            long since,
            @Nullable String host,
            List<String> items,
            List<Entry> others) {

        private static Published of(List<Entry> entries, long since, @Nullable String host) {
            Entry first = entries.get(0);
            return new Published(
                    first.symptom(),
                    first.peers(),
                    first.value(),
                    first.detail(),
                    first.action(),
                    since,
                    host,
                    first.items(),
                    entries.subList(1, entries.size()));
        }

        private List<Entry> entries() {
            Entry first = new Entry(symptom, peers, value, detail, action, items);
            return Stream.concat(Stream.of(first), others.stream()).toList();
        }
    }

    /** One finding. Its {@link Detail} is stored as a number and a word, and its {@link ConfigItem}s as their keys. */
    @Json
    public record Entry(
            String symptom, List<String> peers, long value, String detail, String action, List<String> items) {

        static Entry of(Finding finding) {
            return new Entry(
                    finding.symptom().wireName(),
                    finding.peers().stream().map(MemberId::hex).limit(16).toList(),
                    Math.min(finding.detail().number(), 1_000_000),
                    encode(finding.detail()),
                    finding.action().wireName(),
                    finding.clues().items().stream()
                            .filter(ConfigItem::isValid)
                            .map(ConfigItem::key)
                            .limit(MAX_ITEMS)
                            .toList());
        }

        private static String encode(Detail typed) {
            if (typed instanceof Detail.Cause cause) {
                return cause.id().wireName();
            }
            if (typed instanceof Detail.Exits exits) {
                return exits.last().wireName();
            }
            if (typed instanceof Detail.Rejections rejections) {
                return rejections.reason().wireName();
            }
            if (typed instanceof Detail.FailedRequests failed) {
                return failed.failure().method() + "-" + failed.failure().status();
            }
            return typed instanceof Detail.Port port && port.client() ? CLIENT_PORT : "";
        }

        /** Returns the type of detail that the symptom has. A word that is unknown for that type is dropped. */
        Detail decode(Symptom known) {
            if (known.category() == Symptom.Category.CONNECTION) {
                return new Detail.Port(value, detail.equals(CLIENT_PORT));
            }
            return switch (known) {
                case DOWN, UNLISTED ->
                    WireEnum.find(DiagnosisId.values(), detail)
                            .<Detail>map(id -> new Detail.Cause(id, OsError.fromNumber(value)))
                            .orElseGet(Detail.None::new);
                case SLOW_DISK, SLOW_NETWORK -> new Detail.Millis(value);
                case CLOCK_SKEW -> new Detail.Seconds(value);
                case CPU_STARVED, MEMORY -> new Detail.Percent(value);
                case OVERLOADED, FLAPPING, ELECTIONS, REPEATED_WARNING -> new Detail.Count(value);
                case DISCONNECTED -> new Detail.ReportingEnds(value);
                case CRASHING, CRASHED -> new Detail.Exits(value, ServiceResult.parse(detail));
                case REJECTS_CONNECTIONS ->
                    new Detail.Rejections(
                            value, WireEnum.find(Rejection.values(), detail).orElse(Rejection.OTHER), Optional.empty());
                case FAILING_REQUESTS -> {
                    Matcher failure = REQUEST_FAILURE.matcher(detail);
                    yield failure.matches()
                            ? new Detail.FailedRequests(value, new RequestFailure(failure.group(1), failure.group(2)))
                            : new Detail.Count(value);
                }
                default -> new Detail.None();
            };
        }

        void validate() throws FieldRules.InvalidFieldException {
            require("symptom", FieldRules.isId(symptom));
            require("peers", peers.size() <= 16 && peers.stream().allMatch(FieldRules::isHexId));
            require("value", value >= 0 && value <= 1_000_000);
            require("detail", detail.isEmpty() || FieldRules.isId(detail));
            require("action", FieldRules.isId(action));
            require(
                    "items",
                    items.size() <= MAX_ITEMS
                            && items.stream().map(ConfigItem::parse).allMatch(ConfigItem::isValid));
        }

        /** Returns whether this needs no new write: at most its measurement has changed, and by less than half. */
        private boolean isSameAs(Entry old) {
            if (symptom.equals(Symptom.DOWN.wireName())) {
                // Its value is the number of an error.
                return equals(old);
            }
            return old.equals(new Entry(symptom, peers, old.value, detail, action, items))
                    && 2 * Math.abs(value - old.value) < Math.max(1, old.value);
        }
    }

    /** A health check with this agent's own measurements, and the diagnosis of its unhealthy member. */
    private record Check(Findings findings, Optional<Finding> diagnosis) {}

    private final SharedState etcd;
    private final Keys keys;
    private final AgentRegistry registry;
    private final Time time;
    private final Loop loop;

    private volatile Map<MemberId, Published> published = Map.of();
    private volatile Deadline publishedExpiry;
    private volatile Check latestCheck =
            new Check(Findings.of(ClusterView.builder().build()), Optional.empty());
    private volatile boolean idle;
    private volatile Optional<MemberId> publishedAs = Optional.empty();

    // Confined to the loop thread.
    private List<Symptom> previousSymptoms = List.of();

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

    /** Adds the diagnosis of the local member to a finished health check, and has it published. Does not block. */
    public Findings publish(Findings findings, Optional<Recommendation> diagnosed) {
        ClusterView view = findings.view();
        Optional<Finding> diagnosis = diagnosed.flatMap(FindingExchange::toFinding);
        boolean changed = !diagnosis.equals(latestCheck.diagnosis());
        latestCheck = new Check(findings, diagnosis);
        if (changed || (idle && !findings.all().isEmpty())) {
            loop.wake();
        }
        return findings.with(
                diagnosis.filter(finding -> view.find(finding.member()).isPresent()).stream()
                        .toList());
    }

    /** Returns the other agents' findings that fit the measurements. Does not block. */
    public List<Finding> findReported(ClusterView view) {
        Optional<MemberId> self = publishedAs;
        List<Finding> findings = new ArrayList<>();
        List<Finding> reported = publishedExpiry.isExpired()
                ? List.of()
                : published.entrySet().stream()
                        .filter(entry -> !self.equals(Optional.of(entry.getKey()))
                                && !view.localId().equals(Optional.of(entry.getKey())))
                        .flatMap(entry -> toFindings(entry.getKey(), entry.getValue(), view))
                        .toList();
        reported.stream().filter(finding -> isPlausible(finding, view)).forEach(findings::add);
        reported.stream()
                .filter(finding -> finding.symptom() == Symptom.UNLISTED)
                .limit(MAX_UNLISTED)
                .forEach(findings::add);
        return findings;
    }

    /** Returns whether a published finding fits this agent's own observations, which are newer and not forgeable. */
    private static boolean isPlausible(Finding finding, ClusterView view) {
        return view.find(finding.member())
                        .filter(member -> !finding.is(Symptom.Category.FAULT) || !view.isHealthy(member))
                        .isPresent()
                && finding.peers().stream()
                        .allMatch(peer -> view.find(peer)
                                .filter(member -> view.liveness(member) == Liveness.ALIVE)
                                .isPresent());
    }

    private Stream<Finding> toFindings(MemberId member, Published value, ClusterView view) {
        Duration age = Duration.ofSeconds(Math.max(0, time.now().getEpochSecond() - value.since()));
        Optional<String> host = Optional.ofNullable(value.host());
        // A listed member of that name has taken the host's place.
        boolean unlisted = view.confirmsAbsenceOf(member)
                && host.filter(name -> view.members()
                                .orElseThrow()
                                .findByNameOrId(name)
                                .isEmpty())
                        .isPresent();
        return value.entries().stream()
                .flatMap(entry -> WireEnum.find(Symptom.values(), entry.symptom())
                        .filter(symptom -> symptom != Symptom.UNLISTED
                                && symptom != Symptom.DIVERGED
                                && symptom != Symptom.DIVERGED_WITHOUT_MAJORITY)
                        .map(symptom -> new Finding(
                                unlisted && symptom == Symptom.DOWN ? Symptom.UNLISTED : symptom,
                                member,
                                entry.peers().stream().map(MemberId::parse).toList(),
                                entry.decode(symptom),
                                WireEnum.find(RepairAction.values(), entry.action())
                                        .orElse(RepairAction.NONE),
                                new Finding.Source(Optional.of(age), false, host),
                                Finding.Clues.of(entry.items().stream()
                                        .map(ConfigItem::parse)
                                        .toList())))
                        .stream());
    }

    private Duration poll() {
        idle = false;
        Check check = latestCheck;
        ClusterView view = check.findings().view();
        if (view.statuses().allMatch(status -> status.leader().isNone())) {
            return MIN_DURATION;
        }

        List<Finding> measured = check.findings().stream()
                .filter(finding -> finding.source().equals(Finding.Source.LOCAL))
                .filter(finding -> view.localId().equals(Optional.of(finding.member())))
                .filter(finding -> !SEEN_BY_ALL.contains(finding.symptom()))
                .toList();
        List<Finding> own = select(
                check.diagnosis(),
                measured.stream()
                        .filter(finding -> previousSymptoms.contains(finding.symptom()))
                        .toList());
        previousSymptoms = measured.stream().map(Finding::symptom).toList();
        try {
            List<KeyValue> entries = etcd.list(keys.findings(), CALL_TIMEOUT);
            Map<MemberId, Published> values = new TreeMap<>();
            entries.forEach(entry -> FORMAT.tryRead(entry)
                    .ifPresent(value -> values.put(
                            MemberId.parse(entry.key().substring(entry.key().lastIndexOf('/') + 1)), value)));
            published = values;
            publishedExpiry = time.after(MAX_UNCONFIRMED_AGE);
            // While one finding gives way to another, the former is better than none.
            if (!own.isEmpty() || measured.isEmpty()) {
                write(view, own, entries);
            }
            idle = own.isEmpty() && measured.isEmpty() && values.isEmpty();
        } catch (EtcdException e) {
            log.debug("Cannot exchange findings: {}", e.getMessage());
        }
        return idle ? IDLE_INTERVAL : MIN_DURATION;
    }

    /** Returns the first cause, and whatever adds to it that only this host can know, or else all warnings. */
    private static List<Finding> select(Optional<Finding> diagnosis, List<Finding> measured) {
        Optional<Finding> first = diagnosis.or(() -> measured.stream()
                .filter(finding -> !finding.symptom().isEvidence())
                .findFirst());
        boolean onlyWarnings =
                first.filter(finding -> finding.is(Symptom.Category.WARNING)).isPresent();
        return Stream.concat(
                        first.stream(),
                        measured.stream()
                                .filter(finding -> finding.symptom().isEvidence()
                                        || finding.symptom().isOwnAddress()
                                        || (onlyWarnings && finding.is(Symptom.Category.WARNING))))
                .distinct()
                .limit(MAX_ENTRIES)
                .toList();
    }

    private void write(ClusterView view, List<Finding> findings, List<KeyValue> entries) throws EtcdException {
        Optional<Finding> finding = findings.stream().findFirst();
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
        Published value = finding.map(first -> Published.of(
                        findings.stream().map(Entry::of).toList(),
                        time.now().getEpochSecond(),
                        first.source().host().orElse(null)))
                .orElse(null);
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
            etcd.commit(
                    Transaction.begin().put(key, VersionedJson.write(StoredFormat.FINDINGS, value), leaseId),
                    CALL_TIMEOUT);
        } else if (entry.isPresent()) {
            etcd.commit(Transaction.begin().delete(key), CALL_TIMEOUT);
        }
    }

    private static boolean isSame(Published old, Published value) {
        List<Entry> before = old.entries();
        List<Entry> after = value.entries();
        return Objects.equals(old.host(), value.host())
                && before.size() == after.size()
                && IntStream.range(0, after.size()).allMatch(i -> after.get(i).isSameAs(before.get(i)));
    }

    /** Returns the finding to publish for a diagnosis. A host that has left or never joined has none. */
    public static Optional<Finding> toFinding(Recommendation diagnosed) {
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

        return diagnosed
                .localCause()
                .map(cause -> Finding.of(Symptom.DOWN, id.get(), new Detail.Cause(cause, assessment.osError()))
                        .withAction(FindingSteps.publishedAction(plan))
                        .withClues(Finding.Clues.of(assessment.settingsInError()))
                        .from(new Finding.Source(Optional.empty(), false, host)));
    }

    @Override
    public void close() {
        loop.close();
    }
}
