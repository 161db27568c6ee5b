package io.etcdagent.daemon.decision.diagnosis;

import static io.etcdagent.daemon.etcd.coordination.FieldRules.require;
import static io.etcdagent.daemon.observation.cluster.ClusterAccess.CALL_TIMEOUT;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.decision.advice.FindingSteps;
import io.etcdagent.daemon.decision.advice.Plan;
import io.etcdagent.daemon.decision.advice.RepairPlanner;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.Intent;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KeyValue;
import io.etcdagent.daemon.etcd.client.LeaseId;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.FieldRules;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes the first finding about the local member, and reads those of the other agents, so that every host can name
 * the cause. While the member is unhealthy, it is diagnosed in the background.
 *
 * <p>A published finding is untrusted. It affects verdicts and advice, but no gate.
 */
public final class FindingExchange implements AutoCloseable {

    /** Lenient, and without enums, so that a newer agent's finding is skipped instead of being reported as invalid. */
    public static final ValueFormat<Published> FORMAT = ValueFormat.lenient(Published.class, (value, name) -> {
        require("symptom", FieldRules.isHexId(name) && FieldRules.isId(value.symptom()));
        require("peers", value.peers().size() <= 16 && value.peers().stream().allMatch(FieldRules::isHexId));
        require("value", value.value() >= 0 && value.value() <= 1_000_000);
        require("detail", value.detail().isEmpty() || FieldRules.isId(value.detail()));
        require("action", FieldRules.isId(value.action()));
        require("since", value.since() >= 0);
    });

    private static final Logger log = LoggerFactory.getLogger(FindingExchange.class);

    /** A finding must last this long to be published, so that a restart by another program causes no writes. */
    private static final Duration MIN_DURATION = Duration.ofSeconds(3);

    /** How long a running etcd may take to serve. It also lets a hung disk be found before a diagnosis reads it. */
    private static final Duration START_TIME = Duration.ofSeconds(20);

    /** A diagnosis starts several processes, so the delay doubles up to this while nothing changes. */
    private static final Duration MAX_DIAGNOSIS_DELAY = Duration.ofMinutes(2);

    /** Matters only without a watch, because a health check or a change in etcd wakes the loop. */
    private static final Duration IDLE_INTERVAL = Duration.ofMinutes(5);

    /** How long the last findings are shown while they cannot be read. A slow leader makes most reads time out. */
    private static final Duration MAX_UNCONFIRMED_AGE = Duration.ofMinutes(1);

    /** The symptoms that every agent measures by itself. */
    private static final Set<Symptom> SEEN_BY_ALL =
            EnumSet.of(Symptom.DISCONNECTED, Symptom.FLAPPING, Symptom.ELECTIONS);

    /** The diagnoses that every agent can make by itself, or that are not about the local member. */
    private static final Set<DiagnosisId> NOT_LOCAL = EnumSet.of(
            DiagnosisId.STOPPED_FOR_MAINTENANCE,
            DiagnosisId.TWO_CLUSTERS,
            DiagnosisId.LOST_WRITES,
            DiagnosisId.MEMBER_NOT_STARTED,
            DiagnosisId.MEMBER_ABSENT,
            DiagnosisId.NO_QUORUM,
            DiagnosisId.QUORUM_UNKNOWN,
            DiagnosisId.CORRUPT,
            DiagnosisId.NO_SPACE,
            DiagnosisId.PEER_UNREACHABLE,
            DiagnosisId.CLOCK_DRIFT);

    /**
     * The value stored in etcd. See {@link Finding}.
     *
     * @param since when it was written, in seconds since the epoch
     */
    @Json
    public record Published(String symptom, List<String> peers, long value, String detail, String action, long since) {}

    /** A health check, with this agent's own measurements. */
    private record Check(ClusterView view, Optional<UnitState> unit) {}

    /** The result of a diagnosis, which holds as long as the circumstances stay the same. */
    private record Diagnosed(Optional<Finding> finding, List<Object> circumstances) {}

