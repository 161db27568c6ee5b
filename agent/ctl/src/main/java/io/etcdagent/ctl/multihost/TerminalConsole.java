package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.ctl.restart.Console;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.Notice;
import java.io.File;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** The {@link Console} of this process. */
record TerminalConsole(EtcdAgentCtl ctl, RestartTask task, Interruption interruption) implements Console {

    /** Shows each finding once, with the hosts that have it, and with the steps for one of them. */
    @Override
    public void showRefusal(Map<Agent, List<GateView>> failedGates) {
        Map<String, GateView> findings = new TreeMap<>();
        Map<String, Set<String>> hosts = new HashMap<>();
        failedGates.forEach((agent, gates) -> {
            for (GateView gate : ctl.steps(ConnectedAgent.hostOf(agent)).applyToGates(GateView.rootCauses(gates))) {
                String key = gate.name() + " " + gate.evidence();
                Set<String> names = hosts.computeIfAbsent(key, ignored -> new TreeSet<>());
                names.add(agent.node().memberName());
                findings.put(key, gate.withEvidence(String.join(", ", names) + ": " + gate.evidence()));
            }
        });
        List<GateView> gates = List.copyOf(findings.values());
        Notice notice = Notice.of(task.name() + " refused. Nothing was stopped.");
        ctl.report(new Failure(ExitCode.REFUSED, ctl.withRetryStep(notice, gates), gates, null));
    }

    @Override
    public void showProgress(String message) {
        ctl.terminal().printError(message);
    }

    @Override
    public boolean isInterrupted() {
        return interruption.isRequested();
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        interruption.sleep(duration);
    }

    @Override
    public Runnable repeat(Duration interval, Runnable action) {
        ScheduledExecutorService executor = Executors.newSingleThreadScheduledExecutor(work -> {
            Thread thread = new Thread(work, "heartbeat");
            thread.setDaemon(true);
            return thread;
        });
        Future<?> repetition = executor.scheduleWithFixedDelay(
                action, interval.toMillis(), interval.toMillis(), TimeUnit.MILLISECONDS);
        return () -> {
            repetition.cancel(/* mayInterruptIfRunning= */ false);
            executor.shutdown();
        };
    }

    /** Like the caller's command, a hook has no timeout, and is not killed halfway. */
    @Override
    public int runHook(String line, NodeHealth node) throws IOException, InterruptedException {
        ProcessBuilder builder = ctl.terminal().attach(LocalMachine.forMember(List.of("/bin/sh", "-c", line), node));
        if (ctl.terminal().pipedInput().isPresent()) {
            // That input is for the command on the hosts.
            builder.redirectInput(new File("/dev/null"));
        }
        return builder.start().waitFor();
    }

    @Override
    public Optional<String> hostName() {
        return LocalMachine.findHostName();
    }

    @Override
    public Duration elapsed() {
        return Duration.ofNanos(System.nanoTime());
    }
}
