package io.etcdagent.daemon.fault;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.Link;
import io.etcdagent.testkit.TestAgent;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** A fault that is injected while a restart is suspended at an {@link InjectionPoint}. */
enum Fault {

    /** The agent is killed and its lease expires, so only the disruption record blocks other restarts. */
    AGENT_KILLED {
        /** A restarted agent does not resume the restart. It only starts etcd if that is down. */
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
     * The agent is frozen until its lease expires. If a peer manages to stop its own member meanwhile, the agent is
     * thawed while that member is down.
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
                    "the peer is suspended, finished or queued",
                    () -> peerPoints.isReached() || operation.isFinishedOrQueued()));
            // The agent resumes exactly where it was frozen.
            trial.points().disarm();
            trial.target().thaw();
            trial.await(
                    "the thawed agent has stopped etcd, finished or queued",
                    () -> trial.operation().isFinishedOrQueued() || !trial.isOriginalEtcdRunning());
            peerPoints.disarm();
            trial.operation().awaitFinished();
            peerRestart.ifPresent(FaultScenario.SubmittedOperation::awaitFinished);
        }
    },

    /** The agent is partitioned from all members, including its own, until its lease expires. */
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
                    "the agent detects the partition",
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
        /** Applies only where there is something to undo. */
        @Override
        boolean isApplicableAt(InjectionPoint point) {
            return point.isBeforeRecheck() && point.hasDisruptionRecord();
        }

        @Override
        Expectation expectation(InjectionPoint point) {
            return Expectation.NOT_STOPPED;
        }

        /** The next agent must not acquire the lock while the record still exists, or its restart would be refused. */
        @Override
        void inject(FaultScenario trial) {
            FaultScenario.SubmittedOperation next = trial.restartPeer().orElseThrow();
            next.awaitFinishedOrQueued();
            trial.await("the restart is canceled", () -> {
                trial.target().client().cancelOperation(trial.operation().id());
                return true;
            });
            trial.points().releaseUntil(trial.point().id().replace("after", "before"));
            trial.points().awaitReached();
            trial.await("the lock queue is readable", () -> {
                trial.require(
                        trial.cluster().isInLockQueue(trial.target()),
                        "the lock was released before the canceled restart was undone");
                return true;
            });
            trial.points().disarm();
            trial.operation().awaitFinished();
            trial.require(
                    next.awaitFinished().state() == OperationState.SUCCEEDED,
                    "the queued restart did not succeed: " + next.view());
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
         * An operation that is past its recheck and not yet verified must start etcd again. In all other cases the
         * operator has to.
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

    /** A peer's etcd crashes, and an operator starts it later. */
    PEER_ETCD_KILLED {
        @Override
        Expectation expectation(InjectionPoint point) {
            return point.isBeforeRecheck() ? Expectation.NOT_STOPPED : Expectation.RESTARTED;
        }

        @Override
        void inject(FaultScenario trial) {
            trial.peer().killEtcd(trial.observer());
            trial.points().disarm();
            // The operation may be unable to finish while the peer is down, because there is no quorum.
            trial.await(
                    "the operation has finished or restarted etcd",
                    () -> trial.operation().isFinished() || trial.isEtcdRestarted());
            trial.startMember(trial.peer());
            trial.operation().awaitFinished();
        }
    },

    /** Leadership moves to the target if possible, and otherwise to a peer. */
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

    /** The expected effect on the target's etcd. */
    enum Expectation {
        /** It was never stopped. */
        NOT_STOPPED,
        /** It was stopped exactly once, and a new process is serving. */
        RESTARTED,
        /** Either outcome is correct, depending on timing. */
        EITHER
    }

    String id() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Returns whether the fault has any effect at the given point. */
    boolean isApplicableAt(InjectionPoint point) {
        return true;
    }

    abstract Expectation expectation(InjectionPoint point);

    /** Injects the fault, resumes the operation, and removes the fault. The agents must then clean up on their own. */
    abstract void inject(FaultScenario trial);

    private static Expectation restartedIfPastRecheck(InjectionPoint point) {
        return point.isBeforeRecheck() ? Expectation.EITHER : Expectation.RESTARTED;
    }
}
