package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests how a lost member is replaced in a cluster of three with real agents. */
@ExtendWith(SharedClusters.class)
@Timeout(value = 20, unit = TimeUnit.MINUTES)
final class AgentsRecoverMembersIT {

    private static final Duration SOON = Duration.ofSeconds(90);
    private static final OperationRequest RECOVER =
            OperationRequest.of(OperationKind.RECOVER).withReason("a test").withSettleSeconds(0.2);

    /** For a member that is down although its data is good. */
    private static final OperationRequest RECOVER_ANYWAY = RECOVER.withOverrides(List.of("data-unusable"));

    private static final AgentProgram HELD = AgentWithFaultPoints.PROGRAM;

    private static final String ON_ALL_DISKS = "a value that every disk has";

    private final TestAgents agents;
    private final TestAgent broken;
    private final FaultPoints points;

    AgentsRecoverMembersIT(TestAgents agents) {
        this.agents = agents;
        this.broken = agents.followers().get(0);
        this.points = FaultPoints.of(broken);
    }

    @AfterEach
    void threeVotersHaveTheSameData() {
        assertEquals(3, members().size());
        assertEquals(1, hashes().size());
    }

    /** For instance because its disk is to be replaced. */
    @Test
    void aMemberThatAnOperatorHasStoppedIsReplacedUnderLoadAndItsDataIsKept() throws Exception {
        String before = memberId();
        broken.runToSuccess(OperationKind.STOP);
        assertADryRunTellsThePlanAndChangesNothing();
        List<URI> others = agents.all().stream()
                .filter(agent -> agent != broken)
                .map(TestAgent::endpoint)
                .toList();
        try (Workload writers = Workload.start(others, 2)) {
            List<OperationEvent> events = broken.follow(ordered(RECOVER_ANYWAY));

            OperationView ended = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
            assertEquals(
                    List.of(
                            Phase.QUEUE,
                            Phase.CHECK,
                            Phase.SNAPSHOT,
                            Phase.RECORD,
                            Phase.STOP,
                            Phase.REMOVE,
                            Phase.MOVE_ASIDE,
                            Phase.ADD,
                            Phase.START,
                            Phase.CATCH_UP,
                            Phase.PROMOTE,
                            Phase.VERIFY,
                            Phase.COMPARE,
                            Phase.CLEANUP),
                    events.stream()
                            .map(event -> event.operation().phase())
                            .distinct()
                            .toList());
            writers.awaitMore(5, SOON);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
            Path kept = kept().stream()
                    .filter(moved -> moved.getFileName().toString().startsWith("member.removed-" + before + "-"))
                    .findFirst()
                    .orElseThrow();
            assertTrue(Files.exists(kept.resolve("snap/db")));
            assertTrue(ended.message().contains("rm -r -- " + kept), ended.message());
        }
        assertNotEquals(before, memberId());
    }

    private void assertADryRunTellsThePlanAndChangesNothing() throws Exception {
        List<String> members = members();
        FileTree data = FileTree.of(broken.dataDirectory());

        List<OperationEvent> events = broken.follow(ordered(RECOVER_ANYWAY.withDryRun(true)));

        OperationView ended = events.get(events.size() - 1).operation();
        assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
        assertTrue(events.stream().anyMatch(event -> event.operation().phase() == Phase.ADD), events.toString());
        assertEquals(members, members());
        assertEquals(data, FileTree.of(broken.dataDirectory()));
    }

    /**
     * The agent is killed twice: at the point of no return, and before the data is moved. By then etcd must have its
     * settings for the join, because without them an etcd without data would found its own cluster.
     */
    @Test
    void recover_removedMemberAndAgentKilledTwice_resumes() throws Exception {
        String before = memberId();
        int kept = kept().size();
        points.arm("remove.after");
        startAs(HELD);
        remove(before);
        Await.until("etcd has exited", SOON, () -> broken.etcd().isEmpty());
        ordered(RECOVER);
        points.awaitReached();
        broken.kill();
        agents.revokeLocks();

        points.arm("move-aside.after");
        broken.start(HELD);
        points.awaitReached();
        assertTrue(Files.exists(broken.dataDirectory().resolve("member")));
        assertTrue(Files.size(broken.stateDirectory().resolve("etcd.join")) > 0, "etcd is not told how to join");
        broken.kill();
        points.disarm();
        finish();

        assertNotEquals(before, memberId());
        assertEquals(kept + 1, kept().size());
    }

