package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.SourceDetails;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** A host that responds, with the dry run of the rebuild there. */
public record Candidate(Host host, HealthReport health, OperationView dryRun, SourceView data) {

    public SourceDetails details() {
        return data.details();
    }

    /** Returns the name of the host's member. */
    public String name() {
        return dryRun.memberName();
    }

    public Optional<String> clusterId() {
        return Optional.ofNullable(health.cluster().id());
    }

    public boolean hasQuorum() {
        return health.cluster().hasQuorum();
    }

    boolean hasV2Keys() {
        return gates(GateId.NO_V2_DATA).stream().anyMatch(gate -> !gate.passed() || gate.overridden());
    }

    public boolean isLearner() {
        return isLearner(health);
    }

    static boolean isLearner(HealthReport health) {
        return health.members().stream()
                .anyMatch(member ->
                        member.learner() && member.id().equals(health.node().memberId()));
    }

    /** Returns the results of the given gates in the dry run. */
    public List<GateView> gates(GateId... ids) {
        return dryRun.gates().stream()
                .filter(gate -> Stream.of(ids).anyMatch(gate::is))
                .toList();
    }

    List<GateView> failed(GateId... ids) {
        return gates(ids).stream().filter(gate -> !gate.passed()).toList();
    }

    /** Returns whether the source is good enough to rebuild from, whether or not this host can restore it now. */
    boolean hasUsableData(boolean backup) {
        // A start without data leaves an empty database file, which has revision 1.
        return data.revision() > (backup ? 0 : 1) && failed(GateId.INTACT_DATA).isEmpty();
    }

    /** Returns whether etcd is kept from starting by an earlier run of the procedure. */
    public boolean isStoppedForRebuild() {
        return details().stoppedFor() != null;
    }

    /** Returns whether going back to the old cluster includes starting etcd on this host. */
    boolean shouldRun() {
        return details().memberRevision() > 1 && (health.node().unit().mainPid() != 0 || isStoppedForRebuild());
    }

    /** Returns whether this host's cluster has a member with the other's name and URL, which a rebuild there keeps. */
    boolean lists(Candidate other) {
        return health.members().stream()
                .anyMatch(member -> member.name().equals(other.name())
                        && member.endpoint() != null
                        && other.data.clientUrls().contains(member.endpoint()));
    }

    /** Returns whether this host was stopped for a rebuild on the other, which has left the address that is listed here. */
    boolean awaitsMoved(Candidate other) {
        return NextStep.sanitizeName(other.name()).equals(details().stoppedFor())
                && health.members().stream()
                        .anyMatch(member -> member.name().equals(other.name())
                                && member.version().isEmpty());
    }
}
