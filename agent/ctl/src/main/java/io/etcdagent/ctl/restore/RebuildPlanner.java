package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Chooses the source of a rebuild, and finds what stands in its way. Performs no I/O. */
public final class RebuildPlanner {

    private final List<Candidate> candidates;
    private final List<Obstacle> absent;
    private final OperationRequest request;
    private final boolean backup;

    /**
     * Creates a planner for at least one candidate.
     *
     * @param request the options, as those of a rebuild on one host
     */
    public RebuildPlanner(List<Candidate> candidates, List<Obstacle> absent, OperationRequest request) {
        this.candidates = candidates;
        this.absent = absent;
        this.request = request;
        this.backup = request.backup() != null;
    }

    /** Returns the plan, which does not have the obstacles of the joins yet. */
    public RebuildPlan plan() {
        Optional<Candidate> rebuilt =
                candidates.stream().filter(this::isRebuilt).findFirst();
        Optional<Obstacle> conflict = checkOneCluster(rebuilt);
        if (conflict.isPresent()) {
            return refuse(conflict.get());
        }
        if (rebuilt.isPresent()) {
            return resume(rebuilt.get());
        }
        return checkNoOtherRebuild()
                .or(this::checkAllMembersCanBeStopped)
                .map(this::refuse)
                .orElseGet(this::begin);
    }

    /**
     * Returns the hosts for whose rebuild members are stopped. Returns empty unless all of them respond, and no new
     * cluster exists or is being created.
     */
    Optional<List<Candidate>> findSourcesToRelease() {
        List<String> names = sorted(candidates.stream()
                .flatMap(candidate -> Stream.ofNullable(candidate.details().stoppedFor())));
        List<Candidate> sources = candidates.stream()
                .filter(candidate -> names.contains(NextStep.sanitizeName(candidate.name())))
                .toList();
        boolean safe = !names.isEmpty()
                && sources.size() == names.size()
                && checkOneCluster(Optional.empty()).isEmpty()
                && checkNoOtherRebuild().isEmpty();
        return safe ? Optional.of(sources) : Optional.empty();
    }

    private RebuildPlan refuse(Obstacle obstacle) {
        return new RebuildPlan(candidates, absent, Optional.empty(), false, List.of(), List.of(), List.of(obstacle));
    }

    /**
     * Returns whether the host serves in the cluster that this command would create. For a restore, that must be an
     * unfinished one of this very backup. A finished one is repeated, because clients have changed its data since.
     */
    private boolean isRebuilt(Candidate source) {
        if (source.data().rebuiltFromRevision() == null) {
            return false;
        }
        String restored = source.details().restoredDigest();
        return !backup
                || (restored != null
                        && candidates.stream()
                                .anyMatch(
                                        other -> restored.equals(other.details().backupDigest()))
                        && candidates.stream().anyMatch(other -> isLeftBehind(other, source)));
    }

    /** Returns whether a host is still in the cluster that the source has replaced, or was stopped in order to leave it. */
    private boolean isLeftBehind(Candidate other, Candidate source) {
        return isReplacedBy(other, source)
                || (other.isStoppedForRebuild() && !other.clusterId().equals(source.clusterId()));
    }

    private Optional<Obstacle> checkOneCluster(Optional<Candidate> rebuilt) {
        Host first = candidates.get(0).host();
        if (candidates.stream().map(Candidate::name).distinct().count() < candidates.size()) {
            return Optional.of(Obstacle.of(first, "Two of the hosts have a member of the same name."));
        }
        long clusters = candidates.stream()
                .filter(candidate -> rebuilt.filter(source -> isReplacedBy(candidate, source))
                        .isEmpty())
                .flatMap(candidate -> candidate.clusterId().stream())
                .distinct()
                .count();
        if (clusters <= 1) {
            return Optional.empty();
        }
        String hosts = candidates.stream()
                .flatMap(candidate ->
                        candidate.clusterId().map(id -> candidate.host().name() + " in " + id).stream())
                .collect(Collectors.joining(", "));
        boolean unfinished = rebuilt.isEmpty()
                && candidates.stream().anyMatch(Candidate::isStoppedForRebuild)
                && candidates.stream().anyMatch(candidate -> candidate.data().rebuiltFromRevision() != null);
        return Optional.of(Obstacle.of(
                first,
                "The hosts are in different clusters: " + hosts + ".",
                unfinished
                        ? NextStep.forUnit(
                                Place.WHOLE_CLUSTER,
                                "To finish the joins of the earlier restore first",
                                Operate.of(OperationKind.REBUILD))
                        : NextStep.findCause().on(Place.WHOLE_CLUSTER)));
    }

