package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.datadir.files.CurrentUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Runs hooks as child processes of the agent, for tests and the quickstart. See {@link ChildProcessUnit}. */
public final class ChildProcessHooks implements Hooks {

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
    public RunningHook start(String name) throws UnitException {
        Optional<String> blocker = hookDirectory.blocker(name);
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
            return new ChildProcessHook(name, processes.start(file, Path.of("/"), Map.of(), output));
        } catch (IOException e) {
            throw new UnitException("Cannot start hook " + name + ": " + e.getMessage(), e);
        }
    }

    private final class ChildProcessHook implements RunningHook {

        private final String name;
        private final ProcessRef child;

        ChildProcessHook(String name, ProcessRef child) {
            this.name = name;
            this.child = child;
        }

        @Override
        public Optional<HookResult> result() throws UnitException {
            try {
                if (child.isRunning()) {
                    return Optional.empty();
                }
            } catch (IOException e) {
                throw new UnitException(
                        "Cannot determine whether hook " + name + " is still running: " + e.getMessage(), e);
            }
            int exitStatus = child.exitStatus().orElse(-1);
            if (exitStatus == 0) {
                return Optional.of(new HookResult(true, "exit status 0"));
            }
            String description = exitStatus < 0
                    ? "exit status unknown"
                    : "exit status " + exitStatus
                            + (exitStatus > 128 ? ", killed by signal " + (exitStatus - 128) : "");
            return Optional.of(new HookResult(false, description + " (output: " + output + ")"));
        }

        @Override
        public void stop(Duration timeout) throws UnitException {
            try {
                processes.terminate(Optional.of(child), timeout);
            } catch (IOException e) {
                throw new UnitException("Cannot stop hook " + name + ": " + e.getMessage(), e);
            }
        }
    }
}
