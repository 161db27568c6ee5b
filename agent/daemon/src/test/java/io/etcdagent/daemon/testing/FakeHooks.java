package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** No-op hooks. The test controls the result of the most recently started hook. */
public final class FakeHooks implements Hooks, Hooks.RunningHook {

    private final List<String> startedHooks = new ArrayList<>();
    private Optional<HookResult> result = Optional.empty();
    private boolean available = true;

    /** Returns the names of the started hooks, in order. */
    public List<String> startedHooks() {
        return List.copyOf(startedHooks);
    }

    /** Sets the result of the hook. An empty result means that the hook is still running. */
    public void setResult(Optional<HookResult> hookResult) {
        result = hookResult;
    }

    /** Sets whether {@link #findRunning} succeeds. */
    public void setAvailable(boolean isAvailable) {
        available = isAvailable;
    }

    @Override
    public Optional<String> blocker(String name) {
        return Optional.empty();
    }

    @Override
    public RunningHook start(String name) {
        startedHooks.add(name);
        return this;
    }

    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        if (!available) {
            throw new UnitException("systemd is unavailable");
        }
        return startedHooks.contains(name) ? Optional.of(this) : Optional.empty();
    }

    @Override
    public String name() {
        return startedHooks.get(startedHooks.size() - 1);
    }

    @Override
    public List<String> readNewLines() {
        return List.of();
    }

    @Override
    public Optional<HookResult> result() {
        return result;
    }

    @Override
    public void stop(Duration timeout) {}
}
