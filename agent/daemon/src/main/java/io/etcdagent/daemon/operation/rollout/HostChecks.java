package io.etcdagent.daemon.operation.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.PreflightGate;
import io.etcdagent.daemon.decision.preflight.UpgradeCheck;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.AgentRegistry;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.FieldRules;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.rollout.ClusterKey.UnusableKeyException;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Coordinates the checks that each agent runs on its own host before a rollout with a hook. The planning agent writes a request to
 * etcd, and each other agent writes its result.
 *
 * <p>Requests and results are authenticated with the cluster key, because a result contains advice that operators
 * follow. A result names its member and the random ID of its request, so it cannot be replayed.
 */
public final class HostChecks {

    /** A request or a result in JSON, with the hexadecimal HMAC of that text. */
    @Json
    public record SignedValue(String json, String mac) {}

    /** A request to check each host's hook and, if there is a target version, whether it is ready for that upgrade. */
    @Json
    public record CheckRequest(
            String id,
            @Nullable String targetVersion,
            String hook,
            @Nullable List<String> overrides) {}

    /** The findings on one host. */
    @Json
    public record CheckResult(String requestId, String memberId, List<GateView> failedGates) {}

    public static final ValueFormat<SignedValue> FORMAT = ValueFormat.strict(
            SignedValue.class, (value, name) -> FieldRules.require("mac", FieldRules.isId(value.mac())));

    private static final Logger log = LoggerFactory.getLogger(HostChecks.class);

    /** How long to wait for the results. Must exceed the longest check, but stay below the client's request timeout. */
    private static final Duration RESULT_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

    /** The maximum number of findings in a result, so that it fits in a value. The rest appear once these are fixed. */
    private static final int MAX_FINDINGS = 30;

    private final SharedState etcd;
    private final Keys keys;
    private final Duration callTimeout;
    private final AgentRegistry registry;
    private final ClusterKey.Source keySource;
    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final Hooks hooks;
    private final UpgradeCheck upgradeCheck;
    private final Time time;

    /**
     * The requests that this agent has sent or handled. A replayed request must not trigger another read of the WAL.
     */
    private final Set<String> handledRequests = ConcurrentHashMap.newKeySet();

    private final AtomicBoolean requestChanged = new AtomicBoolean();

    public HostChecks(
            SharedState etcd,
            Keys keys,
            Duration callTimeout,
            AgentRegistry registry,
            ClusterKey.Source keySource,
            LocalEtcd localEtcd,
            ClusterObserver observer,
            Hooks hooks,
            UpgradeCheck upgradeCheck,
            Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTimeout = callTimeout;
        this.registry = registry;
        this.keySource = keySource;
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.hooks = hooks;
        this.upgradeCheck = upgradeCheck;
        this.time = time;
    }

    /** Registers a listener that is called, on any thread, whenever {@link #respond} may have work to do. */
    void addListener(Runnable listener) {
        etcd.addListener(keys.hostCheckRequest(), () -> {
            requestChanged.set(true);
            listener.run();
        });
    }

