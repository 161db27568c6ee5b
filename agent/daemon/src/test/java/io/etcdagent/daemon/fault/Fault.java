package io.etcdagent.daemon.fault;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.Link;
import io.etcdagent.testkit.TestAgent;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** What happens to an agent, its member or the cluster while a restart is held at a point. */
enum Fault {

    /**
     * The agent is killed, and stays dead until its lease has expired. Then only the record keeps the others from
     * stopping members.
     */
    AGENT_KILLED {
        /** An agent that comes back does not continue the operation. It only starts what is down. */
        @Override
        Fate fate(Point point) {
            return switch (point.stage()) {
                case RUNNING, PAST_LAST_LOOK -> Fate.SPARED;
                case DOWN, STARTED, VERIFIED -> Fate.RESTARTED;
            };
        }

        @Override
        void strike(Trial trial) {
            trial.target().kill();
            trial.cluster().revokeLock(trial.target());
            trial.restartOfRival().ifPresent(Trial.Operation::awaitEnd);
            trial.target().start();
            trial.target().awaitResponding();
            trial.points().disarm();
        }
    },

    /**
     * The agent is frozen until its lease has expired, and continues at the worst moment: while another agent's member
     * is down, if that agent was able to restart it.
     */
    AGENT_FROZEN_RIVAL_DOWN {
        @Override
        Fate fate(Point point) {
            if (!point.beforeLastLook()) {
                return Fate.RESTARTED;
            }
            return point.inQueue() ? Fate.SPARED : Fate.EITHER;
        }

        @Override
        void strike(Trial trial) {
            trial.target().freeze();
            trial.cluster().revokeLock(trial.target());
            trial.passLease();
            FaultPoints rivals = FaultPoints.of(trial.rival());
            rivals.arm(Point.ETCD_STOP_AFTER.word());
            Optional<Trial.Operation> rival = trial.restartOfRival();
            rival.ifPresent(asked -> trial.await(
                    "the rival is as far as it gets", () -> rivals.isReached() || asked.endedOrWaitsForLock()));
            // It continues exactly where it was frozen.
            trial.points().disarm();
            trial.target().thaw();
            trial.await(
                    "the agent that was frozen has done what it does",
                    () -> trial.operation().endedOrWaitsForLock() || !trial.etcdBeforeRuns());
            rivals.disarm();
            trial.operation().awaitEnd();
            rival.ifPresent(Trial.Operation::awaitEnd);
        }
    },

    /** The agent cannot reach any member, not even its own, until its lease has expired. */
    CUT_OFF_FROM_ETCD {
        @Override
        Fate fate(Point point) {
            return point.beforeLastLook() && point.inQueue() ? Fate.SPARED : onlyForwardPastLastLook(point);
        }

        @Override
        void strike(Trial trial) {
            List<Link> links = trial.cluster().agents().links(trial.target());
            trial.cluster().revokeLock(trial.target());
            links.forEach(Link::blackhole);
            trial.passLease();
            trial.points().disarm();
            trial.await(
                    "the agent sees that it is cut off",
                    () -> !trial.target()
                            .client()
                            .freshHealth()
                            .cluster()
                            .reasons()
                            .isEmpty());
            links.forEach(Link::restore);
            trial.operation().awaitEnd();
        }
    },

