package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyPage;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.RebuildGates;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Makes a new cluster of this node alone, from its own data or from a backup, when the quorum of the old one is lost
 * for good. Then the other nodes join it, each by a {@link RecoverOperation}.
 *
 * <p>Lock and record need a quorum, so this operation uses neither. Nothing prevents a second rebuild on a node that
 * this one cannot see, or the return of the old quorum. So the new cluster has its own ID, and members of two clusters
 * never accept each other's data. {@link OtherClusters} keeps checking on every node, and reports if there are two
 * clusters.
 *
 * <p>Up to {@link Phase#MOVE_ASIDE} etcd is stopped and nothing else is changed, and any failure starts it again. From
 * there on it cannot be undone, and the agent continues after a restart.
 */
final class RebuildOperation extends Operation {

    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(250);
    private static final int MOST_BYTES = 1 << 20;

    /** The state before anything is done. The members are described for operators. */
    private record Found(List<GateView> gates, DataSource source, List<String> members) {}

    private final RestoredData restored = deps.repairs().restored();
    private final OtherClusters clusters = deps.repairs().clusters();

    /** The backup to restore; empty for the member's own data. */
    private final Optional<String> backup = Optional.ofNullable(run.request().backup());

    /** What is wrong with the data; checked once etcd is down. */
    private Optional<String> damage = Optional.empty();

    RebuildOperation(OperationRun run) {
        super(run);
    }

    @Override
    Result run() throws InterruptedException {
        if (!run.entry().replacesMember()) {
            try {
                prepare();
                run.commit();
                run.goOnOnceWritten(Phase.MOVE_ASIDE, "putting the new data in place; the old data is kept");
            } catch (NotStopped reason) {
                restored.drop();
                return run.undoReplacement(reason);
            } catch (JournalException failure) {
                // The phase may have been written nevertheless. If not, nothing was changed, and crash recovery will
                // find that out.
                return unfinished(failure.getMessage());
            }
        }
        try {
            return makeCluster();
        } catch (UnitException | IOException | JournalException failure) {
            return unfinished(failure.getMessage());
        }
    }

    private static Result unfinished(@Nullable String why) {
        return Result.unfinished("the cluster is not rebuilt yet, and this agent keeps trying: " + why, List.of());
    }

    // ---- before anything is changed ----

    private void prepare() throws NotStopped, InterruptedException {
        run.begin(Phase.CHECK, "checking the gates");
        String name = restored.clusterName();
        if (!name.equals(run.request().cluster())) {
            throw NotStopped.refused(
                    "the request must name the cluster, which is " + name + " (ETCD_INITIAL_CLUSTER_TOKEN)", List.of());
        }
        requireOpenGates().members().forEach(run::say);
        run.begin(Phase.STOP, "stopping etcd, which first writes all that it has to its database");
        if (!run.wasKeptDown()) {
            // Restoring can take an hour. If this agent dies meanwhile, etcd is started with its old data.
            run.timerRenewal().arm();
        }
        try {
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
        } catch (UnitException failure) {
            throw NotStopped.failed("etcd could not be stopped; nothing was changed: " + failure.getMessage());
        }
        run.call("check", () -> damage = restored.damage(backup));
        if (damage.isPresent()) {
            // Refused before the long work, unless that is overridden. Otherwise the look after it is enough: each one
            // waits some seconds for hosts that are gone.
            requireOpenGates();
        }
        run.say("restoring " + restored.source(backup).words() + "; everything written later is lost");
        try {
            run.call("restore", () -> restored.make(backup, run.id()));
        } catch (IOException failure) {
            throw NotStopped.failed(failure.getMessage() + "; nothing was changed");
        }
        // Restoring can take long: by now the quorum may be back, or the cluster may have been rebuilt on another node.
        requireOpenGates();
    }

    private Found requireOpenGates() throws NotStopped {
        Found found = look();
        List<GateView> closed = Gate.closedAmong(found.gates());
        if (!closed.isEmpty()) {
            throw NotStopped.refused("the cluster was not rebuilt: blocked by " + Gate.summary(closed), closed);
        }
        return found;
    }

    private Found look() {
        HealthObservation seen = deps.freshLook().get();
        ClusterView cluster = seen.cluster();
        Map<String, Long> revisions = new TreeMap<>();
        List<String> members = cluster.observations().stream()
                .filter(other ->
                        !cluster.local().equals(Optional.of(other.member().id())))
                .map(other -> {
                    String label = other.member().label();
                    if (other.status().isEmpty()) {
                        return label + " does not answer; make sure that it is lost, and not only cut off from this"
                                + " host: it may have newer data";
                    }
                    long revision = revision(other);
                    revisions.put(label, revision);
                    return label + " answers, and " + RebuildGates.words(revision);
                })
                .toList();
        DataSource source = restored.source(backup);
        if (backup.isPresent()) {
            revisions.put(
                    "this node's own data", restored.source(Optional.empty()).revision());
        }
        List<GateView> gates = Gate.check(
                RebuildGates.GATES,
                new RebuildGates.Situation(
                        seen,
                        OtherClusters.words(clusters.look()),
                        revisions,
                        source,
                        damage,
                        deps.unit().manualCommands()),
                GateCheck.overrides(run.request()));
        return new Found(gates, source, members);
    }

    /**
     * The newest revision of a member, which does not change without a quorum. A member that does not report it may
     * have any revision.
     */
    private long revision(MemberObservation member) {
        byte[] key = deps.repairs().scratchKey().getBytes(StandardCharsets.UTF_8);
        try {
            return deps.connections()
                    .to(member.endpoint().orElseThrow())
                    .page(new PageRequest(key, new byte[0], 1, 0, true, true), MOST_BYTES, CALL, cancel -> {})
                    .map(KeyPage::revision)
                    .orElse(RebuildGates.UNKNOWN);
        } catch (EtcdException unknown) {
            return RebuildGates.UNKNOWN;
        }
    }

    // ---- past the point of no return ----

    /** Every step can be repeated, because the agent may have been restarted after any of them. */
    private Result makeCluster() throws UnitException, IOException, JournalException, InterruptedException {
        if (!run.entry().startBegan()) {
            // For a moment there is no data, and an etcd that started then would begin a new WAL. A boot may have
            // started it already.
            deps.unit().rescueTimer().disarm();
            deps.unit().stop(SafeStop.STOP_TIMEOUT);
            restored.putInPlace(suffix());
            // Armed before the journal is written, which may take long or fail on a bad disk.
            run.timerRenewal().arm();
            run.goOnOnceWritten(Phase.START, "starting etcd as the only member of a new cluster");
        }
        deps.starter().startOrFail();
        // Only after the start: an agent that cannot start etcd must let the timer elapse.
        run.timerRenewal().begin();
        Deadline deadline = deps.time().after(deps.verifyTimeout());
        joinNewCluster(deadline);
        run.goOn(Phase.VERIFY, "waiting for the start gates");
        List<GateView> closed = MemberStart.of(run).awaitBack(deadline);
        if (!closed.isEmpty()) {
            return Result.unfinished(
                    run.node().label() + " is a cluster of its own, but not healthy yet: " + Gate.summary(closed)
                            + "; this agent keeps trying",
                    closed);
        }
        Map<URI, MemberList> others = clusters.look();
        String made = run.node().label() + " is the first member of the new cluster "
                + run.node().cluster().hex() + "; the old data is kept: "
                + restored.kept(suffix());
        return run.finish(
                "removing the rescue timer and what the old cluster has left",
                () -> {
                    deps.unit().rescueTimer().disarm();
                    deps.unit().joinSettings().clear();
                    removeOldRecord();
                },
                others.isEmpty()
                        ? Result.of(
                                OperationState.SUCCEEDED,
                                made + "; now, on each of the other hosts, one after the other: " + OtherClusters.JOIN)
                        : Result.of(
                                OperationState.FAILED,
                                made + "; but there is another cluster, " + OtherClusters.words(others)
                                        + ", and clients may write to both: decide which one stays, and on the hosts of"
                                        + " the other: " + OtherClusters.JOIN));
    }

    private String suffix() {
        return "removed-" + run.id();
    }

    /** Waits until etcd serves. From then on this agent belongs to the new cluster. */
    private void joinNewCluster(Deadline deadline) throws IOException, InterruptedException {
        while (true) {
            try {
                EtcdConnection member = deps.localMember();
                member.linearizableRead(CALL);
                MemberList members = member.members(CALL);
                run.setMember(members.clusterId(), member.status(CALL).memberId());
                clusters.belongTo(members);
                return;
            } catch (EtcdException notYet) {
                if (deadline.passed()) {
                    throw new IOException("etcd does not serve: " + notYet.getMessage(), notYet);
                }
            }
            run.pause(LOOK_AGAIN);
        }
    }

    /**
     * If a member was down on purpose in the old cluster, its record came with the data, and nobody else would remove
     * it.
     */
    private void removeOldRecord() throws CoordinationException {
        Optional<DisruptionRecord.Standing> old = deps.record()
                .read()
                .filter(standing -> !standing.disruption()
                        .clusterId()
                        .equals(run.node().cluster().hex()));
        if (old.isPresent()) {
            deps.record().clear(old.get().token());
        }
    }

    // ---- dry run ----

    /** Checks the gates, and reports what each member has and what would be done. */
    @Override
    Result dryRun() {
        OperationEvents events = run.events();
        events.enter(Phase.CHECK, "checking the gates for a dry run");
        Found found = look();
        found.members().forEach(events::say);
        if (Gate.closedAmong(found.gates()).isEmpty()) {
            events.enter(
                    Phase.STOP, "would stop etcd and restore " + found.source().words());
            events.enter(Phase.MOVE_ASIDE, "would put that in the place of the old data, which is kept");
            events.enter(
                    Phase.START,
                    "would start etcd as the only member of a new cluster; the name of the cluster, to confirm this: "
                            + restored.clusterName());
        }
        return endOfDryRun(found.gates());
    }
}