    /**
     * Checks the hosts of the given members, and blocks until all have responded or the timeout expires.
     *
     * @return a failed gate for each distinct finding, or a single passed gate
     */
    List<GateView> checkAll(
            List<RolloutMemberView> members,
            Optional<EtcdVersion> target,
            String hook,
            @Nullable List<String> overrides,
            ClusterView cluster) {
        CheckRequest request = new CheckRequest(
                time.randomUuid().toString(), target.map(EtcdVersion::toString).orElse(null), hook, overrides);
        handledRequests.add(request.id());
        Map<String, List<GateView>> results = new HashMap<>();
        try {
            ClusterKey key = keySource.read();
            Deadline deadline = time.after(RESULT_TIMEOUT);
            write(keys.hostCheckRequest(), request, key);
            // The planner has already checked the local hook and preflight.
            cluster.localId()
                    .filter(id ->
                            members.stream().anyMatch(member -> member.id().equals(id.hex())))
                    .ifPresent(id -> results.put(
                            id.hex(),
                            target.map(version -> upgradeCheck.check(version, cluster))
                                    .orElse(List.of())));
            Poller.of(time, POLL_INTERVAL).await(deadline, () -> collectResults(request, members, key, results));
        } catch (UnusableKeyException | EtcdException e) {
            return List.of(GateView.fail(GateId.UPGRADE_CHECKED, "Cannot check the hosts: " + e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        List<GateView> findings = merge(members, results);
        return findings.isEmpty()
                ? List.of(GateView.pass(
                        GateId.UPGRADE_CHECKED,
                        target.isPresent()
                                ? "Every host has answered, and none has found an obstacle to the upgrade."
                                : "The hook can run on "
                                        + members.stream()
                                                .map(member -> NextStep.sanitizeName(member.name()))
                                                .sorted()
                                                .collect(Collectors.joining(", "))
                                        + "."))
                : findings;
    }

    /** Adds the new results, and returns whether all members have responded. */
    private boolean collectResults(
            CheckRequest request, List<RolloutMemberView> members, ClusterKey key, Map<String, List<GateView>> results)
            throws EtcdException {
        for (KeyValue entry : etcd.list(keys.hostChecks(), callTimeout)) {
            read(entry, CheckResult.class, key)
                    .filter(result -> result.requestId().equals(request.id()))
                    .ifPresent(result -> results.put(result.memberId(), result.failedGates()));
        }
        return members.stream().allMatch(member -> results.containsKey(member.id()));
    }

    /** Lists each finding once, grouped by gate, with the affected members. */
    private List<GateView> merge(List<RolloutMemberView> members, Map<String, List<GateView>> results) {
        GateView noResult = GateView.fail(
                        GateId.UPGRADE_CHECKED,
                        "The agent did not respond within " + Durations.format(RESULT_TIMEOUT) + ".")
                .withRemedy(
                        "Make sure that all agents run the same version and that no other check is in progress, then retry.");
        Map<GateView, List<String>> namesByFinding = new LinkedHashMap<>();
        for (RolloutMemberView member : members) {
            for (GateView finding : results.getOrDefault(member.id(), List.of(noResult))) {
                namesByFinding
                        .computeIfAbsent(finding.toStored(), ignored -> new ArrayList<>())
                        .add(NextStep.sanitizeName(member.name()));
            }
        }
        return namesByFinding.entrySet().stream()
                .sorted(Comparator.comparing((Map.Entry<GateView, List<String>> entry) ->
                                entry.getKey().name())
                        .thenComparing(entry -> Collections.min(entry.getValue())))
                .map(entry -> withMemberNames(entry.getKey(), entry.getValue()))
                .toList();
    }

    private GateView withMemberNames(GateView finding, List<String> names) {
        List<NextStep> steps = new ArrayList<>(finding.next());
        steps.replaceAll(step -> step.suggestedOn(names));
        if (finding.is(GateId.NO_V2_DATA) || finding.is(GateId.STORED_MEMBERS)) {
            // One rollout serves all the hosts.
            steps = List.of(localEtcd
                    .spelling()
                    .here("To restart the members after changing their settings", StartRollout.of(RolloutKind.RESTART))
                    .optional());
        }
        return new GateView(
                finding.name(),
                finding.hard(),
                false,
                names.stream().sorted().collect(Collectors.joining(", ")) + ": " + finding.evidence(),
                finding.remedy(),
                steps,
                false,
                null,
                null,
                null);
    }

    /** Checks this host if there is a new request, and writes the result. */
    void respond(MemberId member) {
        if (!requestChanged.getAndSet(false)) {
            return;
        }
        try {
            Optional<KeyValue> entry = etcd.get(keys.hostCheckRequest(), callTimeout);
            if (entry.isEmpty()) {
                return;
            }
            ClusterKey key = keySource.read();
            CheckRequest request = read(entry.get(), CheckRequest.class, key).orElse(null);
            if (request != null && handledRequests.add(request.id())) {
                write(
                        keys.hostCheckResult(member),
                        new CheckResult(request.id(), member.hex(), checkLocalHost(request)),
                        key);
            }
        } catch (EtcdException e) {
            requestChanged.set(true);
            log.debug("Cannot respond to a host check: {}", e.getMessage());
        } catch (UnusableKeyException e) {
            log.debug("Cannot authenticate a host check: {}", e.getMessage());
        }
    }

    private List<GateView> checkLocalHost(CheckRequest request) {
        List<GateView> gates = new ArrayList<>();
        gates.add(RolloutPlanner.checkHookRunnable(hooks, request.hook()));
        String targetVersion = request.targetVersion();
        if (targetVersion != null) {
            gates.add(PreflightGate.checkRestart(
                    localEtcd.runPreflight(),
                    GateId.findAll(Objects.requireNonNullElse(request.overrides(), List.of())),
                    localEtcd.spelling()));
            gates.addAll(upgradeCheck.check(EtcdVersion.parse(targetVersion).orElseThrow(), observer.observeCluster()));
        }
        return Gate.failed(gates).stream()
                .limit(MAX_FINDINGS)
                .map(GateView::toStored)
                .toList();
    }

    /** Signs a value and writes it under this agent's lease. */
    private void write(String etcdKey, Record value, ClusterKey key) throws EtcdException {
        LeaseId lease = registry.lease()
                .orElseThrow(() -> new EtcdException(EtcdException.Kind.NOT_FOUND, "this agent is not registered yet"));
        String json = VersionedJson.write(value);
        String signed = VersionedJson.write(new SignedValue(json, key.mac(signedContent(etcdKey, json))));
        etcd.commit(Transaction.begin().put(etcdKey, signed, lease), callTimeout);
    }

    /**
     * Returns the value if it is authentic and has the given type. A value with an unknown field is skipped, because
     * the field could request another check or report another finding. The host check then times out.
     */
    private static <T extends Record> Optional<T> read(KeyValue entry, Class<T> type, ClusterKey key) {
        try {
            SignedValue value = FORMAT.read(entry);
            return key.verify(signedContent(entry.key(), value.json()), value.mac())
                    ? Optional.of(VersionedJson.readStrict(value.json(), type, entry.key()))
                    : Optional.empty();
        } catch (CoordinationException.UnsupportedFormatException e) {
            return Optional.empty();
        }
    }

    private static String signedContent(String etcdKey, String json) {
        return "host check v1 " + etcdKey + " " + json;
    }
}