    /** The operator cancels the restart while another agent waits for the lock. */
    CANCELLED {
        /** Only where there is something to undo. */
        @Override
        boolean strikesAt(Point point) {
            return point.beforeLastLook() && point.recorded();
        }

        @Override
        Fate fate(Point point) {
            return Fate.SPARED;
        }

        /** The next agent in the queue must not get the lock while the record still exists, or it would be refused. */
        @Override
        void strike(Trial trial) {
            Trial.Operation next = trial.restartOfRival().orElseThrow();
            next.awaitEndOrWaitForLock();
            trial.await("the restart is cancelled", () -> {
                trial.target().client().cancelOperation(trial.operation().id());
                return true;
            });
            trial.points().releaseUntil(trial.point().word().replace("after", "before"));
            trial.points().awaitReached();
            trial.await("it is known who holds the lock", () -> {
                trial.require(
                        trial.cluster().queues(trial.target()),
                        "the lock was passed on before the restart that was cancelled was undone");
                return true;
            });
            trial.points().disarm();
            trial.operation().awaitEnd();
            trial.require(
                    next.awaitEnd().state() == OperationState.SUCCEEDED,
                    "the next in the queue did not get its turn: " + next.view());
        }
    },

    /** The target's etcd crashes. */
    LOCAL_ETCD_KILLED {
        @Override
        boolean strikesAt(Point point) {
            return point.stage() != Point.Stage.DOWN;
        }

        /** After a crash there may be nothing left to stop. */
        @Override
        Fate fate(Point point) {
            return switch (point.stage()) {
                case RUNNING -> Fate.SPARED;
                case PAST_LAST_LOOK -> Fate.EITHER;
                case DOWN, STARTED, VERIFIED -> Fate.RESTARTED;
            };
        }

        /**
         * An operation that starts etcd must start it again. After any other operation, a crash is left to the
         * operator.
         */
        @Override
        void strike(Trial trial) {
            trial.target().killEtcd(trial.observer());
            trial.points().disarm();
            trial.operation().awaitEnd();
            if (trial.point().beforeLastLook() || trial.point().stage() == Point.Stage.VERIFIED) {
                trial.startMember(trial.target());
            }
        }
    },

    /** Another member's etcd crashes, and an operator starts it some time later. */
    ANOTHER_MEMBER_CRASHES {
        @Override
        Fate fate(Point point) {
            return point.beforeLastLook() ? Fate.SPARED : Fate.RESTARTED;
        }

        @Override
        void strike(Trial trial) {
            trial.rival().killEtcd(trial.observer());
            trial.points().disarm();
            // Without the rival's member there may be no quorum, and then the operation cannot end.
            trial.await(
                    "the operation ended, or has started its etcd again",
                    () -> trial.operation().ended() || trial.runsAnotherEtcd());
            trial.startMember(trial.rival());
            trial.operation().awaitEnd();
        }
    },

    /** The target becomes the leader if it can; otherwise another member does. */
    LEADER_MOVES {
        @Override
        Fate fate(Point point) {
            return onlyForwardPastLastLook(point);
        }

        @Override
        void strike(Trial trial) {
            // A member that was just started may not be able to lead yet.
            boolean running = trial.point().compareTo(Point.ETCD_STOP_AFTER) < 0;
            trial.await("leadership has moved", () -> {
                TestAgent leader = trial.cluster().agents().leaderByMetrics();
                TestAgent next = running && leader != trial.target()
                        ? trial.target()
                        : trial.others().stream()
                                .filter(other -> other != leader)
                                .findFirst()
                                .orElseThrow();
                trial.cluster().moveLeader(leader, next);
                return next.isLeader();
            });
            trial.points().disarm();
            trial.operation().awaitEnd();
        }
    };

    /** What must have happened to the target's etcd. */
    enum Fate {
        /** No agent has stopped it. */
        SPARED,
        /** It was stopped once, and another run of it serves. */
        RESTARTED,
        /** Both are correct: it depends on what the agent sees first. */
        EITHER
    }

    String word() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Whether the fault makes a difference at that point. */
    boolean strikesAt(Point point) {
        return true;
    }

    abstract Fate fate(Point point);

    /**
     * Causes the fault, lets the operation continue, and removes the fault. After that, the agents finish everything
     * without help from the test.
     */
    abstract void strike(Trial trial);

    private static Fate onlyForwardPastLastLook(Point point) {
        return point.beforeLastLook() ? Fate.EITHER : Fate.RESTARTED;
    }
}
