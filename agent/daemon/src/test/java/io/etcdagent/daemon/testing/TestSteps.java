package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.UnitException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Steps that do nothing. The test decides when and how the last one ends. */
public final class TestSteps implements Hooks, Hooks.RunningHook {

    private final List<String> begun = new ArrayList<>();
    private Optional<HookResult> end = Optional.empty();
    private boolean seen = true;

    /** All steps that were begun, in order. */
    public List<String> begun() {
        return List.copyOf(begun);
    }

    /** How the step ends; empty while it is running. */
    public void ends(Optional<HookResult> how) {
        end = how;
    }

    /** Whether the supervisor knows anything about the steps of an earlier agent. */
    public void seen(boolean answers) {
        seen = answers;
    }

    @Override
    public Optional<String> blocker(String name) {
        return Optional.empty();
    }

    @Override
    public RunningHook start(String name) {
        begun.add(name);
        return this;
    }

    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        if (!seen) {
            throw new UnitException("the supervisor does not answer");
        }
        return begun.contains(name) ? Optional.of(this) : Optional.empty();
    }

    @Override
    public String name() {
        return begun.get(begun.size() - 1);
    }

    @Override
    public List<String> readNewLines() {
        return List.of();
    }

    @Override
    public Optional<HookResult> result() {
        return end;
    }

    @Override
    public void stop(Duration deadline) {}
}
