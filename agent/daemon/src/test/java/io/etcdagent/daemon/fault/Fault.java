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
        Expectation expectation(InjectionPoint point) {
            return switch (point.stage()) {
                case RUNNING, PAST_RECHECK -> Expectation.NOT_STOPPED;
                case DOWN, STARTED, VERIFIED -> Expectation.RESTARTED;
            };
        }

        @Override
        void inject(FaultScenario trial) {
            trial.target().kill();
            trial.cluster().revokeLock(trial.target());
            trial.restartPeer().ifPresent(FaultScenario.SubmittedOperation::awaitFinished);
            trial.target().start();
            trial.target().awaitResponding();
            trial.points().disarm();
        }
    },

    /**
     * The agent is frozen until its lease has expired, and continues at the worst moment: while another agent's member
     * is down, if that agent was able to restart it.
     */
    AGENT_FROZEN_PEER_DOWN {
        @Override
        Expectation expectation(InjectionPoint point) {
            if (!point.isBeforeRecheck()) {
                return Expectation.RESTARTED;
            }
            return point.isInLockQueue() ? Expectation.NOT_STOPPED : Expectation.EITHER;
        }

        @Override
        void inject(FaultScenario trial) {
            trial.target().freeze();
            trial.cluster().revokeLock(trial.target());
            trial.advanceClockPastLease();
            FaultPoints peerPoints = FaultPoints.of(trial.peer());
            peerPoints.arm(InjectionPoint.ETCD_STOP_AFTER.id());
            Optional<FaultScenario.SubmittedOperation> peerRestart = trial.restartPeer();
            peerRestart.ifPresent(operation -> trial.await(
                    "the rival is as far as it gets", () -> peerPoints.isReached() || operation.isFinishedOrQueued()));
            // It continues exactly where it was frozen.
            trial.points().disarm();
            trial.target().thaw();
            trial.await(
                    "the agent that was frozen has done what it does",
                    () -> trial.operation().isFinishedOrQueued() || !trial.isOriginalEtcdRunning());
            peerPoints.disarm();
            trial.operation().awaitFinished();
            peerRestart.ifPresent(FaultScenario.SubmittedOperation::awaitFinished);
        }
    },

    /** The agent cannot reach any member, not even its own, until its lease has expired. */
    AGENT_PARTITIONED {
        @Override
        Expectation expectation(InjectionPoint point) {
            return point.isBeforeRecheck() && point.isInLockQueue()
                    ? Expectation.NOT_STOPPED
                    : restartedIfPastRecheck(point);
        }

        @Override
        void inject(FaultScenario trial) {
            List<Link> links = trial.cluster().agents().links(trial.target());
            trial.cluster().revokeLock(trial.target());
            links.forEach(Link::blackhole);
            trial.advanceClockPastLease();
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
            trial.operation().awaitFinished();
        }
    },

    /** The operator cancels the restart while another agent waits for the lock. */
    CANCELED {
        /** Only where there is something to undo. */
        @Override
        boolean isApplicableAt(InjectionPoint point) {
            return point.isBeforeRecheck() && point.hasDisruptionRecord();
        }

        @Override
        Expectation expectation(InjectionPoint point) {
            return Expectation.NOT_STOPPED;
        }

        /** The next agent in the queue must not get the lock while the record still exists, or it would be refused. */
        @Override
        void inject(FaultScenario trial) {
            FaultScenario.SubmittedOperation next = trial.restartPeer().orElseThrow();
            next.awaitFinishedOrQueued();
            trial.await("the restart is cancelled", () -> {
                trial.target().client().cancelOperation(trial.operation().id());
                return true;
            });
            trial.points().releaseUntil(trial.point().id().replace("after", "before"));
            trial.points().awaitReached();
            trial.await("it is known who holds the lock", () -> {
                trial.require(
                        trial.cluster().isInLockQueue(trial.target()),
                        "the lock was passed on before the restart that was cancelled was undone");
                return true;
            });
            trial.points().disarm();
            trial.operation().awaitFinished();
            trial.require(
                    next.awaitFinished().state() == OperationState.SUCCEEDED,
                    "the next in the queue did not get its turn: " + next.view());
        }
    },

    /** The target's etcd crashes. */
    LOCAL_ETCD_KILLED {
        @Override
        boolean isApplicableAt(InjectionPoint point) {
            return point.stage() != InjectionPoint.Stage.DOWN;
        }

        /** After a crash there may be nothing left to stop. */
        @Override
        Expectation expectation(InjectionPoint point) {
            return switch (point.stage()) {
                case RUNNING -> Expectation.NOT_STOPPED;
                case PAST_RECHECK -> Expectation.EITHER;
                case DOWN, STARTED, VERIFIED -> Expectation.RESTARTED;
            };
        }

        /**
         * An operation that starts etcd must start it again. After any other operation, a crash is left to the
         * operator.
         */
        @Override
        void inject(FaultScenario trial) {
            trial.target().killEtcd(trial.observer());
            trial.points().disarm();
            trial.operation().awaitFinished();
            if (trial.point().isBeforeRecheck() || trial.point().stage() == InjectionPoint.Stage.VERIFIED) {
                trial.startMember(trial.target());
            }
        }
    },

    /** Another member's etcd crashes, and an operator starts it some time later. */
    PEER_ETCD_KILLED {
        @Override
        Expectation expectation(InjectionPoint point) {
            return point.isBeforeRecheck() ? Expectation.NOT_STOPPED : Expectation.RESTARTED;
        }

        @Override
        void inject(FaultScenario trial) {
            trial.peer().killEtcd(trial.observer());
            trial.points().disarm();
            // Without the rival's member there may be no quorum, and then the operation cannot end.
            trial.await(
                    "the operation ended, or has started its etcd again",
                    () -> trial.operation().isFinished() || trial.isEtcdRestarted());
            trial.startMember(trial.peer());
            trial.operation().awaitFinished();
        }
    },

    /** The target becomes the leader if it can; otherwise another member does. */
    LEADER_MOVED {
        @Override
        Expectation expectation(InjectionPoint point) {
            return restartedIfPastRecheck(point);
        }

        @Override
        void inject(FaultScenario trial) {
            // A member that was just started may not be able to lead yet.
            boolean running = trial.point().compareTo(InjectionPoint.ETCD_STOP_AFTER) < 0;
            trial.await("leadership has moved", () -> {
                TestAgent leader = trial.cluster().agents().leaderByMetrics();
                TestAgent next = running && leader != trial.target()
                        ? trial.target()
                        : trial.peers().stream()
                                .filter(agent -> agent != leader)
                                .findFirst()
                                .orElseThrow();
                trial.cluster().moveLeader(leader, next);
                return next.isLeader();
            });
            trial.points().disarm();
            trial.operation().awaitFinished();
        }
    };

    /** What must have happened to the target's etcd. */
    enum Expectation {
        /** No agent has stopped it. */
        NOT_STOPPED,
        /** It was stopped once, and another run of it serves. */
        RESTARTED,
        /** Both are correct: it depends on what the agent sees first. */
        EITHER
    }

    String id() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Whether the fault makes a difference at that point. */
    boolean isApplicableAt(InjectionPoint point) {
        return true;
    }

    abstract Expectation expectation(InjectionPoint point);

    /**
     * Causes the fault, lets the operation continue, and removes the fault. After that, the agents finish everything
     * without help from the test.
     */
    abstract void inject(FaultScenario trial);

    private static Expectation restartedIfPastRecheck(InjectionPoint point) {
        return point.isBeforeRecheck() ? Expectation.EITHER : Expectation.RESTARTED;
    }
}
