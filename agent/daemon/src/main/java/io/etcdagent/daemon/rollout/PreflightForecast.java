package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.rollout.PreflightSurvey.Answer;
import io.etcdagent.daemon.rollout.PreflightSurvey.Blocker;
import io.etcdagent.daemon.space.DefragmentMethod;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.WireEnum;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Tells from the answers to a {@link PreflightSurvey} where a rollout would pause. Performs no I/O.
 *
 * @param answers by member ID
 * @param asked the members whose agents should have answered
 */
record PreflightForecast(RolloutView rollout, Map<String, Answer> answers, Set<String> asked) {

    /** Why a member's turn would fail. */
    private record Obstacle(String cause, boolean hard) {}

    /** Returns whether the member would get as far as its preflight, and that would fail. */
    boolean isBlocked(String memberId) {
        return findBlocker(memberId).isPresent();
    }

    /** Returns the forecast for the other members. */
    PreflightForecast without(String memberId) {
        Set<String> others = new HashSet<>(asked);
        others.remove(memberId);
        return new PreflightForecast(rollout, answers, others);
    }

    /** Returns a sentence for each way in which members would be defragmented. */
    List<String> describeMethods() {
        Map<DefragmentMethod, List<String>> namesByMethod = new EnumMap<>(DefragmentMethod.class);
        for (RolloutMemberView member : rollout.membersInState(RolloutMemberState.PENDING)) {
            DefragmentMethod method = Optional.ofNullable(answers.get(member.id()))
                    .map(Answer::method)
                    .flatMap(name -> WireEnum.find(DefragmentMethod.values(), name))
                    .orElse(DefragmentMethod.UNKNOWN);
            namesByMethod
                    .computeIfAbsent(method, ignored -> new ArrayList<>())
                    .add(NextStep.sanitizeName(Rollout.label(member)));
        }
        return namesByMethod.entrySet().stream()
                .map(entry -> entry.getKey()
                        .describe(Place.joinWords(
                                entry.getValue().stream().sorted().toList())))
                .toList();
    }

    /** Returns a gate for each distinct obstacle. */
    List<GateView> toGates(Spelling spelling) {
        Map<Obstacle, List<String>> namesByObstacle = new LinkedHashMap<>();
        for (RolloutMemberView member : rollout.members()) {
            String name = NextStep.sanitizeName(Rollout.label(member));
            if (asked.contains(member.id())) {
                findObstacle(member.id())
                        .ifPresent(obstacle -> namesByObstacle
                                .computeIfAbsent(obstacle, ignored -> new ArrayList<>())
                                .add(name));
            }
        }
        List<GateView> gates = new ArrayList<>();
        namesByObstacle.forEach((obstacle, names) -> gates.add(toGate(obstacle, names, spelling)));
        return gates;
    }

    private GateView toGate(Obstacle obstacle, List<String> names, Spelling spelling) {
        boolean overridden = !obstacle.hard()
                && Objects.requireNonNullElse(rollout.overrides(), List.<String>of())
                        .contains(GateId.PREFLIGHT.wireName());
        String evidence = "Would pause at " + Place.joinWords(names) + ": " + obstacle.cause() + ".";
        OperationRequest dryRun = OperationRequest.of(OperationKind.RESTART)
                .withIfRequired(rollout.ifRequired())
                .withDryRun(true);
        return new GateView(GateId.PREFLIGHT, obstacle.hard(), overridden, evidence, null, overridden)
                .withNext(
                        List.of(spelling.here("To see why", new Operate(dryRun)).on(names)));
    }

    private Optional<Obstacle> findObstacle(String memberId) {
        Answer answer = answers.get(memberId);
        if (answer == null) {
            return Optional.of(new Obstacle(
                    "the agent did not report its preflight within " + Durations.format(PreflightSurvey.TIMEOUT),
                    false));
        }
        if (rollout.ifRequired() && answer.restartUnknown()) {
            return Optional.of(new Obstacle("cannot determine whether a restart is required", true));
        }
        return findBlocker(memberId).map(blocker -> new Obstacle(describe(blocker), blocker.unsafe()));
    }

    private Optional<Blocker> findBlocker(String memberId) {
        return Optional.ofNullable(answers.get(memberId))
                .filter(answer -> asked.contains(memberId))
                .filter(answer -> !(rollout.ifRequired() && (answer.restartSkipped() || answer.restartUnknown())))
                .map(Answer::blocker);
    }

    /** Selects among fixed sentences, because any client of etcd may have written the answer. */
    private static String describe(Blocker blocker) {
        String cause = Stream.of(Kind.values())
                .filter(kind -> kind.name().equals(blocker.kind()))
                .findFirst()
                .flatMap(PreflightForecast::describe)
                .orElse(blocker.unsafe() ? "etcd's next start would be unsafe" : "etcd's next start would fail");
        return blocker.settings().isEmpty() ? cause : cause + " (" + String.join(", ", blocker.settings()) + ")";
    }

    private static Optional<String> describe(Kind kind) {
        return Optional.ofNullable(
                switch (kind) {
                    case SETTINGS_REJECTED, HOST_COMMAND_REJECTED -> "etcd would not start as it is set up";
                    case INVALID_CERTIFICATE -> "a certificate would not be accepted";
                    case NO_DATA, WRONG_DATA, NO_DATABASE, VOLUME_NOT_MOUNTED -> "etcd would not find its data";
                    case WAL_UNUSABLE -> "etcd could not start again from its WAL";
                    case DATABASE_DAMAGED -> "the database is damaged";
                    case QUOTA_BELOW_DATABASE -> "the database would exceed the new quota";
                    case RELOAD_PENDING -> "etcd's unit has changed, and needs a daemon-reload";
                    case LEADER_NOT_MOVABLE -> "the agent's login may not transfer the leadership";
                    case VERSION_SKEW -> "the installed etcd does not fit the cluster's version";
                    case PEER_URL_MISMATCH -> "etcd's peer URL would change";
                    case V2_API_OFF -> "the v2 API would be turned off, although it has keys";
                    default -> null;
                });
    }
}