    /** etcd accepts its settings, or a recovery would be refused, but exits whenever it is started on its data. */
    private void breakEtcd() throws IOException {
        Path program = Files.writeString(
                broken.dataDirectory().resolveSibling("failing-etcd"),
                "#!/bin/sh\n[ $# = 0 ] && [ \"$ETCD_DATA_DIR\" = '%s' ] && exit 1\nexec '%s' \"$@\"\n"
                        .formatted(broken.dataDirectory(), EtcdBinaries.etcd()));
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
        broken.replaceEtcdBinary(program);
        broken.destroyEtcd();
    }

    /** The agent, which has fault points, begins a recovery and is killed at this point. */
    private void recoverAndKillAt(String point) {
        points.arm(point);
        ordered(RECOVER_ANYWAY);
        points.awaitReached();
        broken.kill();
        agents.revokeLocks();
        points.disarm();
    }

    /** Restarts the agent, and waits until it has finished the recovery. */
    private void finish() {
        broken.start();
        broken.awaitResponding();
        agents.awaitIdle();
    }

    private void startAs(AgentProgram program) {
        broken.terminate();
        broken.start(program);
        broken.awaitResponding();
    }

    /**
     * Uses the same broken member again and again, which works because nothing is changed. In the end somebody starts
     * it by hand.
     */
    @Test
    @Tag("long")
    void anAgentThatDiesBeforeTheRemovalLeavesAllAsItWas() throws Exception {
        startAs(HELD);
        breakEtcd();
        List<String> members = members();
        Set<String> data = FileTree.of(broken.dataDirectory()).names();
        int kept = kept().size();
        for (String point : List.of("snapshot.after", "record.after", "remove.before")) {
            recoverAndKillAt(point);
            broken.start(HELD);
            broken.awaitResponding();
            Await.until(
                    "the record is gone after " + point,
                    SOON,
                    () -> new Etcdctl(agents.leader().endpoint()).keys("/etcd-agent/disruption"),
                    List::isEmpty);

            assertEquals(members, members(), point);
            assertEquals(kept, kept().size(), point);
            assertEquals(data, FileTree.of(broken.dataDirectory()).names(), point);
        }

        recoverAndKillAt("remove.after");
        broken.restoreEtcdBinary();
        startEtcdByHand();
        finish();

        assertEquals(members, members());
        assertEquals(kept, kept().size());
        // An agent knows the log only of an etcd that an agent has started, and the next test needs it.
        broken.runToSuccess(OperationKind.RESTART);
    }

    /** Starts etcd with the agent's mark in its environment, so the agent will take it for its own. */
    private void startEtcdByHand() throws IOException {
        Commands.run(List.of(
                "sh",
                "-c",
                "setsid env -i $(cat $1.env) RUN_BY_ETCD_AGENT_IN=$2 $1 >> $1.log 2>&1 &",
                "sh",
                broken.dataDirectory().resolveSibling("etcd").toString(),
                broken.stateDirectory().toRealPath().toString()));
        Await.until("it reads through a quorum", SOON, () -> new Etcdctl(broken.endpoint()).revision() > 0);
    }

    /**
     * Each process of the agent continues where the previous one ended. In between, somebody removes the new member,
     * too.
     */
    @Test
    @Tag("long")
    void anAgentThatDiesOnceTheRemovalHasBegunGoesOnByItself() throws Exception {
        String before = memberId();
        int kept = kept().size();
        startAs(HELD);
        breakEtcd();
        recoverAndKillAt("remove.after");
        broken.restoreEtcdBinary();
        String removed = "";
        for (String point : List.of(
                "move-aside.before",
                "move-aside.after",
                "add.before",
                "add.after",
                "start.before",
                "etcd-start.after",
                "catch-up.after",
                "promote.after",
                "verify.after",
                "compare.after",
                "cleanup.after")) {
            points.arm(point);
            broken.start(HELD);
            points.awaitReached();
            if (point.equals("verify.after")) {
                removed = memberId();
                remove(removed);
            }
            broken.kill();
        }
        points.disarm();
        finish();

        assertFalse(List.of(before, removed).contains(memberId()));
        assertEquals(kept + 2, kept().size(), "the data of both is kept");
    }

