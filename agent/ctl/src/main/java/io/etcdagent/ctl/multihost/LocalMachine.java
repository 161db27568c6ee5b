package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.restart.MemberRestart;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.ChildProcesses;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.io.IOException;
import java.io.Reader;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.TimeUnit;

/** Runs the command and the reboot as child processes. */
record LocalMachine(Terminal terminal, NodeHealth node, Interruption interruption) implements MemberRestart.Machine {

    private static final Duration REBOOT_REQUEST_TIMEOUT = Duration.ofMinutes(2);

    /** How long the member stays stopped for jobs that the command has left in the background. */
    private static final Duration BACKGROUND_TIMEOUT = Duration.ofMinutes(5);

    /** Where logind keeps a scheduled shutdown: USEC is its time in microseconds since the epoch. */
    private static final Path SCHEDULED_SHUTDOWN = Path.of("/run/systemd/shutdown/scheduled");

    @Override
    public Optional<String> run(List<String> command) throws InterruptedException {
        String line = Paragraph.keepTogether(ShellWords.join(command));
        terminal.printError(
                Color.BOLD.apply(node.memberName() + " is stopped. Running on " + node.host() + ": " + line));
        ProcessBuilder builder = terminal.attach(forMember(command, node));
        BackgroundJobs jobs = new BackgroundJobs(builder);
        // systemd may kill the command as soon as this process has exited (KillMode=mixed).
        interruption.setDelaysShutdown(true);
        try {
            Process process = builder.start();
            // The terminal signals the command too. One that goes on, such as a package manager, is not killed halfway.
            interruption.setListener(() -> terminal.printError("Interrupted. Waiting for the command to end."));
            int status = process.waitFor();
            interruption.setListener(() -> {});
            Optional<String> unfinished = await(jobs);
            return status == 0 ? unfinished : Optional.of("The command failed with exit status " + status + ".");
        } catch (IOException e) {
            return Optional.of(e.getMessage() + ".");
        } finally {
            interruption.setListener(() -> {});
            interruption.setDelaysShutdown(false);
        }
    }

    static Optional<String> findHostName() {
        try {
            return Optional.of(
                    Files.readString(Path.of("/proc/sys/kernel/hostname")).strip());
        } catch (IOException ignored) {
            // A workstation need not run Linux.
            return Optional.empty();
        }
    }

    /** Returns a builder for a command of the caller, with the variables that name the member. */
    static ProcessBuilder forMember(List<String> command, NodeHealth node) {
        ProcessBuilder builder = ChildProcesses.withCallerEnvironment(command);
        // etcd and the agent would take a variable that begins with ETCD_ for a setting.
        builder.environment().put("MEMBER_NAME", node.memberName());
        builder.environment().put("MEMBER_HOST", node.host());
        return builder;
    }

    /** Waits for the command's background jobs, which could otherwise stop etcd during another member's turn. */
    private Optional<String> await(BackgroundJobs jobs) throws InterruptedException {
        List<Long> running = jobs.find();
        for (int seconds = 0;
                seconds < BACKGROUND_TIMEOUT.toSeconds() && !running.isEmpty() && !interruption.isRequested();
                seconds++) {
            if (seconds == 1) {
                terminal.printError(
                        "Waiting for process " + running.get(0) + ", which the command has left in the background.");
            }
            interruption.sleep(Duration.ofSeconds(1));
            running = jobs.find();
        }
        return running.stream()
                .findFirst()
                .map(pid -> "The command has left process " + pid + " running in the background.");
    }

    @Override
    public Optional<String> reboot() throws InterruptedException {
        try {
            Process process = new ProcessBuilder("systemctl", "reboot")
                    .redirectOutput(Redirect.DISCARD)
                    .redirectError(Redirect.INHERIT)
                    .start();
            // After a timeout or a signal, which the shutdown itself sends, systemd may have the request.
            boolean refused = process.waitFor(REBOOT_REQUEST_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                    && process.exitValue() != 0
                    && process.exitValue() < Interruption.SIGNAL_BASE;
            process.destroy();
            return refused ? Optional.of("systemd has refused the reboot.") : Optional.empty();
        } catch (IOException e) {
            return Optional.of(e.getMessage() + ".");
        }
    }

    @Override
    public boolean isShuttingDown() throws InterruptedException {
        return Interruption.isHostShuttingDown();
    }

    @Override
    public Optional<Duration> timeUntilShutdown() {
        Properties schedule = new Properties();
        try (Reader reader = Files.newBufferedReader(SCHEDULED_SHUTDOWN)) {
            schedule.load(reader);
        } catch (IOException e) {
            return Optional.empty();
        }

        return Optional.of(schedule.getProperty("USEC", ""))
                .filter(micros -> micros.matches("\\d{1,18}"))
                .map(micros ->
                        Long.parseLong(micros) / 1_000_000 - Instant.now().getEpochSecond())
                .map(seconds -> Duration.ofSeconds(Math.max(0, seconds)));
    }
}
