package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.Hooks.HookResult;
import io.etcdagent.daemon.unit.Hooks.RunningHook;
import io.etcdagent.daemon.unit.UnitException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the operator's executables that copy backups to another place: all executables in the directory, one after the
 * other, after each backup and after a start of the agent. An executable that fails runs again until it succeeds. They
 * get no file name: each copies what it has not copied yet, so a late or repeated run does no harm. Not thread-safe,
 * except {@link #trouble}.
 */
public final class BackupSteps {

    private static final Logger log = LoggerFactory.getLogger(BackupSteps.class);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(2);
    private static final Duration NOTHING_TO_DO = Duration.ofHours(1);
    private static final Duration RETRY = Duration.ofMinutes(5);

    /** What editors and package managers leave next to a changed file. */
    private static final Pattern LEFT_OVER = Pattern.compile("~$|\\.(dpkg|ucf)-[a-z]+$|\\.rpm[a-z]+$");

    /** More than the 20 seconds that systemd's unit gives a step between SIGTERM and SIGKILL. */
    private static final Duration END_WITHIN = Duration.ofSeconds(30);

    private final Path directory;
    private final Hooks steps;
    private final Time time;

    /** Whether there is a new backup since the steps were last listed. */
    private boolean news = true;

    /** The steps that have not succeeded since then. */
    private List<String> due = new ArrayList<>();

    private Optional<RunningHook> running = Optional.empty();
    private Deadline next;
    private volatile Optional<String> trouble = Optional.empty();

    /** @param directory the directory with the executables */
    public BackupSteps(Path directory, Hooks steps, Time time) {
        this.directory = directory;
        this.steps = steps;
        this.time = time;
        this.next = time.after(Duration.ZERO);
    }

    /** Notes that there is a new backup, so that all steps run again. */
    void runAll() {
        news = true;
    }

    /** Does what is due, and returns the time until the next call. */
    Duration goOn() {
        String name = running.map(RunningHook::name).orElse("");
        try {
            if (running.isPresent()) {
                RunningHook step = running.get();
                Optional<HookResult> end = step.result();
                if (end.isEmpty()) {
                    return LOOK_AGAIN;
                }
                running = Optional.empty();
                step.stop(END_WITHIN);
                if (!end.get().succeeded()) {
                    throw new UnitException(end.get().message());
                }
                due.remove(name);
                log.info("{} has succeeded", directory.resolve(name));
            }
            if (!next.isExpired()) {
                return next.remaining();
            }
            if (news) {
                due = names();
                news = false;
            }
            if (due.isEmpty()) {
                trouble = Optional.empty();
                return NOTHING_TO_DO;
            }
            name = due.get(0);
            running = Optional.of(steps.start(name));
            return LOOK_AGAIN;
        } catch (UnitException e) {
            String words = directory.resolve(name) + " failed, and is tried again every " + RETRY.toMinutes()
                    + " minutes: " + e.getMessage();
            log.warn("{}", words);
            trouble = Optional.of(words);
            // It goes to the end of the list, so that the others do not wait for it forever.
            if (due.remove(name)) {
                due.add(name);
            }
            next = time.after(RETRY);
            return RETRY;
        }
    }

    private List<String> names() throws UnitException {
        try (Stream<Path> files = Files.list(directory)) {
            return new ArrayList<>(files.filter(BackupSteps::isStep)
                    .map(file -> String.valueOf(file.getFileName()))
                    .sorted()
                    .toList());
        } catch (NoSuchFileException e) {
            return new ArrayList<>();
        } catch (IOException e) {
            throw new UnitException("the directory cannot be read: " + e, e);
        }
    }

    /**
     * Judges a file by its mode, not by whether this agent may execute it: root runs the steps, and an executable that
     * contains a password may be closed to everybody else.
     */
    private static boolean isStep(Path file) {
        try {
            return Files.isRegularFile(file)
                    && Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_EXECUTE)
                    && !LEFT_OVER.matcher(file.toString()).find();
        } catch (IOException e) {
            return false;
        }
    }

    /** The last failure, in words for an operator; empty once all steps have succeeded. */
    Optional<String> trouble() {
        return trouble;
    }
}