    /**
     * Returns whether the host's cluster is the one that was rebuilt. If both work, only the named backup decides that.
     */
    private boolean isReplacedBy(Candidate old, Candidate source) {
        return !old.clusterId().equals(source.clusterId())
                && (old.lists(source) || old.awaitsMoved(source))
                && (backup || !old.hasQuorum());
    }

    /** A learner has joined for good unless its join is still under way, which keeps the disruption record. */
    private RebuildPlan resume(Candidate source) {
        List<Candidate> others = candidates.stream()
                .filter(candidate -> !candidate.clusterId().equals(source.clusterId())
                        || source.health().members().stream()
                                .noneMatch(member -> member.name().equals(candidate.name())
                                        && (!member.learner() || source.health().disruption() == null)))
                .toList();
        return new RebuildPlan(
                candidates,
                absent,
                Optional.of(source),
                true,
                others,
                sorted(others.stream().map(Candidate::name)),
                List.of());
    }

    /**
     * Finds a new cluster that exists, or that an earlier run may still create. A second rebuild would compete with it.
     */
    private Optional<Obstacle> checkNoOtherRebuild() {
        boolean overridden = request.overrides() != null && request.overrides().contains(GateId.NOT_REBUILT.wireName());
        for (Candidate candidate : candidates) {
            Host host = candidate.host();
            for (Reason reason : candidate.health().reasons()) {
                if (reason.is(DiagnosisId.TWO_CLUSTERS) || reason.is(DiagnosisId.OTHER_CLUSTER)) {
                    return Optional.of(Obstacle.of(host, reason.message(), NextStep.findCause()));
                }
            }
            if (candidate.details().committed()) {
                return Optional.of(Obstacle.of(
                        host,
                        "The agent on " + host.name() + " is still completing an earlier rebuild.",
                        NextStep.findCause()));
            }
            String source = candidate.details().stoppedFor();
            if (source != null
                    && !overridden
                    && !candidate.hasQuorum()
                    && !sorted(candidates.stream().map(Candidate::name)).contains(source)) {
                return Optional.of(
                        Obstacle.of(
                                host,
                                host.name() + " was stopped for a rebuild on " + source
                                        + ", which was not reached and may have a new cluster.",
                                NextStep.manual(
                                        "Bring back that host, and list it. Only if it is lost for good, add --override not-rebuilt")));
            }
        }
        return Optional.empty();
    }

    /** Finds a member that could go on serving the old cluster. */
    private Optional<Obstacle> checkAllMembersCanBeStopped() {
        Host first = candidates.get(0).host();
        if (!backup && candidates.stream().anyMatch(Candidate::hasQuorum)) {
            return Optional.of(Obstacle.of(
                    first,
                    "The cluster has a quorum. A working cluster is replaced only by a restore.",
                    NextStep.findCause()));
        }
        for (Obstacle failure : absent) {
            // The consent to a restore names all members, so it does not show that the operator knows of a lost host.
            if (backup || !failure.hostMayBeDown()) {
                return Optional.of(failure.withDetail("Leave it out of --host only if its etcd will stay down."));
            }
        }
        return members()
                .filter(member -> !member.version().isEmpty()
                        && candidates.stream()
                                .noneMatch(candidate -> candidate.name().equals(member.name())))
                .findFirst()
                .map(member -> Obstacle.of(
                        first,
                        "etcd is running on " + member.name() + ", whose agent is not listed or cannot be reached.",
                        NextStep.manual("Add that host to --host, or stop etcd there")));
    }

    private Stream<MemberHealth> members() {
        return candidates.stream().flatMap(candidate -> candidate.health().members().stream());
    }

    /** Plans a rebuild on the host with the newest usable data, even if that host cannot restore it now. */
    private RebuildPlan begin() {
        for (Candidate candidate : candidates) {
            if (!backup && candidate.details().condition() == SourceCondition.UNREADABLE) {
                return refuse(obstacle(
                        candidate,
                        "may have the newest data, but its agent cannot read it",
                        candidate.failed(GateId.DATA_SOURCE)));
            }
        }
        List<Candidate> usable = candidates.stream()
                .filter(candidate -> candidate.hasUsableData(backup))
                .toList();
        if (usable.isEmpty()) {
            return refuse(describeNoSource());
        }
        if (backup
                && usable.stream()
                                .map(candidate -> candidate.data().revision())
                                .distinct()
                                .count()
                        > 1) {
            return refuse(Obstacle.of(
                    usable.get(0).host(),
                    "The hosts have different backups of that name.",
                    NextStep.manual("Copy the right one to this machine, and restore it by its path")));
        }
        Candidate source = Collections.max(
                usable,
                Comparator.comparing((Candidate candidate) -> candidate.data().revision())
                        .thenComparing(candidate -> candidate.details().condition() == SourceCondition.INTACT)
                        .thenComparing(candidate ->
                                candidate.failed(GateId.DATA_SOURCE).isEmpty())
                        .thenComparing(candidate -> !candidate.isLearner()));
        List<Candidate> others = candidates.stream()
                .filter(candidate -> !candidate.equals(source))
                .toList();
        return new RebuildPlan(
                candidates, absent, Optional.of(source), false, others, findLoss(source), findObstacles(source));
    }

