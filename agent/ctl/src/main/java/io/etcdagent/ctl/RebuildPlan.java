package io.etcdagent.ctl;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.ReasonKind;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What remains to be done to rebuild a cluster on several hosts. It is derived from their state alone, so a repeated
 * command continues where the last one has ended. Performs no I/O.
 *
 * @param source the first member of the new cluster
 * @param rebuilt whether that cluster exists already
 * @param others the hosts that have yet to join it
 * @param loss the names that the operator must give: the members whose data is given up, and the hosts that are lost
 */
record RebuildPlan(Candidate source, boolean rebuilt, List<Candidate> others, List<String> loss) {

    /** A host that responds, with the dry run of the rebuild there. */
    record Candidate(AgentHost host, HealthReport health, OperationView dryRun, SourceView data) {

        String name() {
            return dryRun.memberName();
        }

        Optional<String> clusterId() {
            return Optional.ofNullable(health.cluster().id());
        }

        List<GateView> failed(GateId... ids) {
            return dryRun.gates().stream()
                    .filter(gate -> !gate.passed() && Stream.of(ids).anyMatch(gate::is))
                    .toList();
        }

        /** A start without data leaves an empty database file, which has revision 1. */
        boolean hasUsableData(boolean backup) {
            return data.revision() > (backup ? 0 : 1)
                    && dryRun.state() != OperationState.FAILED
                    && failed(GateId.DATA_SOURCE, GateId.INTACT_DATA).isEmpty();
        }

        private boolean hasQuorum() {
            return health.cluster().verdict().isWorking();
        }

        /** A rebuild keeps the name and the URLs of its first member, by which the old cluster still lists it. */
        private boolean lists(Candidate other) {
            return health.members().stream()
                    .anyMatch(member -> member.name().equals(other.name())
                            && member.endpoint() != null
                            && other.data.clientUrls().contains(member.endpoint()));
        }
    }

    /**
     * What the operator asks for.
     *
     * @param backup whether the source is a backup instead of a member's data
     * @param givenUp the ID of a cluster that is rebuilt even if it is itself the result of this rebuild
     * @param unreachable the listed hosts whose agents do not respond
     */
    record Request(boolean backup, Optional<String> givenUp, List<String> unreachable) {}

    /** Thrown if the hosts cannot be rebuilt as they are. */
    static final class RefusedException extends Exception {

        private static final long serialVersionUID = 1;

        /** The host that the gates are about. */
        final transient Candidate candidate;

        final transient List<GateView> gates;
        final transient List<NextStep> next;

        RefusedException(Candidate candidate, String message, List<GateView> gates, NextStep... next) {
            super(message);
            this.candidate = candidate;
            this.gates = gates;
            this.next = List.of(next);
        }
    }

    /** Returns the plan for at least one candidate. */
    static RebuildPlan of(List<Candidate> candidates, Request request) throws RefusedException {
        Candidate first = candidates.get(0);
        if (candidates.stream().map(Candidate::name).distinct().count() < candidates.size()) {
            throw new RefusedException(first, "Two of the hosts have a member of the same name.", List.of());
        }
        Optional<Candidate> rebuilt = candidates.stream()
                .filter(candidate -> isRebuilt(candidate, candidates, request))
                .findFirst();
        List<String> clusters = candidates.stream()
                .filter(candidate -> rebuilt.filter(source -> isReplacedBy(candidate, source, request))
                        .isEmpty())
                .flatMap(candidate -> candidate.clusterId().stream())
                .distinct()
                .toList();
        if (clusters.size() > 1) {
            String hosts = candidates.stream()
                    .flatMap(candidate ->
                            candidate.clusterId().map(id -> candidate.host().name() + " in " + id).stream())
                    .collect(Collectors.joining(", "));
            throw new RefusedException(
                    first, "The hosts are in different clusters: " + hosts + ".", List.of(), NextStep.findCause());
        }
        return rebuilt.isPresent() ? resume(rebuilt.get(), candidates) : begin(candidates, request);
    }

    /** With a backup, only a rebuild from its revision counts, so that another backup can still be restored. */
    private static boolean isRebuilt(Candidate candidate, List<Candidate> candidates, Request request) {
        Long revision = candidate.data().rebuiltFromRevision();
        return revision != null
                && !candidate.clusterId().equals(request.givenUp())
                && (!request.backup()
                        || candidates.stream().anyMatch(other -> other.data().revision() == revision));
    }

    /** Between two working clusters, only the backup that the operator has named decides. */
    private static boolean isReplacedBy(Candidate old, Candidate source, Request request) {
        return !old.clusterId().equals(source.clusterId())
                && old.lists(source)
                && (request.backup() || !old.hasQuorum());
    }