    @Test
    @Tag("long")
    void aMemberWhoseDataDiffersAtTheEndHoldsAllUpUntilSomebodyTakesNote() throws Exception {
        Etcdctl leader = new Etcdctl(agents.leader().endpoint());
        leader.run("put", "/changed", ON_ALL_DISKS);
        remove(memberId());
        Await.until("its etcd has ended", SOON, () -> broken.etcd().isEmpty());
        points.arm("compare.after");
        String operation = ordered(RECOVER);
        points.awaitReached();
        Path backend = broken.dataDirectory().resolve("member/snap/db");
        Await.until("its etcd has written the value to its disk", SOON, () -> occurrences(backend) > 0);
        // While etcd writes, the value can move to another page between the search and the change.
        Await.until("no copy on its disk is as it was", SOON, () -> {
            changeOnDisk(backend);
            return occurrences(backend) == 0;
        });
        points.disarm();

        Await.until(
                "it says so",
                SOON,
                () -> broken.client().operation(operation).message(),
                words -> words.contains("have the hash") && words.contains("etcd-agentctl cancel " + operation));
        assertNotEquals(null, agents.leader().client().lock().disruption());

        broken.client().cancelOperation(operation);
        OperationView ended = broken.awaitResult(operation);

        assertEquals(OperationState.FAILED, ended.state());
        assertTrue(ended.message().contains("differs from that of the others"), ended.message());
        agents.awaitIdle();
        // Only an old revision differs, and compaction removes that on every member.
        leader.run("put", "/changed", "anew");
        leader.run("compact", String.valueOf(leader.revision()));
        Await.until("all have the same again", SOON, () -> hashes().size() == 1);
    }

    private static int occurrences(Path backend) throws IOException {
        String bytes = Files.readString(backend, StandardCharsets.ISO_8859_1);
        return (bytes.length() - bytes.replace(ON_ALL_DISKS, "").length()) / ON_ALL_DISKS.length();
    }

    /** The pages of a backend file have no checksums, and etcd reads them by a map of the file. */
    private static void changeOnDisk(Path backend) throws IOException {
        String bytes = Files.readString(backend, StandardCharsets.ISO_8859_1);
        try (FileChannel file = FileChannel.open(backend, StandardOpenOption.WRITE)) {
            for (int at = bytes.indexOf(ON_ALL_DISKS); at >= 0; at = bytes.indexOf(ON_ALL_DISKS, at + 1)) {
                file.write(ByteBuffer.wrap("Another".getBytes(StandardCharsets.US_ASCII)), at);
            }
        }
    }

    /**
     * Submits a recovery, again if necessary: an agent that has just started may still be checking for unfinished work.
     */
    private String ordered(OperationRequest request) {
        return Await.until(
                broken.name() + " takes the order",
                SOON,
                () -> broken.submit(request),
                operation -> !operation.isEmpty());
    }

    private void remove(String id) {
        new Etcdctl(agents.leader().endpoint()).removeMember(id, SOON);
    }

    /** The old data that recoveries of the member have moved aside. */
    private List<Path> kept() throws IOException {
        try (Stream<Path> files = Files.list(broken.dataDirectory())) {
            return files.filter(file -> file.getFileName().toString().startsWith("member.removed-"))
                    .toList();
        }
    }

    /** The member list of a live member. */
    private List<String> members() {
        return new Etcdctl(agents.leader().endpoint())
                .run("member", "list")
                .lines()
                .sorted()
                .toList();
    }

    private Set<String> hashes() {
        String revision = String.valueOf(new Etcdctl(agents.leader().endpoint()).revision());
        return agents.all().stream()
                // A member that is slightly behind the leader refuses a revision that it does not have yet.
                .map(agent -> Await.until(
                                agent.name() + " has come to revision " + revision,
                                SOON,
                                () -> new Etcdctl(agent.endpoint())
                                        .run("endpoint", "hashkv", "--rev=" + revision, "--write-out=json"),
                                answer -> !answer.isEmpty())
                        .replaceAll(".*\"hash\":(\\d+).*", "$1"))
                .collect(Collectors.toSet());
    }

    private String memberId() {
        return members().stream()
                .filter(line -> line.contains(" " + broken.name() + ","))
                .map(line -> line.substring(0, line.indexOf(',')))
                .findFirst()
                .orElseThrow();
    }
}