    private final SharedState etcd;
    private final Keys keys;

    private final Supplier<Intent> intent;
    private final Supplier<Assessment> diagnosis;
    private final Supplier<Optional<LeaseId>> lease;
    private final Time time;
    private final Loop loop;

    private volatile Diagnosed diagnosed = new Diagnosed(Optional.empty(), List.of());
    private volatile Map<MemberId, Published> published = Map.of();
    private volatile Deadline publishedExpiry;
    private volatile Check latestCheck = new Check(ClusterView.builder().build(), Optional.empty());
    private volatile boolean idle;

    // Confined to the loop thread.
    private Deadline nextDiagnosis;
    private Duration diagnosisDelay = MIN_DURATION;
    private Optional<Symptom> previousSymptom = Optional.empty();

    /**
     * Creates an instance.
     *
     * @param diagnosis diagnoses the local member, and blocks
     * @param lease supplies the lease of this agent's registration, with which its finding expires
     */
    public FindingExchange(
            SharedState etcd,
            Keys keys,
            Supplier<Intent> intent,
            Supplier<Assessment> diagnosis,
            Supplier<Optional<LeaseId>> lease,
            Time time) {
        this.etcd = etcd;
        this.keys = keys;

        this.intent = intent;
        this.diagnosis = diagnosis;
        this.lease = lease;
        this.time = time;
        this.loop = new Loop("findings", this::poll, time);
        this.nextDiagnosis = time.after(Duration.ZERO);
        this.publishedExpiry = nextDiagnosis;
        etcd.addListener(keys.findings(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    /** Adds the diagnosis of the local member and the other agents' findings to a health check. Does not block. */
    public ClusterView annotate(ClusterView view, Optional<UnitState> unit) {
        latestCheck = new Check(view, unit);
        if (idle && (!view.findings().isEmpty() || needsDiagnosis(view))) {
            loop.wake();
        }
        List<Finding> findings = new ArrayList<>();
        Diagnosed latest = diagnosed;
        if (latest.finding().isPresent() && latest.circumstances().equals(circumstances(view, unit))) {
            findings.add(latest.finding().get());
        }
        if (!publishedExpiry.isExpired()) {
            published.forEach((member, value) -> toFinding(member, value)
                    .filter(finding -> !view.localId().equals(Optional.of(member)) && isPlausible(finding, view))
                    .ifPresent(findings::add));
        }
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

    private Optional<Finding> toFinding(MemberId member, Published value) {
        Duration age = Duration.ofSeconds(Math.max(0, time.now().getEpochSecond() - value.since()));
        return WireEnum.find(Symptom.values(), value.symptom())
                .map(symptom -> new Finding(
                        symptom,
                        member,
                        value.peers().stream().map(MemberId::parse).toList(),
                        value.value(),
                        value.detail(),
                        WireEnum.find(RepairAction.values(), value.action()).orElse(RepairAction.NONE),
                        new Finding.Source(Optional.of(age), false)));
    }

    private Duration poll() {
        idle = false;
        Check check = latestCheck;
        ClusterView view = check.view();
        if (view.statuses().allMatch(status -> status.leader().isNone())) {
            return MIN_DURATION;
        }
        updateDiagnosis(check);
        Optional<Finding> first = view.findings().stream()
                .filter(finding -> finding.source().equals(Finding.Source.LOCAL))
                .filter(finding -> view.localId().equals(Optional.of(finding.member())))
                .filter(finding -> !SEEN_BY_ALL.contains(finding.symptom()))
                .findFirst();
        boolean lasting = first.map(Finding::symptom).equals(previousSymptom);
        previousSymptom = first.map(Finding::symptom);
        Optional<Finding> own = diagnosed.finding().or(() -> first);
        try {
            List<KeyValue> entries = etcd.list(keys.findings(), CALL_TIMEOUT);
            Map<MemberId, Published> values = new TreeMap<>();
            entries.forEach(entry -> FORMAT.tryRead(entry)
                    .ifPresent(value -> values.put(
                            MemberId.parse(entry.key().substring(entry.key().lastIndexOf('/') + 1)), value)));
            published = values;
            publishedExpiry = time.after(MAX_UNCONFIRMED_AGE);
            if (view.localId().isPresent() && (lasting || diagnosed.finding().isPresent() || own.isEmpty())) {
                publish(view, own, entries);
            }
            idle = own.isEmpty() && values.isEmpty() && !needsDiagnosis(view);
        } catch (EtcdException e) {
            log.debug("Cannot exchange findings: {}", e.getMessage());
        }
        return idle ? IDLE_INTERVAL : MIN_DURATION;
    }

    private void publish(ClusterView view, Optional<Finding> finding, List<KeyValue> entries) throws EtcdException {
        String key = keys.finding(view.localId().orElseThrow());
        Optional<KeyValue> entry = entries.stream()
                .filter(candidate -> candidate.key().equals(key))
                .findFirst();
        LeaseId leaseId = lease.get().orElse(null);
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
                time.now().getEpochSecond());
    }

    /** A measurement is published again only if it has changed by half or more. */
    private static boolean isSame(Published old, Published value) {
        return old.equals(new Published(
                        value.symptom(), value.peers(), old.value(), value.detail(), value.action(), old.since()))
                && 2 * Math.abs(value.value() - old.value()) < Math.max(1, old.value());
    }

    private boolean needsDiagnosis(ClusterView view) {
        return view.localMember().filter(member -> !view.isHealthy(member)).isPresent();
    }

    /** Returns what the diagnosis and its plan depend on, as far as a health check shows it. */
    private List<Object> circumstances(ClusterView view, Optional<UnitState> unit) {
        return List.of(
                intent.get(),
                // All states of a restart loop count as one.
                unit.map(state -> state.isInRestartLoop()
                        ? List.of()
                        : List.of(state.activeState(), state.subState(), state.result(), state.invocationId())),
                view.observations().stream()
                        .map(observation -> view.isHealthy(observation.member()))
                        .toList(),
                view.localId(),
                view.alarms(),
                view.otherClusters(),
                etcd.disruption().state().getClass(),
                view.localFault().map(Finding::symptom));
    }

    private void updateDiagnosis(Check check) {
        ClusterView view = check.view();
        List<Object> circumstances = circumstances(view, check.unit());
        boolean running = check.unit()
                .filter(unit -> !unit.isDown() && !unit.isInRestartLoop())
                .isPresent();
        if (!circumstances.equals(diagnosed.circumstances())) {
            diagnosed = new Diagnosed(Optional.empty(), circumstances);
            diagnosisDelay = running && view.rolledBackMembers().isEmpty() ? START_TIME : MIN_DURATION;
            nextDiagnosis = time.after(diagnosisDelay);
        }
        boolean unattended = intent.get() == Intent.NONE || intent.get() == Intent.KEEP_RUNNING;
        if (needsDiagnosis(view)
                && view.quorum() == Quorum.SERVING
                && unattended
                && !(running && view.localFault().isPresent())
                && nextDiagnosis.isExpired()) {
            diagnosed = new Diagnosed(toFinding(diagnosis.get(), view.localId().orElseThrow()), circumstances);
            diagnosisDelay = Collections.min(List.of(diagnosisDelay.multipliedBy(2), MAX_DIAGNOSIS_DELAY));
            nextDiagnosis = time.after(diagnosisDelay);
        }
    }

    private static Optional<Finding> toFinding(Assessment assessment, MemberId member) {
        Plan plan = RepairPlanner.plan(assessment);
        boolean plain =
                FindingSteps.of(plan.action()).equals(plan.steps().stream().findFirst());
        return assessment
                .failure()
                .filter(id -> !NOT_LOCAL.contains(id))
                .map(id -> Finding.of(Symptom.DOWN, member, 0)
                        .withDetail(id.wireName(), plain ? plan.action() : RepairAction.NONE));
    }

    @Override
    public void close() {
        loop.close();
    }
}
