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

/** Runs hooks as child processes of the agent, for tests and the quickstart. See {@link ChildProcessUnit}. */
public final class ChildProcessHooks implements Hooks {

    private static final int MOST_BYTES = 64 << 10;

    private final HookDirectory files;
    private final DetachedProcesses processes;
    private final Path output;

    /**
     * Creates a runner for the hooks in a directory.
     *
     * @param directory must be owned by root or the agent's user, as must the hooks in it
     * @param stateDirectory created if necessary
     */
    public ChildProcessHooks(Path directory, Path stateDirectory) throws UnitException {
        try {
            Path state = Files.createDirectories(stateDirectory).toRealPath();
            int uid = ReadAccess.effectiveUid();
            this.files = new HookDirectory(directory.toAbsolutePath(), uid == 0 ? Set.of(0) : Set.of(0, uid));
            this.processes = new DetachedProcesses("the hook", "HOOK_BY_ETCD_AGENT_IN", state);
            this.output = state.resolve("hook.output");
        } catch (IOException e) {
            throw new UnitException("Cannot use the state directory " + stateDirectory + ": " + e, e);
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
                throw new UnitException("A previous hook is still running. Check with: ps -o pid,user,stat,cmd -p "
                        + running.get(0).pid());
            }
            Files.deleteIfExists(output);
            Path file = files.directory().resolve(name);
            return new DirectStep(name, Optional.of(processes.start(file, Path.of("/"), Map.of(), output)));
        } catch (IOException e) {
            throw new UnitException("Cannot start hook " + name + ": " + e.getMessage(), e);
        }
    }

    /** {@inheritDoc} A hook that has exited is not found, because only its parent gets the exit status. */
    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        RunningHook step = new DirectStep(name, Optional.empty());
        return step.result().isPresent() ? Optional.empty() : Optional.of(step);
    }

    private final class DirectStep implements RunningHook {

        private final String name;
        private final Optional<ProcessRef> child;
        private long position;

        /** Creates a handle. {@code child} is empty if a previous agent process started the hook. */
        DirectStep(String name, Optional<ProcessRef> child) {
            this.name = name;
            this.child = child;
        }

        @Override
        public String name() {
            return name;
        }

        /** {@inheritDoc} An incomplete line is withheld until it is complete or the hook has exited. */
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
                        "Cannot read the output of hook " + name + " from " + output + ": " + e.getMessage(), e);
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
                        "Cannot determine whether hook " + name + " is still running: " + e.getMessage(), e);
            }
            int exit = child.flatMap(ProcessRef::exitStatus).orElse(-1);
            if (exit == 0) {
                return Optional.of(new HookResult(true, "exit status 0"));
            }
            String words = exit < 0
                    ? "exit status unknown because the agent was restarted"
                    : "exit status " + exit + (exit > 128 ? ", killed by signal " + (exit - 128) : "");
            return Optional.of(new HookResult(false, words + " (output: " + output + ")"));
        }

        @Override
        public void stop(Duration deadline) throws UnitException {
            try {
                processes.terminate(child, deadline);
            } catch (IOException e) {
                throw new UnitException("Cannot stop hook " + name + ": " + e.getMessage(), e);
            }
        }
    }
}
