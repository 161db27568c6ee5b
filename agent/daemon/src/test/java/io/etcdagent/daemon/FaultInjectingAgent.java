package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.TestAgent;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * An agent that supports fault injection. Its operations can be suspended at {@link FaultPoints}: before and after each
 * checkpoint, and before and after etcd is stopped or started. Its monotonic clock can be advanced.
 *
 * <p>The fault points are files in the directory of the control socket. The environment variable {@code
 * GATE_TIMEOUT_SECONDS} overrides how long a rollout waits for a failed gate.
 */
public final class FaultInjectingAgent {

    /** Runs the agent in a separate process, which a test can kill. */
    public static final AgentProgram PROGRAM = new AgentProgram(FaultInjectingAgent.class.getName(), Map.of());

    private FaultInjectingAgent() {}

    public static void main(String[] arguments) throws InterruptedException {
        Map<String, String> environment = System.getenv();
        System.exit(Main.run(arguments, environment, System.out, System.err, createPlatform(environment)));
    }

    /** Stops an agent and starts it again as {@link #PROGRAM}. */
    public static void restartAsProcess(TestAgent agent) {
        agent.terminate();
        agent.start(PROGRAM);
        agent.awaitReady();
    }

    static Platform createPlatform(Map<String, String> environment) {
        return new FaultInjectingPlatform(
                environment,
                new FaultPoints(Path.of(environment.get("ETCD_AGENT_SOCKET")).resolveSibling(".")),
                Optional.ofNullable(environment.get("GATE_TIMEOUT_SECONDS"))
                        .map(Long::parseLong)
                        .map(Duration::ofSeconds));
    }

    private static final class FaultInjectingPlatform extends ChildProcessPlatform {

        private final FaultPoints points;
        private final Optional<Duration> gateTimeout;

        FaultInjectingPlatform(Map<String, String> environment, FaultPoints points, Optional<Duration> gateTimeout) {
            super(environment);
            this.points = points;
            this.gateTimeout = gateTimeout;
        }

        @Override
        EtcdUnit createUnit(AgentConfig config, StateDirectory state) throws IOException, UnitException {
            return new FaultInjectingUnit(super.createUnit(config, state), points);
        }

        @Override
        OperationStore createOperationStore(StateDirectory state) {
            return new FaultInjectingStore(super.createOperationStore(state), points);
        }

        @Override
        protected Time time() {
            return new FakeTime(() -> System.nanoTime() + points.clockOffset().toNanos());
        }

        /** Returns a short interval so that tests can wait for a measurement. */
        @Override
        Duration nodeCheckInterval() {
            return Duration.ofSeconds(3);
        }

        @Override
        Duration rolloutGateTimeout() {
            return gateTimeout.orElseGet(super::rolloutGateTimeout);
        }
    }

    /** Adds the fault points {@code PHASE.before} and {@code PHASE.after} around each checkpoint. */
    private record FaultInjectingStore(OperationStore delegate, FaultPoints points) implements OperationStore {

        @Override
        public Optional<OperationCheckpoint> read() throws OperationStoreException {
            return delegate.read();
        }

        @Override
        public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
            points.reach(checkpoint.phase().wireName() + ".before");
            delegate.write(checkpoint);
            points.reach(checkpoint.phase().wireName() + ".after");
        }
    }

    /**
     * Adds the fault points {@code etcd-stop.before}, {@code etcd-stop.after}, {@code etcd-start.before} and {@code
     * etcd-start.after}.
     */
    private record FaultInjectingUnit(EtcdUnit delegate, FaultPoints points) implements EtcdUnit {

        @Override
        public String name() {
            return delegate.name();
        }

        @Override
        public Spelling spelling() {
            return delegate.spelling();
        }

        @Override
        public UnitState state() throws UnitException {
            return delegate.state();
        }

        @Override
        public void stop(Duration timeout) throws UnitException {
            points.reach("etcd-stop.before");
            delegate.stop(timeout);
            points.reach("etcd-stop.after");
        }

        @Override
        public void start() throws UnitException {
            points.reach("etcd-start.before");
            delegate.start();
            points.reach("etcd-start.after");
        }

        @Override
        public List<String> logTail(int lines) throws UnitException {
            return delegate.logTail(lines);
        }

        @Override
        public List<String> invocationLog(int lines) throws UnitException {
            return delegate.invocationLog(lines);
        }

        @Override
        public List<String> invocationLog(String invocation, int lines) throws UnitException {
            return delegate.invocationLog(invocation, lines);
        }

        @Override
        public RescueTimer rescueTimer() {
            return delegate.rescueTimer();
        }
    }
}
