package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.ClusterProbe.Answer;
import io.etcdagent.daemon.cluster.ClusterProbe.Question;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** What the second member answers, or another one in its place. */
@ExtendWith(SharedClusters.class)
class MemberAnswersIT {

    private static final Duration SOON = Duration.ofSeconds(30);

    @TempDir
    Path state;

    private final LocalCluster cluster;
    private final MemberId second;
    private TestObserver observer;

    MemberAnswersIT(LocalCluster shared) {
        cluster = shared;
        second = new MemberId(cluster.createMember(1).id());
    }

    @BeforeEach
    void connect() {
        observer = TestObserver.beside(cluster.createMember(0), state);
    }

    @AfterEach
    void disconnect() {
        observer.close();
    }

    @Test
    void theAnswerOfAnotherMemberDoesNotCount() {
        Answer answer = ask(
                Optional.empty(),
                heard -> heard.statusFailure()
                        .orElse("")
                        .startsWith(
                                "member " + new MemberId(cluster.createMember(0).id()).hex() + " responds at "),
                cluster.createMember(0).clientUrl());

        assertEquals(Optional.empty(), answer.status());
    }

    /** Even if one of the URLs cannot be asked at all. */
    @Test
    void eachClientUrlIsTriedUntilTheMemberAnswers() {
        URI socket = URI.create("unix:///run/etcd.sock");
        URI deaf = URI.create("http://127.0.0.1:1");
        URI right = cluster.createMember(1).clientUrl();
        Answer answer = ask(
                Optional.empty(),
                MemberAnswersIT::isConfirmed,
                socket,
                deaf,
                cluster.createMember(0).clientUrl(),
                right);
        assertEquals(Optional.of(right), answer.endpoint());
        assertEquals(second, answer.status().orElseThrow().memberId());
        assertEquals(Optional.empty(), answer.statusFailure());
        assertEquals(3, answer.list().orElseThrow().members().size());
        ask(Optional.empty(), told -> told.statusFailure().orElse("").startsWith("unix:///run/etcd.sock: "), socket);
    }

    @Test
    void theAnswerOfAMemberOfAnotherClusterDoesNotCount() {
        URI right = cluster.createMember(1).clientUrl();
        ClusterId own = ask(Optional.empty(), MemberAnswersIT::isConfirmed, right)
                .status()
                .orElseThrow()
                .clusterId();

        ask(Optional.of(own), MemberAnswersIT::isConfirmed, right);
        Answer foreign = ask(
                Optional.of(new ClusterId(own.value() + 1)),
                answer -> answer.statusFailure().orElse("").contains("responds at"),
                right);

        assertEquals(Optional.empty(), foreign.status());
        assertEquals(Optional.empty(), foreign.list());
        assertEquals(
                Optional.of("member " + second.hex() + " of another cluster (" + own.hex() + ") responds at " + right),
                foreign.statusFailure());
    }

    private static boolean isConfirmed(Answer answer) {
        return answer.confirmedList().isPresent();
    }

    /** Asks again until the machine is not too busy for the expected answer. */
    private Answer ask(Optional<ClusterId> recorded, Predicate<Answer> expected, URI... endpoints) {
        return Await.until(
                "that answer",
                SOON,
                () -> observer.probe()
                        .ask(
                                new Question(Optional.of(second), List.of(endpoints)),
                                recorded,
                                Deadline.after(SOON, System::nanoTime)),
                expected);
    }
}
