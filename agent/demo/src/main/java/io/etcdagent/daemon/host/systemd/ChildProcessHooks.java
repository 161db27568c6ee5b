package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.datadir.files.CurrentUser;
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

    private static final int MAX_READ_BYTES = 64 << 10;

    private final HookDirectory hookDirectory;
    private final DetachedProcesses processes;
    private final Path output;

    /**
     * Creates a runner for the hooks in a directory.
     *
     * @param directory the hook directory; root or the agent's user must own it and its hooks
     * @param stateDirectory created if necessary
     */
    public ChildProcessHooks(Path directory, Path stateDirectory) throws UnitException {
        try {
            Path state = Files.createDirectories(stateDirectory).toRealPath();
            int uid = CurrentUser.effectiveUid();
            this.hookDirectory = new HookDirectory(directory.toAbsolutePath(), uid == 0 ? Set.of(0) : Set.of(0, uid));
            this.processes = new DetachedProcesses("the hook", "AGENT_HOOK_STATE_DIR", state);
            this.output = state.resolve("hook.output");
        } catch (IOException e) {
            throw new UnitException("Cannot use the state directory " + stateDirectory + ": " + e, e);
        }
    }

    @Override
    public Optional<String> blocker(String name) {
        return hookDirectory.blocker(name);
    }

    @Override
    public RunningHook start(String name) throws UnitException {
        Optional<String> blocker = blocker(name);
        if (blocker.isPresent()) {
            throw new UnitException(blocker.get());
        }
        try {
            List<ProcessRef> running = processes.findRunning();
            if (!running.isEmpty()) {
                throw new UnitException("A previous hook is still running. Check with: ps -o pid,user,stat,cmd -p "
                        + running.get(0).pid());
            }
            Files.deleteIfExists(output);
            Path file = hookDirectory.directory().resolve(name);
            return new ChildProcessHook(name, Optional.of(processes.start(file, Path.of("/"), Map.of(), output)));
        } catch (IOException e) {
            throw new UnitException("Cannot start hook " + name + ": " + e.getMessage(), e);
        }
    }

    /** {@inheritDoc} A hook that has exited is not found, because only its parent gets the exit status. */
    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        RunningHook hook = new ChildProcessHook(name, Optional.empty());
        return hook.result().isPresent() ? Optional.empty() : Optional.of(hook);
    }

    private final class ChildProcessHook implements RunningHook {

        private final String name;
        private final Optional<ProcessRef> child;
        private long position;

        /** Creates a handle. {@code child} is empty if a previous agent process started the hook. */
        ChildProcessHook(String name, Optional<ProcessRef> child) {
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
            boolean finished = result().isPresent();
            try (RandomAccessFile file = new RandomAccessFile(output.toFile(), "r")) {
                file.seek(position);
                byte[] bytes = new byte[MAX_READ_BYTES];
                int length = Math.max(0, file.read(bytes));
                int completeLinesLength = length;
                while (completeLinesLength > 0 && bytes[completeLinesLength - 1] != '\n') {
                    completeLinesLength--;
                }
                boolean includePartialLine = length < MAX_READ_BYTES ? finished : completeLinesLength == 0;
                int consumed = includePartialLine ? length : completeLinesLength;
                position += consumed;
                return new String(bytes, 0, consumed, StandardCharsets.UTF_8)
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
            int exitStatus = child.flatMap(ProcessRef::exitStatus).orElse(-1);
            if (exitStatus == 0) {
                return Optional.of(new HookResult(true, "exit status 0"));
            }
            String description = exitStatus < 0
                    ? "exit status unknown because the agent was restarted"
                    : "exit status " + exitStatus
                            + (exitStatus > 128 ? ", killed by signal " + (exitStatus - 128) : "");
            return Optional.of(new HookResult(false, description + " (output: " + output + ")"));
        }

        @Override
        public void stop(Duration timeout) throws UnitException {
            try {
                processes.terminate(child, timeout);
            } catch (IOException e) {
                throw new UnitException("Cannot stop hook " + name + ": " + e.getMessage(), e);
            }
        }
    }
}
