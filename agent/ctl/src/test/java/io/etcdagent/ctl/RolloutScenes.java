package io.etcdagent.ctl;

import static io.etcdagent.ctl.Samples.ENDED;
import static io.etcdagent.ctl.Samples.OPEN;
import static io.etcdagent.ctl.Samples.OVERRIDDEN;
import static io.etcdagent.ctl.Samples.SHUT;
import static io.etcdagent.ctl.Samples.SOFT;
import static io.etcdagent.ctl.Samples.member;
import static io.etcdagent.ctl.Samples.paused;
import static io.etcdagent.ctl.Samples.plan;
import static io.etcdagent.ctl.Samples.rollout;
import static io.etcdagent.ctl.Scene.REFUSED;
import static io.etcdagent.ctl.Scene.conflict;
import static io.etcdagent.ctl.Scene.mistakes;
import static io.etcdagent.ctl.Scene.problem;
import static io.etcdagent.ctl.Scene.scene;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static io.etcdagent.protocol.client.FakeAgent.lines;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.RolloutsView;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.util.List;
import java.util.stream.Stream;

/** Scenes of commands that start, watch and change rollouts. */
final class RolloutScenes {

    private static final RolloutMemberView DONE = member(1, RolloutMemberState.SUCCEEDED, Phase.CLEANUP, "");
    private static final RolloutMemberView FAILED = member(
            2,
            RolloutMemberState.FAILED,
            Phase.VERIFY,
            "etcd is down",
            List.of("{\"level\":\"info\"}", "panic: \u001b[31mno space\u001b[m"),
            OPEN,
            SHUT);
    private static final RolloutMemberView PENDING = member(3, RolloutMemberState.PENDING, null, "");
    private static final RolloutMemberView SKIPPED =
            member(4, RolloutMemberState.SKIPPED, null, "it already runs etcd 3.5.21");
    private static final RolloutMemberView STARTING = restarting(2);
    private static final RolloutMemberView BACK = member(2, RolloutMemberState.SUCCEEDED, Phase.CLEANUP, "");
    private static final RolloutMemberView LAST = member(3, RolloutMemberState.SUCCEEDED, Phase.CLEANUP, "");

    private static final RolloutView ROLLING = rollout(RolloutState.RUNNING, "", STARTING, PENDING);
    private static final RolloutView ROLLED = rollout(RolloutState.SUCCEEDED, "", BACK, DONE);
    private static final RolloutPause BY_HAND = new RolloutPause("uid 0", "the pager went off", ENDED);
    private static final RolloutView PAUSED = paused(BY_HAND, DONE, FAILED, PENDING);
    private static final RolloutView FAILURE = paused(
            new RolloutPause("the agents, because of a failure", "etcd-2 (2f) failed: etcd is down", ENDED), FAILED);

    private static final Script DECLARED = json(202, ROLLING);

    private RolloutScenes() {}

    static Stream<Scene> all() {
        return Stream.of(rollingRestart(), asked(), planned(), defragment(), status(), watch(), changes())
                .flatMap(scenes -> scenes);
    }

    private static Stream<Scene> rollingRestart() {
        return Stream.of(
                // Into a pipe, a waiting member gets one line that says what it waits for, not one for each new
                // message.
                scene(
                        "rolling-restart -y --reason 'new certificates'",
                        DECLARED,
                        lines(
                                waiting(Phase.CHECK, "waiting for others-healthy: 9000 behind", SHUT),
                                waiting(Phase.CHECK, "waiting for others-healthy: 12 behind", SHUT),
                                ROLLING,
                                waiting(Phase.VERIFY, "waiting for no-alarm", SOFT),
                                Samples.noted(
                                        "etcd-4 joined the cluster later and is not part of this rollout",
                                        BACK,
                                        PENDING),
                                ROLLED)),
                // Three members that all succeed take eight lines.
                scene(
                        "rolling-restart -y",
                        DECLARED,
                        lines(
                                ROLLING,
                                rollout(RolloutState.RUNNING, "", BACK, restarting(3)),
                                rollout(RolloutState.RUNNING, "", BACK, LAST, restarting(1)),
                                rollout(RolloutState.SUCCEEDED, "", BACK, LAST, DONE))),
                scene("rolling-restart -y -o json", DECLARED, lines(ROLLING, ROLLED)),
                scene("rolling-restart -y", DECLARED, lines(FAILURE)),
                scene(
                        "rolling-restart -y",
                        DECLARED,
                        lines(rollout(
                                RolloutState.FAILED, "ended, but etcd-2 (2f) failed: etcd is down", DONE, FAILED))),
                scene(
                        "rolling-restart -y",
                        DECLARED,
                        lines(Samples.ordered("r-1", RolloutState.ABORTED, DONE, FAILED, PENDING, SKIPPED))),
                scene("rolling-restart -y", DECLARED, lines(Samples.as("r-2", ROLLED))),
                scene("rolling-restart -y", REFUSED),
                scene("rolling-restart -y --detach", DECLARED),
                scene("rolling-restart -y --detach --window 'Sat 02:00-05:00'", DECLARED),
                scene("rolling-restart -y --detach -o json", DECLARED),
                scene(
                        "rolling-restart -y --members 'etcd-1, 2f' --if-version-older-than 3.5.21"
                                + " --failure-budget 2 --hook upgrade --settle 10s",
                        json(202, ROLLED),
                        lines(ROLLED)));
    }

