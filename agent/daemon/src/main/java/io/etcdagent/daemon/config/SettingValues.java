package io.etcdagent.daemon.config;

import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The value of each setting, and where it comes from. The operator's settings win over etcd's own configuration, which
 * wins over the defaults.
 */
public final class SettingValues {

    private final Map<String, SourcedValue<String>> variables;
    private final Optional<LocalMember> member;

    private SettingValues(Map<String, SourcedValue<String>> variables, Optional<LocalMember> member) {
        this.variables = variables;
        this.member = member;
    }

    public static SettingValues of(Map<String, String> environment) {
        return new SettingValues(Map.of(), Optional.empty()).overriddenBy(environment, "environment");
    }

    /**
     * These settings, with those from other variables on top.
     *
     * @param source where the other variables are set, for people
     */
    public SettingValues overriddenBy(Map<String, String> overrides, String source) {
        Map<String, SourcedValue<String>> merged = new TreeMap<>(variables);
        overrides.forEach((name, value) -> {
            if (name.startsWith(Setting.VARIABLE_PREFIX)) {
                merged.put(name, new SourcedValue<>(value, source));
            }
        });
        return new SettingValues(merged, member);
    }

    /** These settings, completed by what was found out about the local member. */
    SettingValues withMember(Optional<LocalMember> discoveredMember) {
        return new SettingValues(variables, discoveredMember);
    }

    Optional<LocalMember> member() {
        return member;
    }

    /** Variables that begin like a setting, but are not one. */
    List<String> unknownVariables() {
        Set<String> validNames =
                Arrays.stream(Setting.values()).map(Setting::variable).collect(Collectors.toSet());
        return variables.keySet().stream()
                .filter(name -> !validNames.contains(name))
                .toList();
    }

    /** Whether an operator has set it to a value that is not empty. */
    boolean isSet(Setting setting) {
        return Optional.ofNullable(variables.get(setting.variable()))
                .filter(value -> !value.value().isEmpty())
                .isPresent();
    }

    /**
     * The value of a setting; empty if it is not set and has no default. An empty value counts as not set, unless there
     * is a default: then it is malformed.
     */
    Optional<SourcedValue<String>> get(Setting setting) {
        return Optional.ofNullable(variables.get(setting.variable()))
                .filter(value ->
                        !value.value().isEmpty() || !setting.defaultValue().isEmpty())
                .or(() -> member.flatMap(localMember -> discoveredValue(setting, localMember)))
                .or(() -> Optional.of(new SourcedValue<>(setting.defaultValue(), "default"))
                        .filter(value -> !value.value().isEmpty()));
    }

    private Optional<SourcedValue<String>> discoveredValue(Setting setting, LocalMember localMember) {
        return switch (setting) {
            case ENDPOINT -> localMember.endpoint().map(url -> url.map(String::valueOf));
            case CACERT -> asText(localMember.ca());
            // A key from etcd's configuration would not match a certificate that an operator has set.
            case CERT -> isSet(Setting.KEY) ? Optional.empty() : asText(localMember.certificate());
            case KEY -> isSet(Setting.CERT) ? Optional.empty() : asText(localMember.key());
            default -> Optional.empty();
        };
    }

    private static Optional<SourcedValue<String>> asText(Optional<SourcedValue<Path>> file) {
        return file.map(path -> path.map(Path::toString));
    }
}
