package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.LineTail;
import io.etcdagent.systemd.ServiceDefinition;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Where a unit sends etcd's log in place of the journal.
 *
 * @param description the unit's setting, such as {@code StandardOutput=append:/var/log/etcd.log}
 * @param file present if it is a file whose path is known
 * @param ordered whether the end of that file is the latest output
 * @param since when the unit's latest start began. A file that is older says nothing about that start
 */
public record UnitOutput(String description, Optional<Path> file, boolean ordered, Instant since) {

    /** With "file", each start overwrites the beginning of the file, and leaves the rest. */
    private static final Set<String> ORDERED_KINDS = Set.of("append", "truncate");

    private static final Pattern JOURNAL_KIND = Pattern.compile("|(?:journal|kmsg|syslog)(?:\\+console)?");

    private static final int MAX_UNIT_FILE_LINES = 2000;

    /** Returns empty if the output goes to the journal. */
    static Optional<UnitOutput> of(ServiceDefinition service) {
        ServiceDefinition.Output output = service.output();
        if (JOURNAL_KIND.matcher(output.kind()).matches()) {
            return Optional.empty();
        }
        Optional<String> path =
                findPath(service).map(found -> expand(found, service.unit().value()));
        return Optional.of(new UnitOutput(
                output.setting() + "=" + output.kind()
                        + path.map(found -> ":" + found).orElse(""),
                path.filter(found -> !found.contains("%")).map(Path::of),
                ORDERED_KINDS.contains(output.kind()),
                output.since()));
    }

    /** Replaces the specifiers that are common in the name of a log (systemd.unit(5)), and leaves the others. */
    private static String expand(String path, String unit) {
        String name = unit.substring(0, unit.lastIndexOf('.'));
        String[] parts = name.split("@", 2);
        return path.replace("%L", "/var/log")
                .replace("%n", unit)
                .replace("%N", name)
                .replace("%p", parts[0])
                .replace("%i", parts.length == 2 ? parts[1] : "");
    }

    /** systemd has no property for the path, so it is taken from the last assignment in the unit's files. */
    private static Optional<String> findPath(ServiceDefinition service) {
        Pattern assignment = Pattern.compile("\\s*" + service.output().setting() + "\\s*=\\s*"
                + Pattern.quote(service.output().kind()) + ":(\\P{C}*?)\\s*");
        Optional<String> path = Optional.empty();
        try {
            for (String file : service.unitFiles()) {
                for (String line : LineTail.readFile(Path.of(file), MAX_UNIT_FILE_LINES)) {
                    Matcher matcher = assignment.matcher(line);
                    path = matcher.matches() ? Optional.of(matcher.group(1)) : path;
                }
            }
            return path;
        } catch (IOException ignored) {
            // The description still names the setting.
            return Optional.empty();
        }
    }
}