    private static RebuildPlan resume(Candidate source, List<Candidate> candidates) {
        List<Candidate> others = candidates.stream()
                .filter(candidate -> !candidate.clusterId().equals(source.clusterId())
                        || source.health().members().stream()
                                .noneMatch(member -> member.name().equals(candidate.name()) && !member.learner()))
                .toList();
        return new RebuildPlan(source, true, others, sorted(others.stream().map(Candidate::name)));
    }

    private static RebuildPlan begin(List<Candidate> candidates, Request request) throws RefusedException {
        Optional<Candidate> serving =
                candidates.stream().filter(Candidate::hasQuorum).findFirst();
        if (serving.isPresent() && !request.backup()) {
            throw new RefusedException(
                    serving.get(),
                    "The cluster has a quorum. A working cluster is rebuilt only with --backup.",
                    List.of(),
                    NextStep.findCause());
        }
        List<MemberHealth> members = candidates.stream()
                .flatMap(candidate -> candidate.health().members().stream())
                .toList();
        for (MemberHealth member : members) {
            if (!member.version().isEmpty()
                    && candidates.stream()
                            .noneMatch(candidate -> candidate.name().equals(member.name()))) {
                throw new RefusedException(
                        candidates.get(0),
                        "etcd is running on " + member.name() + ", whose agent is not listed or cannot be reached.",
                        List.of(),
                        NextStep.manual("Add that host to --host, or stop etcd there"));
            }
        }
        for (Candidate candidate : candidates) {
            Optional<Reason> rival = candidate.health().reasons().stream()
                    .filter(reason -> reason.is(ReasonKind.OTHER_CLUSTER))
                    .findFirst();
            if (rival.isPresent()) {
                throw new RefusedException(candidate, rival.get().message(), List.of(), NextStep.findCause());
            }
            List<GateView> gates = candidate.failed(GateId.UNIT_STATE, GateId.PREFLIGHT);
            if (!gates.isEmpty()) {
                throw new RefusedException(candidate, candidate.host().name() + " could not run a new member.", gates);
            }
        }
        Candidate source = chooseSource(candidates, request.backup());
        if (serving.isPresent()
                && source.dryRun().gates().stream()
                        .anyMatch(gate -> gate.is(GateId.INTACT_DATA) && gate.overridden())) {
            throw new RefusedException(
                    source, "A working cluster is not given up for a backup that is corrupt.", List.of());
        }
        Stream<String> replaced = Stream.concat(
                        members.stream().map(MemberHealth::name),
                        candidates.stream().map(Candidate::name))
                .filter(name -> !name.isEmpty() && (request.backup() || !name.equals(source.name())));
        Stream<String> namedBySource = source.dryRun().gates().stream()
                .map(GateView::loss)
                .filter(Objects::nonNull)
                .flatMap(List::stream);
        Stream<String> lost =
                request.unreachable().stream().filter(host -> members.stream().noneMatch(member -> isOn(member, host)));
        return new RebuildPlan(
                source,
                false,
                candidates.stream()
                        .filter(candidate -> !candidate.equals(source))
                        .toList(),
                sorted(Stream.of(replaced, namedBySource, lost).flatMap(names -> names)));
    }

    private static boolean isOn(MemberHealth member, String host) {
        String endpoint = member.endpoint();
        return endpoint != null && (endpoint.contains("//" + host + ":") || endpoint.contains("//[" + host + "]"));
    }

    /** Returns the host with the highest revision, and of those the first. */
    private static Candidate chooseSource(List<Candidate> candidates, boolean backup) throws RefusedException {
        List<Candidate> usable = candidates.stream()
                .filter(candidate -> candidate.hasUsableData(backup))
                .toList();
        Comparator<Candidate> byRevision =
                Comparator.comparing(candidate -> candidate.data().revision());
        if (usable.isEmpty()) {
            Candidate closest = Collections.max(candidates, byRevision);
            throw new RefusedException(
                    closest,
                    backup
                            ? "No host has a usable copy of that backup. On "
                                    + closest.host().name() + ":"
                            : "No host has usable data.",
                    closest.failed(GateId.DATA_SOURCE, GateId.INTACT_DATA),
                    NextStep.manual(
                            backup
                                    ? "Copy the backup to one of the hosts, where etcd's user can read it"
                                    : "Add --backup, with a backup on one of the hosts"));
        }
        if (backup
                && usable.stream()
                                .map(candidate -> candidate.data().revision())
                                .distinct()
                                .count()
                        > 1) {
            throw new RefusedException(
                    usable.get(0),
                    "The hosts have different backups of that name.",
                    List.of(),
                    NextStep.manual("Give the right one a name of its own"));
        }
        return Collections.max(usable, byRevision);
    }

    private static List<String> sorted(Stream<String> names) {
        return names.map(NextStep::sanitizeName).distinct().sorted().toList();
    }
}
