package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.PrivilegedHelper;
import io.etcdagent.systemd.Systemctl;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Stub systemctl and journalctl scripts that model a single unit. Requests to the helper go to that systemctl too. */
record FakeSystemd(Path directory) {

    static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** Each command switches the unit to the state configured for it. A failing command changes nothing. */
    private static final String SYSTEMCTL = """
            #!/bin/sh
            cd "$(dirname "$0")" || exit 9
            echo "$@" >>calls
            [ ! -e "fail-$2" ] || { cat "fail-$2" >&2; exit 1; }
            [ ! -e "after-$2" ] || cp "after-$2" unit
            for name; do :; done
            [ "$2" != show ] || if [ -e "unit-$name" ]; then cat "unit-$name"; else cat unit; fi
            """;

    static FakeSystemd create(Path parent, String journalctl) throws IOException {
        FakeSystemd systemd = new FakeSystemd(Files.createDirectory(parent.resolve("systemd")));
        systemd.writeScript("systemctl", SYSTEMCTL);
        systemd.writeScript("journalctl", journalctl);
        Files.createDirectory(systemd.controlGroups());
        return systemd;
    }

    private void writeScript(String name, String script) throws IOException {
        Path file = Files.writeString(directory.resolve(name), script);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    Systemctl systemctl() {
        String program = directory.resolve("systemctl").toString();
        PrivilegedHelper helper = (verb, unit) -> {
            Command.Result result =
                    new Command(List.of(program, "--no-pager", verb, "--", unit.value()), TIMEOUT).run();
            return result.succeeded() ? "ok\n" : result.stderr();
        };
        return new Systemctl(program, helper, TIMEOUT);
    }

    Journalctl journalctl() {
        return new Journalctl(directory.resolve("journalctl").toString(), TIMEOUT);
    }

    Path controlGroups() {
        return directory.resolve("cgroup");
    }

    /** Adds a process to a cgroup. */
    Path addProcess(String group) throws IOException {
        Path file = Files.createDirectories(controlGroups().resolve(group)).resolve("cgroup.procs");
        return Files.writeString(file, "164\n");
    }

    /** Sets the unit's current properties. */
    void setProperties(Map<String, String> properties) throws IOException {
        write("unit", properties);
    }

    /** Sets the properties of another unit. */
    void setProperties(String name, Map<String, String> properties) throws IOException {
        write("unit-" + name, properties);
    }

    /** Sets the value of any property of the manager, whose query ends in an option instead of a name. */
    void setManagerProperty(String value) throws IOException {
        Files.writeString(directory.resolve("unit---value"), value + "\n");
    }

    /** Sets the properties that the unit has after the given systemctl command. */
    void setPropertiesAfter(String verb, Map<String, String> properties) throws IOException {
        write("after-" + verb, properties);
    }

    private void write(String file, Map<String, String> properties) throws IOException {
        Files.write(
                directory.resolve(file),
                properties.entrySet().stream()
                        .map(property -> property.getKey() + "=" + property.getValue())
                        .toList());
    }

    /** Makes the given systemctl command fail with a message. */
    void failCommand(String verb, String message) throws IOException {
        Files.writeString(directory.resolve("fail-" + verb), message + "\n");
    }

    /** Returns the arguments of all systemctl calls, without the fixed options. */
    List<String> calls() throws IOException {
        Path calls = directory.resolve("calls");
        return Files.notExists(calls)
                ? List.of()
                : Files.readAllLines(calls).stream()
                        .map(call -> call.replaceFirst("^--no-pager ", ""))
                        .toList();
    }

    /** Returns all systemctl calls except {@code show}. */
    List<String> mutatingCalls() throws IOException {
        return calls().stream().filter(call -> !call.startsWith("show ")).toList();
    }
}
