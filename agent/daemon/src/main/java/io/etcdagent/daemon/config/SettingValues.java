package io.etcdagent.daemon.config;

import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Resolves the value and source of each setting. Explicit settings take precedence over values discovered from etcd,
 * which take precedence over defaults.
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
     * Returns a copy in which the given variables take precedence.
     *
     * @param source the origin of the overrides, as shown by {@code --check-config}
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

    /** Returns a copy that falls back to the discovered configuration of the local member. */
    SettingValues withMember(Optional<LocalMember> discoveredMember) {
        return new SettingValues(variables, discoveredMember);
    }

    Optional<LocalMember> member() {
        return member;
    }

    /** Returns the {@code ETCD_AGENT_} variables that name no setting. */
    List<String> unknownVariables() {
        Set<String> validNames =
                Arrays.stream(Setting.values()).map(Setting::variable).collect(Collectors.toSet());
        return variables.keySet().stream()
                .filter(name -> !validNames.contains(name))
                .toList();
    }

    /** Returns whether the setting was explicitly set to a non-empty value. */
    boolean isSet(Setting setting) {
        SourcedValue<String> value = variables.get(setting.variable());
        return value != null && !value.value().isEmpty();
    }

    /**
     * Returns the effective value, or empty if there is none. An empty variable is treated as unset if the setting has
     * no default. Otherwise it is returned as is, and fails to parse.
     */
    Optional<SourcedValue<String>> get(Setting setting) {
        SourcedValue<String> explicitValue = variables.get(setting.variable());
        boolean hasDefault = !setting.defaultValue().isEmpty();
        if (explicitValue != null && (hasDefault || !explicitValue.value().isEmpty())) {
            return Optional.of(explicitValue);
        }
        Optional<SourcedValue<String>> defaultValue =
                hasDefault ? Optional.of(new SourcedValue<>(setting.defaultValue(), "default")) : Optional.empty();
        return member.flatMap(localMember -> discoveredValue(setting, localMember))
                .or(() -> defaultValue);
    }

    private Optional<SourcedValue<String>> discoveredValue(Setting setting, LocalMember localMember) {
        return switch (setting) {
            case ENDPOINT -> localMember.endpoint().map(url -> url.map(String::valueOf));
            case CACERT -> asText(localMember.ca());
            // Certificate and key must come from the same source, or they would not match.
            case CERT -> isSet(Setting.KEY) ? Optional.empty() : asText(localMember.certificate());
            case KEY -> isSet(Setting.CERT) ? Optional.empty() : asText(localMember.key());
            default -> Optional.empty();
        };
    }

    private static Optional<SourcedValue<String>> asText(Optional<SourcedValue<Path>> file) {
        return file.map(path -> path.map(Path::toString));
    }
}