    private static RolloutView waiting(Phase phase, String words, GateView gate) {
        return rollout(RolloutState.RUNNING, "", member(2, RolloutMemberState.RUNNING, phase, words, gate), PENDING);
    }

    private static RolloutMemberView restarting(int number) {
        return member(number, RolloutMemberState.RUNNING, Phase.START, "starting etcd");
    }

    private static Stream<Scene> asked() {
        Script plan = json(
                202,
                plan(
                        RolloutKind.RESTART,
                        List.of(OPEN),
                        PENDING,
                        ROLLED.members().get(1),
                        SKIPPED));
        Script step = json(202, Samples.ordered("r-1", RolloutState.PLANNED, PENDING, SKIPPED));
        Script shut = json(202, plan(RolloutKind.RESTART, List.of(OPEN, SHUT), PENDING));
        return Stream.concat(
                Stream.of(
                        scene("rolling-restart --members etcd-3,1f", plan, DECLARED, lines(ROLLED))
                                .typing("y"),
                        scene("rolling-restart --hook upgrade", step).typing(""),
                        scene("rolling-restart", shut).typing("y")),
                mistakes(
                        "rolling-restart",
                        "rolling-restart -y --members=",
                        "rolling-restart -y --members ,",
                        "rolling-restart --dry-run --detach"));
    }

    private static Stream<Scene> planned() {
        RolloutMemberView follower = member(1, RolloutMemberState.PENDING, null, "follower");
        RolloutMemberView leader = member(3, RolloutMemberState.PENDING, null, "last, because it is the leader now");
        return Stream.of(
                scene(
                        "rolling-restart --dry-run",
                        json(202, plan(RolloutKind.RESTART, List.of(OPEN), follower, leader, SKIPPED))),
                scene("rolling-restart --dry-run", json(202, plan(RolloutKind.RESTART, List.of(OPEN, SHUT), follower))),
                scene(
                        "defragment --cluster --dry-run",
                        json(202, plan(RolloutKind.DEFRAGMENT, List.of(OVERRIDDEN), follower))));
    }

    private static Stream<Scene> defragment() {
        Script plan = json(202, plan(RolloutKind.DEFRAGMENT, List.of(OPEN), PENDING));
        Script begun = json(202, Samples.defragmentation(RolloutState.RUNNING, PENDING));
        return Stream.concat(
                Stream.of(
                        scene(
                                        "defragment --cluster --reason 'after the cleanup'",
                                        plan,
                                        begun,
                                        lines(
                                                Samples.defragmentation(RolloutState.RUNNING, PENDING),
                                                Samples.defragmentation(
                                                        RolloutState.SUCCEEDED,
                                                        Samples.defragmented(1, 40 << 20, 28 << 20),
                                                        Samples.defragmented(2, 40 << 20, 41 << 20),
                                                        SKIPPED)))
                                .typing("yes"),
                        scene(
                                "defragment --cluster -y",
                                begun,
                                lines(Samples.defragmentation(RolloutState.FAILED, DONE, FAILED))),
                        scene("defragment --cluster", json(202, plan(RolloutKind.DEFRAGMENT, List.of(SHUT), PENDING)))
                                .typing("y")),
                mistakes(
                        "defragment --cluster",
                        "defragment --cluster -y --allow-outage",
                        "defragment --cluster -y --override no-alarm --reason why"));
    }

