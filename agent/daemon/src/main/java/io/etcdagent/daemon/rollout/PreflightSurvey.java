package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.daemon.space.OfflineDefragmenter;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has every agent run its preflight now, so that a rollout is not started only to pause halfway. The warnings in the
 * registrations cannot tell that, because they may be minutes old.
 *
 * <p>A request is only the kind of the rollout, so concurrent callers can share the answers. An answer has only types and the names of settings, and cannot permit a stop: each member checks its
 * gates again in its turn.
 */
public final class PreflightSurvey {

    /**
     * What a host has found.
     *
     * @param request the revision of the request, which was written before the check began
     * @param blocker null if the preflight allows a restart
     * @param restartSkipped whether no restart is pending
     * @param restartUnknown whether it is unknown if one is, which fails a conditional restart
     * @param method the wire name of a {@link DefragmentMethod}, if a defragmentation is planned
     */
    @Json
    public record Answer(
            long request,
            @Nullable Blocker blocker,
            boolean restartSkipped,
            boolean restartUnknown,
            @Nullable String method) {}

    /**
     * The most severe finding that blocks a restart.
     *
     * @param kind the name of a {@link PreflightFinding.Kind}, perhaps of a later version
     * @param settings the flag names of the settings that it concerns
     * @param unsafe whether it cannot be overridden
     */
    @Json
    public record Blocker(String kind, List<String> settings, boolean unsafe) {}

    private static final int MAX_SETTINGS = 3;

    public static final ValueFormat<Answer> FORMAT =
            ValueFormat.lenient(StoredFormat.PREFLIGHT_ANSWER, Answer.class, (answer, name) -> {
                FieldRules.require("member", FieldRules.isHexId(name));
                Blocker blocker = answer.blocker();
                FieldRules.require(
                        "blocker",
                        blocker == null
                                || (FieldRules.isId(blocker.kind())
                                        && blocker.settings().size() <= MAX_SETTINGS
                                        && blocker.settings().stream().allMatch(FieldRules::isId)));
            });

    /** How long to wait for a preflight, and for the answers. */
    static final Duration TIMEOUT = Duration.ofSeconds(20);

    private static final Logger log = LoggerFactory.getLogger(PreflightSurvey.class);

    /** Short, because the answers are read from the cache. */
    private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

    private final SharedState etcd;
    private final Keys keys;
    private final AgentRegistry registry;
    private final PreflightMonitor monitor;
    private final OfflineDefragmenter offline;

    private final Time time;
    private final AtomicBoolean requestChanged = new AtomicBoolean();

    /** Kept so that a failed write does not repeat the check. Confined to the thread that calls {@link #respond}. */
    private @Nullable Answer lastAnswer;

    public PreflightSurvey(
            SharedState etcd,
            Keys keys,
            AgentRegistry registry,
            PreflightMonitor monitor,
            OfflineDefragmenter offline,
            Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.registry = registry;
        this.monitor = monitor;
        this.offline = offline;
        this.time = time;
    }

    /** Registers a listener that is called, on any thread, whenever {@link #respond} may have work to do. */
    void addListener(Runnable listener) {
        etcd.addListener(keys.preflightRequest(), () -> {
            requestChanged.set(true);
            listener.run();
        });
    }

    /** Asks the running agents of the pending members, and blocks until all have answered or the timeout expires. */
    PreflightForecast ask(RolloutView rollout) throws CoordinationException {
        List<String> pending = rollout.membersInState(RolloutMemberState.PENDING).stream()
                .map(RolloutMemberView::id)
                .toList();
        Set<String> asked = registry.agents().stream()
                .map(AgentView::memberId)
                .filter(pending::contains)
                .collect(Collectors.toSet());
        Map<String, Answer> answers =
                CoordinationException.wrap("Cannot ask the other hosts", () -> collect(rollout.kind(), asked));
        return new PreflightForecast(rollout, answers, asked);
    }

    private Map<String, Answer> collect(RolloutKind kind, Set<String> members) throws EtcdException {
        long request = write(keys.preflightRequest(), kind == RolloutKind.DEFRAGMENT ? kind.wireName() : "");
        Map<String, Answer> answers = new HashMap<>();
        try {
            Poller.of(time, POLL_INTERVAL).await(time.after(TIMEOUT), () -> {
                for (KeyValue entry : etcd.list(keys.preflightAnswers(), CALL_TIMEOUT)) {
                    String member =
                            entry.key().substring(keys.preflightAnswers().length());
                    FORMAT.tryRead(entry)
                            .filter(answer -> answer.request() >= request)
                            .ifPresent(answer -> answers.put(member, answer));
                }
                return answers.keySet().containsAll(members);
            });
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return answers;
    }

    /** Checks this host if there is a new request, and writes the answer. */
    void respond(MemberId member) {
        if (!requestChanged.getAndSet(false)) {
            return;
        }
        try {
            KeyValue request = etcd.get(keys.preflightRequest(), CALL_TIMEOUT).orElse(null);
            if (request == null) {
                return;
            }
            if (lastAnswer == null || lastAnswer.request() != request.modRevision()) {
                lastAnswer = checkLocalHost(request).orElse(null);
            }
            if (lastAnswer != null) {
                publish(keys.preflightAnswer(member), VersionedJson.write(StoredFormat.PREFLIGHT_ANSWER, lastAnswer));
            }
        } catch (EtcdException e) {
            requestChanged.set(true);
            log.debug("Cannot answer a request for the preflight: {}", e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns empty if the check hangs. It runs on the monitor's thread, so that the health report agrees with it. */
    private Optional<Answer> checkLocalHost(KeyValue request) throws InterruptedException {
        monitor.checkWal();
        Time.Signal completed = time.signal();
        monitor.refresh(completed);
        if (!completed.await(TIMEOUT)) {
            return Optional.empty();
        }
        Blocker blocker = findBlocker(monitor.latestReport()).orElse(null);
        String method = request.value().equals(RolloutKind.DEFRAGMENT.wireName())
                ? offline.forecast().wireName()
                : null;
        return monitor.latestPendingRestart()
                .map(PendingRestart::need)
                .map(need -> new Answer(
                        request.modRevision(),
                        blocker,
                        need == PendingRestart.Need.NOT_REQUIRED,
                        need == PendingRestart.Need.UNKNOWN,
                        method));
    }

    private Optional<Blocker> findBlocker(PreflightReport report) {
        return report.restartBlockers().stream()
                .findFirst()
                .map(finding -> new Blocker(
                        finding.kind().name(),
                        finding.settings().stream()
                                .filter(FieldRules::isId)
                                .limit(MAX_SETTINGS)
                                .toList(),
                        report.forbids(Procedure.RESTART)));
    }

    /** Writes an answer unless etcd has it. The listener is also called whenever the watch is replaced. */
    private void publish(String key, String value) throws EtcdException {
        if (!etcd.get(key, CALL_TIMEOUT).map(KeyValue::value).equals(Optional.of(value))) {
            write(key, value);
        }
    }

    /** Writes a value under this agent's lease, and returns its revision. */
    private long write(String key, String value) throws EtcdException {
        LeaseId lease = registry.lease()
                .orElseThrow(() -> new EtcdException(EtcdException.Kind.NOT_FOUND, "this agent is not registered yet"));
        return etcd.commit(Transaction.begin().put(key, value, lease), CALL_TIMEOUT)
                .revision();
    }
}
