package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Account;
import io.etcdagent.systemd.BusProperties;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Answers for systemd with properties that a test has written down like a unit file. */
public final class TestUnit implements ServiceDefinition.Reader {

    private static final Pattern WORD = Pattern.compile("'([^']*)'|\\S+");

    private static final Set<String> LISTS = Set.of(
            "Environment",
            "UnsetEnvironment",
            "PassEnvironment",
            "DropInPaths",
            "StateDirectory",
            "RuntimeDirectory",
            "LoadCredential");

    private final Map<String, String> texts = new HashMap<>();
    private List<String> managerEnvironment = List.of();
    private @Nullable String error;
    private int reads;

    /** Defines etcd.service. A later line overrides an earlier one, except for EnvironmentFile. Words may have single quotes. */
    public void define(String text) {
        define("etcd.service", text);
    }

    /** Defines another unit. */
    public void define(String unit, String text) {
        texts.put(unit, text);
    }

    /** Adds lines to etcd.service. */
    public void append(String text) {
        texts.merge("etcd.service", text, (before, added) -> before + "\n" + added);
    }

    /** Sets the variables that systemd gives to all services. */
    public void setManagerEnvironment(String... assignments) {
        managerEnvironment = List.of(assignments);
    }

    /** Makes every further read fail. */
    public void fail(String message) {
        error = message;
    }

    /** Returns how often systemd was asked. */
    public int reads() {
        return reads;
    }

    @Override
    public ServiceDefinition read(UnitName unit) throws SystemdException {
        reads++;
        if (error != null) {
            throw new SystemdException(error);
        }
        Map<String, Object> properties = new HashMap<>(Map.of("Id", unit.value(), "LoadState", "loaded"));
        List<Object> files = new ArrayList<>();
        properties.put("EnvironmentFiles", files);
        texts.getOrDefault(unit.value(), "")
                .lines()
                .filter(line -> !line.isBlank())
                .forEach(line -> {
                    String name = line.substring(0, line.indexOf('='));
                    String value = line.substring(name.length() + 1);
                    switch (name) {
                        case "EnvironmentFile" ->
                            files.add(List.of(value.replaceFirst("^-", ""), value.startsWith("-")));
                        case "ExecStart" -> properties.put("ExecStartEx", List.of(toCommand(value)));
                        case "ExecStartPre", "ExecStopPost" -> properties.put(name, List.of(toCommand(value)));
                        case "MainPID" -> properties.put(name, Long.parseLong(value));
                        case "NeedDaemonReload" -> properties.put(name, value.equals("yes"));
                        default -> properties.put(name, LISTS.contains(name) ? split(value) : value);
                    }
                });
        return ServiceDefinition.of(
                unit,
                new BusProperties(properties),
                managerEnvironment,
                user -> Optional.of(new Account(user, "/home/" + user)));
    }

    private static List<Object> toCommand(String line) {
        List<String> words = split(line.replaceFirst("^[@:]", ""));
        return List.of(
                words.get(0),
                words.subList(line.startsWith("@") ? 1 : 0, words.size()),
                line.startsWith(":") ? List.of("no-env-expand") : List.of());
    }

    private static List<String> split(String text) {
        return WORD.matcher(text)
                .results()
                .map(word -> Objects.requireNonNullElse(word.group(1), word.group()))
                .toList();
    }
}
