package io.etcdagent.daemon.fault;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.Link;
import io.etcdagent.testkit.TestAgent;
import java.util.List;
import java.util.Locale;

/** A fault that is injected while a restart is suspended at an {@link InjectionPoint}. */
enum Fault {

    /** The agent is killed and its lease expires, so only the disruption record blocks other restarts. */
    AGENT_KILLED {
        /** A restarted agent does not resume the operation. Its only action is to start etcd if etcd is down. */
        @Override
        Expectation expectation(InjectionPoint point) {
            return switch (point.stage()) {
                case RUNNING, PAST_RECHECK -> Expectation.NOT_STOPPED;
                case DOWN, STARTED, VERIFIED -> Expectation.RESTARTED;
            };
        }

        @Override
        void inject(FaultScenario scenario) {
            scenario.target().kill();
            scenario.cluster().revokeLock(scenario.target());
            scenario.restartPeer().awaitFinished();
            scenario.target().start();
            scenario.target().awaitResponding();
            scenario.points().disarm();
            scenario.awaitCrashRecovery();
        }
    },

    /**
     * The agent is frozen until its lease expires. If a peer manages to stop its member during that time, the agent is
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
        void inject(FaultScenario scenario) {
            scenario.target().freeze();
            scenario.cluster().revokeLock(scenario.target());
            scenario.advanceClockPastLease();
            FaultPoints peerPoints = FaultPoints.of(scenario.peer());
            peerPoints.arm(InjectionPoint.ETCD_STOP_AFTER.id());
            FaultScenario.SubmittedOperation peerRestart = scenario.restartPeer();
            scenario.await(
                    "the peer is suspended, finished or queued",
                    () -> peerPoints.isReached() || peerRestart.isFinishedOrQueued());
            // The agent resumes exactly where it was frozen.
            scenario.points().disarm();
            scenario.target().thaw();
            scenario.await(
                    "the thawed agent has stopped etcd, finished or queued",
                    () -> scenario.operation().isFinishedOrQueued() || !scenario.isOriginalEtcdRunning());
            peerPoints.disarm();
            scenario.operation().awaitFinished();
            peerRestart.awaitFinished();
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
        void inject(FaultScenario scenario) {
            List<Link> links = scenario.cluster().agents().links(scenario.target());
            scenario.cluster().revokeLock(scenario.target());
            links.forEach(Link::blackhole);
            scenario.advanceClockPastLease();
            scenario.points().disarm();
            scenario.await(
                    "the agent detects the partition",
                    () -> !scenario.target()
                            .client()
                            .freshHealth()
                            .cluster()
                            .reasons()
                            .isEmpty());
            links.forEach(Link::restore);
            scenario.operation().awaitFinished();
        }
    },

    /** The operator cancels the restart while another agent waits for the lock. */
    CANCELED {
        /** Applies only where the operation has a disruption record to remove. */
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
        void inject(FaultScenario scenario) {
            FaultScenario.SubmittedOperation next = scenario.restartPeer();
            next.awaitFinishedOrQueued();
            scenario.await("the restart is canceled", () -> {
                scenario.target().client().cancelOperation(scenario.operation().id());
                return true;
            });
            scenario.points().releaseUntil(scenario.point().id().replace("after", "before"));
            scenario.points().awaitReached();
            scenario.await("the lock queue is readable", () -> {
                scenario.require(
                        scenario.cluster().isInLockQueue(scenario.target()),
                        "the lock was released before the canceled restart was undone");
                return true;
            });
            scenario.points().disarm();
            scenario.operation().awaitFinished();
            scenario.require(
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

        /** If etcd crashes after the recheck, the agent may find it already stopped. */
        @Override
        Expectation expectation(InjectionPoint point) {
            return switch (point.stage()) {
                case RUNNING -> Expectation.NOT_STOPPED;
                case PAST_RECHECK -> Expectation.EITHER;
                case DOWN, STARTED, VERIFIED -> Expectation.RESTARTED;
            };
        }

        /**
         * The operation must restart etcd if it is past its recheck and has not verified the member yet. Otherwise the
         * operator starts the member.
         */
        @Override
        void inject(FaultScenario scenario) {
            scenario.target().killEtcd(scenario.observer());
            scenario.points().disarm();
            scenario.operation().awaitFinished();
            if (scenario.point().isBeforeRecheck() || scenario.point().stage() == InjectionPoint.Stage.VERIFIED) {
                scenario.startMember(scenario.target());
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
        void inject(FaultScenario scenario) {
            scenario.peer().killEtcd(scenario.observer());
            scenario.points().disarm();
            // The operation may be unable to finish while the peer is down, because there is no quorum.
            scenario.await(
                    "the operation has finished or restarted etcd",
                    () -> scenario.operation().isFinished() || scenario.isEtcdRestarted());
            scenario.startMember(scenario.peer());
            scenario.operation().awaitFinished();
        }
    },

    /** Leadership moves to the target if possible, and otherwise to a peer. */
    LEADER_MOVED {
        @Override
        Expectation expectation(InjectionPoint point) {
            return restartedIfPastRecheck(point);
        }

        @Override
        void inject(FaultScenario scenario) {
            // A member that was just started may not be able to lead yet.
            boolean running = scenario.point().compareTo(InjectionPoint.ETCD_STOP_AFTER) < 0;
            scenario.await("leadership has moved", () -> {
                TestAgent leader = scenario.cluster().agents().leaderByMetrics();
                TestAgent next = running && leader != scenario.target()
                        ? scenario.target()
                        : scenario.peers().stream()
                                .filter(agent -> agent != leader)
                                .findFirst()
                                .orElseThrow();
                scenario.cluster().moveLeader(leader, next);
                return next.isLeader();
            });
            scenario.points().disarm();
            scenario.operation().awaitFinished();
        }
    };

    /** The expected effect on the target's etcd. */
    enum Expectation {
        /** etcd was never stopped. */
        NOT_STOPPED,
        /** etcd was stopped exactly once, and a new process is serving. */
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
    abstract void inject(FaultScenario scenario);

    private static Expectation restartedIfPastRecheck(InjectionPoint point) {
        return point.isBeforeRecheck() ? Expectation.EITHER : Expectation.RESTARTED;
    }
}
