package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.systemd.Hooks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** No-op hooks. The test controls the result of the most recently started hook. */
public final class FakeHooks implements Hooks, Hooks.RunningHook {

    private final List<String> startedHooks = new ArrayList<>();
    private Optional<HookResult> result = Optional.empty();

    /** Returns the names of the started hooks, in order. */
    public List<String> startedHooks() {
        return List.copyOf(startedHooks);
    }

    /** Sets the result of the hook. An empty result means that the hook is still running. */
    public void setResult(Optional<HookResult> hookResult) {
        result = hookResult;
    }

    @Override
    public RunningHook start(String name) {
        startedHooks.add(name);
        return this;
    }

    @Override
    public Optional<HookResult> result() {
        return result;
    }

    @Override
    public void stop(Duration timeout) {}
}
