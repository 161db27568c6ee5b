package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.storage.ReadAccess;
import io.etcdagent.daemon.unit.DetachedProcesses.ProcessRef;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Runs steps as child processes of the agent and as its user, for machines without systemd. Do not use this in an agent
 * that is a systemd service: when the service is stopped, systemd ends all processes of its control group.
 */
public final class ChildProcessHooks implements Hooks {

    /** The most that one call reads from the output. */
    private static final int MOST_BYTES = 64 << 10;

    private final HookDirectory files;
    private final DetachedProcesses processes;
    private final Path output;

    /**
     * @param directory the directory of the steps; it and the steps must belong to root or to the agent's user
     * @param stateDirectory the agent's state directory, created if needed
     */
    public ChildProcessHooks(Path directory, Path stateDirectory) throws UnitException {
        try {
            Path state = Files.createDirectories(stateDirectory).toRealPath();
            int agent = ReadAccess.effectiveUid();
            this.files = new HookDirectory(directory.toAbsolutePath(), agent == 0 ? Set.of(0) : Set.of(0, agent));
            this.processes = new DetachedProcesses("the step", "STEP_BY_ETCD_AGENT_IN", state);
            this.output = state.resolve("between.output");
        } catch (IOException e) {
            throw new UnitException("the state directory " + stateDirectory + " cannot be used: " + e, e);
        }
    }

    @Override
    public Optional<String> blocker(String name) {
        return files.blocker(name);
    }

    @Override
    public RunningHook start(String name) throws UnitException {
        Optional<String> obstacle = blocker(name);
        if (obstacle.isPresent()) {
            throw new UnitException(obstacle.get());
        }
        try {
            List<ProcessRef> running = processes.findRunning();
            if (!running.isEmpty()) {
                throw new UnitException("an earlier step is still running; see 'ps -o pid,user,stat,cmd -p "
                        + running.get(0).pid() + "'");
            }
            Files.deleteIfExists(output);
            Path file = files.directory().resolve(name);
            return new DirectStep(name, Optional.of(processes.start(file, Path.of("/"), Map.of(), output)));
        } catch (IOException e) {
            throw new UnitException("the step " + name + " cannot be started: " + e.getMessage(), e);
        }
    }

    /** {@inheritDoc} A step that has ended is not found: only the process that started it knows its result. */
    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        RunningHook step = new DirectStep(name, Optional.empty());
        return step.result().isPresent() ? Optional.empty() : Optional.of(step);
    }

    private final class DirectStep implements RunningHook {

        private final String name;
        private final Optional<ProcessRef> child;
        private long position;

        /** @param child empty if an earlier process of the agent started the step */
        DirectStep(String name, Optional<ProcessRef> child) {
            this.name = name;
            this.child = child;
        }

        @Override
        public String name() {
            return name;
        }

        /** {@inheritDoc} An incomplete line is held back until the rest of it comes, or the step has ended. */
        @Override
        public List<String> readNewLines() throws UnitException {
            boolean complete = result().isPresent();
            try (RandomAccessFile file = new RandomAccessFile(output.toFile(), "r")) {
                file.seek(position);
                byte[] bytes = new byte[MOST_BYTES];
                int length = Math.max(0, file.read(bytes));
                int whole = length;
                while (whole > 0 && bytes[whole - 1] != '\n') {
                    whole--;
                }
                boolean all = length < MOST_BYTES ? complete : whole == 0;
                int told = all ? length : whole;
                position += told;
                return new String(bytes, 0, told, StandardCharsets.UTF_8)
                        .lines()
                        .map(Hooks::sanitize)
                        .toList();
            } catch (IOException e) {
                throw new UnitException(
                        "the output of the step " + name + ", " + output + ", cannot be read: " + e.getMessage(), e);
            }
        }

        @Override
        public Optional<HookResult> result() throws UnitException {
            try {
                if (child.isPresent()
                        ? child.get().isRunning()
                        : !processes.findRunning().isEmpty()) {
                    return Optional.empty();
                }
            } catch (IOException e) {
                throw new UnitException(
                        "it is not known whether the step " + name + " is still running: " + e.getMessage(), e);
            }
            int exit = child.flatMap(ProcessRef::exitStatus).orElse(-1);
            if (exit == 0) {
                return Optional.of(new HookResult(true, "exit status 0"));
            }
            String words = exit < 0
                    ? "exit status unknown, because the agent was restarted meanwhile"
                    : "exit status " + exit + (exit > 128 ? ", for a process ended by signal " + (exit - 128) : "");
            return Optional.of(new HookResult(false, words + " (output: " + output + ")"));
        }

        @Override
        public void stop(Duration deadline) throws UnitException {
            try {
                processes.terminate(child, deadline);
            } catch (IOException e) {
                throw new UnitException("the step " + name + " was not stopped: " + e.getMessage(), e);
            }
        }
    }
}
