package io.etcdagent.daemon.host.spelling;

import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.SearchLog;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Spells steps for an etcd that runs as a systemd service.
 *
 * @param unit the name of the service, unquoted
 * @param log where etcd's output was last known to go. It must not block
 */
public record UnitSpelling(String unit, Supplier<LogPlace> log) implements Spelling {

    public static final Shell RELOAD_UNITS = new Shell("systemctl daemon-reload");

    /**
     * Where a unit's output can be read.
     *
     * @param file present if it goes there instead of the journal
     * @param namespace the journal of {@code LogNamespace=}, or an empty string for the default one
     */
    public record LogPlace(Optional<Path> file, String namespace) {

        public static final LogPlace JOURNAL = new LogPlace(Optional.empty(), "");
    }

    public UnitSpelling(String unit) {
        this(unit, () -> LogPlace.JOURNAL);
    }

    @Override
    public boolean logsToFile() {
        return log.get().file().isPresent();
    }

    @Override
    public Supervisor supervisor() {
        return Supervisor.SYSTEMD;
    }

    @Override
    public NextStep spell(Step step) {
        return NextStep.spelled(
                step,
                step.actions().stream()
                        .map(action -> line(action, step.place()))
                        .toList());
    }

    /** Returns the command that starts services other than etcd. */
    public static Action.Shell startServices(List<String> names) {
        return new Action.Shell(
                "systemctl start " + names.stream().map(ShellWords::quote).collect(Collectors.joining(" ")));
    }

    private String line(Action action, Place place) {
        if (action instanceof Action.Ctl ctl && place.equals(Place.HOST_LIST)) {
            // Only the operator knows how the hosts are reached.
            return Action.Ctl.PROGRAM + " --host ALL_HOSTS " + ShellWords.join(ctl.arguments());
        }
        if (action instanceof Action.Ctl ctl) {
            return ctl.line(place);
        }
        if (action instanceof Control control) {
            return line(control);
        }
        if (action instanceof SearchLog search) {
            String pattern = ShellWords.quote(search.pattern());
            // With -n, older versions of journalctl search only the last lines of the log.
            return log.get()
                            .file()
                            .map(file -> "grep -iE " + pattern + " " + ShellWords.quote(file))
                            .orElse(journalctl() + " --since -1d -g " + pattern)
                    + " | tail -n 20";
        }
        return action instanceof Etcdctl etcdctl ? etcdctl.line("etcdctl") : ((Action.Fixed) action).line();
    }

    /** With the plus sign, systemd's own messages about the unit are included. */
    private String journalctl() {
        String namespace = log.get().namespace();
        return "journalctl " + (namespace.isEmpty() ? "" : ShellWords.quote("--namespace=+" + namespace) + " ") + "-u "
                + ShellWords.quote(unit);
    }

    private String line(Control control) {
        String name = ShellWords.quote(unit);
        return switch (control) {
            case START -> "systemctl start --no-block " + name;
            case STOP -> "systemctl stop " + name + " --job-mode=ignore-requirements";
            case RESTART -> "systemctl restart " + name;
            case STOP_BYPASSING_GUARD -> "systemctl stop --job-mode=ignore-dependencies " + name;
            case RESTART_BYPASSING_GUARD -> "systemctl restart --job-mode=ignore-dependencies " + name;
            case RESUME -> "systemctl kill -s CONT " + name;
            case ENABLE -> "systemctl enable " + name;
            case DISABLE -> "systemctl disable --now " + name;
            case UNMASK -> "systemctl unmask " + name;
            case STATUS, MEMORY_LIMIT -> "systemctl status " + name;
            case LOG ->
                log.get()
                        .file()
                        .map(file -> "tail -n 50 " + ShellWords.quote(file))
                        .orElse(journalctl() + " -n 50");
            case SETTINGS -> "systemctl cat " + name;
            case CPU_LIMIT -> "systemctl show -p CPUQuotaPerSecUSec " + name;
        };
    }

    /** Returns the command that makes a unit start at boot, given its UnitFileState. A static unit has no [Install] section. */
    public static Shell enableAtBoot(String unit, String fileState) {
        String verb = switch (fileState) {
            case "masked" -> "unmask";
            case "static" -> "add-wants multi-user.target";
            default -> "enable";
        };
        return new Shell("systemctl " + verb + " " + ShellWords.quote(unit));
    }
}
