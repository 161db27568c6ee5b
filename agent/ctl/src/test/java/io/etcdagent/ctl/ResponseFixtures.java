package io.etcdagent.ctl;

import io.etcdagent.daemon.recover.LossGate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Canned {@link FakeAgent} responses for states that are hard to reproduce with a real agent. */
public final class ResponseFixtures {

    static final Instant NOW = Instant.parse("2026-11-23T03:01:05Z");
    static final String STARTED_AT = "2026-11-23T03:00:00Z";
    static final String ENDED_AT = "2026-11-23T03:00:12Z";

    static final GateView PASSED_GATE =
            new GateView(GateId.ONE_LEADER, true, true, "etcd-1 is the leader.", null, false);
    static final GateView FAILED_GATE =
            new GateView(GateId.OTHERS_HEALTHY, true, false, "etcd-3 is unreachable.", null, false);
    static final GateView SOFT_GATE =
            new GateView(GateId.NO_ALARM, false, false, "NOSPACE is active.", "Free some space.", false);
    static final GateView OVERRIDDEN_GATE =
            new GateView(GateId.NO_ALARM, false, true, "NOSPACE is active.", null, true);

    static final Script REFUSAL = FakeAgent.problem(
            409, Problem.of("/problems/refused-by-gate", "Refused", 409, "Refused.", List.of(FAILED_GATE)));

    static final ClusterHealth HEALTHY_CLUSTER = new ClusterHealth("cdf8", Verdict.HEALTHY, List.of(), null);
    public static final NodeHealth HEALTHY_NODE = node(
            Verdict.HEALTHY,
            List.of(),
            new UnitView("etcd.service", "systemd", "active", "running", "0f3a", STARTED_AT, 4711, "success"),
            false);

    static final GateView LOSS = LossGate.check(List.of("etcd-2", "etcd-3"), "Writes will be lost.", List.of());

    private ResponseFixtures() {}

    static Problem problem(int status, String type, String detail) {
        return Problem.of("/problems/" + type, "Title", status, detail, null);
    }

    static NodeHealth node(Verdict verdict, List<String> reasons, UnitView unit, boolean stale) {
        return new NodeHealth("1f", "etcd-1", "host1", verdict, reasons, unit, STARTED_AT, 12, stale, "0.1.0");
    }

    static HealthReport healthyReport() {
        return new HealthReport(HEALTHY_CLUSTER, List.of(), HEALTHY_NODE, null, null);
    }

    /**
     * Returns an operation with the ID {@code op-7}. If it has finished, it has a notice with the message as its
     * summary.
     */
    static OperationView operation(
            OperationKind kind, OperationState state, Phase phase, String message, GateView... gates) {
        Notice notice = state == OperationState.RUNNING ? null : Notice.of(message);
        return new OperationView(
                "op-7",
                kind,
                "1f",
                "etcd-1",
                state,
                phase,
                message,
                "uid 0",
                "",
                STARTED_AT,
                null,
                List.of(gates),
                null,
                notice,
                null,
                false,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
    }

    static OperationView successfulDryRun(@Nullable String targetCluster, boolean skipped) {
        return new OperationView(
                "op-7",
                OperationKind.JOIN,
                "1f",
                "etcd-1",
                OperationState.SUCCEEDED,
                Phase.CHECK,
                "Done.",
                "uid 0",
                "",
                STARTED_AT,
                STARTED_AT,
                List.of(),
                null,
                null,
                targetCluster,
                skipped,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
    }

    static OperationEvent event(long sequence, OperationKind kind, OperationState state, Phase phase, String message) {
        return new OperationEvent(
                sequence, STARTED_AT, sequence * 1100, operation(kind, state, phase, message), null, true);
    }

    static RolloutMemberView member(
            int number, RolloutMemberState state, @Nullable Phase phase, String message, GateView... gates) {
        boolean started = state != RolloutMemberState.PENDING && state != RolloutMemberState.SKIPPED;
        boolean ended = started && state != RolloutMemberState.RUNNING;
        return new RolloutMemberView(
                number + "f",
                "etcd-" + number,
                state,
                phase,
                message,
                started ? STARTED_AT : null,
                ended ? ENDED_AT : null,
                List.of(gates),
                null,
                null);
    }

    static RolloutView rollout(String id, RolloutState state, RolloutMemberView... members) {
        return RolloutView.builder(id, RolloutKind.RESTART, "uid 0", STARTED_AT)
                .state(state)
                .notice(Notice.of("State: " + state.wireName() + "."))
                .settleMillis(2000)
                .members(List.of(members))
                .build();
    }

    /** Starts the description of a healthy follower that has reported no numbers and no version. */
    public static MemberHealthBuilder memberHealth(String id, String name) {
        return new MemberHealthBuilder(id, name);
    }

    /** Builds a {@link MemberHealth}, so that a test names only the values that matter to it. */
    public static final class MemberHealthBuilder {

        private final String id;
        private final String name;
        private @Nullable String endpoint;
        private MemberVerdict verdict = MemberVerdict.HEALTHY;
        private boolean leader;
        private boolean learner;
        private long raftIndex;
        private long raftAppliedIndex;
        private long dbSize;
        private long dbSizeInUse;
        private String version = "";
        private @Nullable String error;

        private MemberHealthBuilder(String id, String name) {
            this.id = id;
            this.name = name;
        }

        public MemberHealthBuilder endpoint(String value) {
            endpoint = value;
            return this;
        }

        public MemberHealthBuilder verdict(MemberVerdict value) {
            verdict = value;
            return this;
        }

        public MemberHealthBuilder leader(boolean value) {
            leader = value;
            return this;
        }

        public MemberHealthBuilder learner(boolean value) {
            learner = value;
            return this;
        }

        public MemberHealthBuilder raftIndex(long value) {
            raftIndex = value;
            return this;
        }

        public MemberHealthBuilder raftAppliedIndex(long value) {
            raftAppliedIndex = value;
            return this;
        }

        public MemberHealthBuilder dbSize(long value) {
            dbSize = value;
            return this;
        }

        public MemberHealthBuilder dbSizeInUse(long value) {
            dbSizeInUse = value;
            return this;
        }

        public MemberHealthBuilder version(String value) {
            version = value;
            return this;
        }

        public MemberHealthBuilder error(String value) {
            error = value;
            return this;
        }

        public MemberHealth build() {
            return new MemberHealth(
                    id,
                    name,
                    endpoint,
                    verdict,
                    leader,
                    learner,
                    raftIndex,
                    raftAppliedIndex,
                    dbSize,
                    dbSizeInUse,
                    version,
                    error,
                    error);
        }
    }
}