    private static Stream<Scene> status() {
        String evil = "\u001b]0;x\u0007";
        RolloutView hostile = new RolloutView(
                evil,
                RolloutKind.RESTART,
                RolloutState.PAUSED,
                evil,
                evil,
                evil,
                evil,
                null,
                evil,
                2000,
                1,
                evil,
                null,
                new RolloutPause(evil, evil, evil),
                List.of(evil),
                List.of(),
                List.of(
                        member(1, RolloutMemberState.RUNNING, Phase.STOP, evil),
                        member(2, RolloutMemberState.FAILED, Phase.STOP, evil, List.of(evil))),
                0,
                null);
        return Stream.of(
                scene(
                        "rollout",
                        json(rollout(
                                RolloutState.RUNNING,
                                "",
                                DONE,
                                SKIPPED,
                                member(
                                        2,
                                        RolloutMemberState.RUNNING,
                                        Phase.VERIFY,
                                        "waiting for the start gates",
                                        OPEN,
                                        SHUT,
                                        SOFT),
                                PENDING))),
                scene(
                        "rollout",
                        json(rollout(
                                RolloutState.RUNNING,
                                "",
                                member(
                                        1,
                                        RolloutMemberState.RUNNING,
                                        Phase.CHECK,
                                        "waiting for others-healthy: etcd-3 does not answer",
                                        SHUT),
                                member(
                                        2,
                                        RolloutMemberState.FAILED,
                                        Phase.CHECK,
                                        "it did not become healthy in time",
                                        SHUT)))),
                scene("rollout", json(FAILURE)),
                scene("rollout", json(PAUSED)),
                scene("rollout", json(paused(new RolloutPause("uid 0", "", ENDED), STARTING, PENDING))),
                scene("rollout", json(Samples.ordered("r-1", RolloutState.SUCCEEDED, DONE))),
                scene(
                        "rollout",
                        json(Samples.noted("etcd-4 joined the cluster later and is not part of this rollout", DONE))),
                scene("rollout", json(hostile)),
                scene("rollout status", problem(404, "urn:x", "Not found", "this cluster has never had a rollout")),
                scene(
                        "rollout history",
                        json(new RolloutsView(List.of(
                                Samples.as("r-2", Samples.defragmentation(RolloutState.RUNNING, PENDING)),
                                Samples.ordered("r-1", RolloutState.FAILED, DONE, FAILED, SKIPPED),
                                Samples.as("r-0", rollout(RolloutState.ABORTED, "", PENDING)),
                                hostile)))),
                scene("rollout history", json(new RolloutsView(List.of()))));
    }

    private static Stream<Scene> watch() {
        RolloutView bringsBack = paused(BY_HAND, STARTING);
        RolloutView givenUp = rollout(RolloutState.ABORTED, "aborted by uid 0", STARTING);
        return Stream.of(
                scene("rollout watch", json(ROLLING), lines(ROLLED)),
                // The command does not wait for a rollout that is at rest.
                scene("rollout watch", json(PAUSED), lines(PAUSED)),
                scene("rollout watch -o json", json(PAUSED), lines(PAUSED)),
                // A rollout that is paused or aborted is watched until its member is back.
                scene("rollout watch", json(bringsBack), lines(ROLLING, bringsBack, paused(BY_HAND, BACK))),
                scene(
                        "rollout watch",
                        json(givenUp),
                        lines(givenUp, rollout(RolloutState.ABORTED, "aborted by uid 0", BACK))));
    }

    private static Stream<Scene> changes() {
        return Stream.concat(
                Stream.of(
                        scene("rollout pause --reason 'the pager went off'", json(ROLLING), json(PAUSED)),
                        scene("rollout resume -o json", json(PAUSED), json(ROLLING)),
                        scene("rollout abort", json(PAUSED), json(rollout(RolloutState.ABORTED, "", DONE, PENDING))),
                        scene("rollout abort", json(ROLLED), conflict("r-1 has already succeeded"))),
                mistakes(
                        "rollout --reason why",
                        "rollout watch --reason why",
                        "rollout history -y",
                        "rollout pause -y",
                        "rollout stop"));
    }
}