    private Obstacle describeNoSource() {
        if (!absent.isEmpty()) {
            return absent.get(0).withDetail("None of the hosts that were reached has usable data.");
        }
        Candidate closest = Collections.max(
                candidates,
                Comparator.comparing((Candidate candidate) -> candidate.data().revision())
                        .thenComparing(candidate -> candidate.details().condition() != SourceCondition.MISSING));
        String summary = backup ? "No host has a usable copy of that backup." : "No host has usable data.";
        List<GateView> gates = closest.failed(GateId.DATA_SOURCE, GateId.INTACT_DATA);
        if (request.restoresFile()) {
            return new Obstacle(closest.host(), Notice.of("The file cannot be restored."), gates);
        }
        if (closest.details().condition() == SourceCondition.MISSING) {
            return Obstacle.of(
                    closest.host(),
                    backup
                            ? request.backup() + " is neither a backup on these hosts nor a file on this machine."
                            : summary);
        }
        return new Obstacle(
                closest.host(),
                Notice.of(summary + " The best is on " + closest.host().name() + "."),
                gates);
    }

    private List<Obstacle> findObstacles(Candidate source) {
        List<Obstacle> obstacles = new ArrayList<>();
        List<GateView> blockers = source.failed(GateId.DATA_SOURCE, GateId.SAME_CLUSTER);
        if (!blockers.isEmpty()) {
            obstacles.add(obstacle(
                    source,
                    "has the " + (backup ? "backup" : "newest data") + ", but cannot restore it now",
                    blockers));
        }
        if (source.details().condition() == SourceCondition.CORRUPT
                && candidates.stream().anyMatch(Candidate::hasQuorum)) {
            obstacles.add(
                    Obstacle.of(source.host(), "A working cluster is not given up for a backup that is corrupt."));
        }
        for (Candidate candidate : candidates) {
            List<GateView> gates = candidate.failed(GateId.UNIT_STATE, GateId.PREFLIGHT, GateId.NO_BOUND_UNITS);
            if (!gates.isEmpty()) {
                obstacles.add(obstacle(candidate, "could not run a new member", gates));
            }
        }
        // All members have the same keys, but the source may have lost its data.
        candidates.stream()
                .filter(candidate -> !candidate.failed(GateId.NO_V2_DATA).isEmpty())
                .findFirst()
                .ifPresent(candidate -> obstacles.add(
                        obstacle(candidate, "has keys of the v2 API", candidate.failed(GateId.NO_V2_DATA))));
        if (source.isLearner() && backup && candidates.stream().anyMatch(Candidate::hasQuorum)) {
            obstacles.add(Obstacle.of(
                    source.host(),
                    "Only " + source.name() + " has the backup. It is a learner, and would become a voter.",
                    NextStep.manual("Copy the backup to this machine, and restore it by its path")));
        }
        return obstacles;
    }

    private static Obstacle obstacle(Candidate candidate, String predicate, List<GateView> gates) {
        return new Obstacle(candidate.host(), Notice.of(candidate.host().name() + " " + predicate + "."), gates);
    }

    private List<String> findLoss(Candidate source) {
        Stream<String> replaced = Stream.concat(
                        members().map(MemberHealth::name), candidates.stream().map(Candidate::name))
                .filter(name -> !name.isEmpty() && (backup || !name.equals(source.name())));
        Stream<String> namedBySource = source.dryRun().gates().stream()
                .map(GateView::loss)
                .filter(Objects::nonNull)
                .flatMap(List::stream);
        Stream<String> lost = absent.stream()
                .map(failure -> failure.host().name())
                .filter(host -> members().noneMatch(member -> isOn(member, host)));
        return sorted(Stream.of(replaced, namedBySource, lost).flatMap(names -> names));
    }

    private static boolean isOn(MemberHealth member, String host) {
        String endpoint = member.endpoint();
        return endpoint != null && (endpoint.contains("//" + host + ":") || endpoint.contains("//[" + host + "]"));
    }

    private static List<String> sorted(Stream<String> names) {
        return names.map(NextStep::sanitizeName).distinct().sorted().toList();
    }
}
