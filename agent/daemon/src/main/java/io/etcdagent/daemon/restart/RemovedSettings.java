package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * The settings removed in each minor version of etcd. If one is passed as a flag, etcd exits. If it is set in the
 * environment or the config file, etcd starts without the feature.
 *
 * <p>Based on a comparison of the flags and config keys of etcd 3.4.23, 3.5.37, 3.6.17 and 3.7.4.
 */
final class RemovedSettings {

    private static final String EXPERIMENTAL_PREFIX = "experimental-";

    /** The values that disable a feature. */
    private static final Set<String> OFF_VALUES = Set.of("false", "f", "0", "0s", "off", "no");

    /** The settings that matter only to the v2 proxy or before a member has data. */
    private static final Pattern IRRELEVANT_SETTINGS = Pattern.compile("proxy-.*|discovery.*");

    /** The only removed setting whose feature is on by default. */
    private static final String SHARED_BUFFER = "experimental-txn-mode-write-with-shared-buffer";

    private static final Map<String, String> FEATURE_GATES = Map.of(
            "experimental-initial-corrupt-check",
            "InitialCorruptCheck",
            "experimental-compact-hash-check-enabled",
            "CompactHashCheck",
            "experimental-enable-lease-checkpoint",
            "LeaseCheckpoint",
            "experimental-enable-lease-checkpoint-persist",
            "LeaseCheckpointPersist",
            "experimental-stop-grpc-service-on-defrag",
            "StopGRPCServiceOnDefrag",
            SHARED_BUFFER,
            "TxnModeWriteWithSharedBuffer");

    /** Renamed settings whose new name is not simply the old name without the experimental prefix. */
    private static final Map<String, String> NEW_NAMES = Map.of(
            "debug", "log-level",
            "log-output", "log-outputs",
            "log-package-levels", "log-level",
            "experimental-snapshot-catch-up-entries", "snapshot-catchup-entries");

    /**
     * The settings and values removed in one minor version.
     *
     * @param names matches the flag names of the removed settings
     * @param values the removed value of each setting that still exists
     */
    private record Removals(Pattern names, Map<String, String> values) {}

    private static final Map<EtcdVersion, Removals> BY_VERSION = Map.of(
            new EtcdVersion(3, 5, 0),
            new Removals(
                    Pattern.compile("debug|log-output|log-package-levels|experimental-backend-bbolt-freelist-type"),
                    Map.of("logger", "capnslog")),
            new EtcdVersion(3, 6, 0),
            new Removals(
                    Pattern.compile("enable-v2|experimental-enable-v2v3|proxy|proxy-.*"),
                    Map.of("v2-deprecation", "not-yet")),
            new EtcdVersion(3, 7, 0),
            new Removals(Pattern.compile("experimental-.*|discovery|discovery-proxy"), Map.of()));

    private RemovedSettings() {}

    /**
     * Returns a failed gate for each setting that the target version rejects, or ignores in a way that changes
     * behavior.
     *
     * @param isFlag tests whether a setting may be on etcd's command line
     */
    static List<GateView> check(EtcdSettings settings, Predicate<String> isFlag, EtcdVersion target) {
        Removals removals = BY_VERSION.get(target.withoutPatch());
        if (removals == null) {
            return List.of();
        }
        List<GateView> failures = new ArrayList<>();
        for (String name : settings.names()) {
            boolean isRemoved = removals.names().matcher(name).matches();
            boolean hasRemovedValue =
                    value(settings, name).equals(removals.values().get(name));
            String subject = "etcd " + target.minorVersion();
            String source = settings.get(name).map(SourcedValue::source).orElse("--" + name);
            if (hasRemovedValue) {
                failures.add(fail(subject + " rejects the value of " + source + ".", "Remove the setting."));
            } else if (isRemoved && isFlag.test(name)) {
                failures.add(fail(subject + " rejects " + source + ".", remedy(settings, name, target)));
            } else if (isRemoved && hasEffect(settings, name)) {
                failures.add(fail(subject + " ignores " + source + ".", remedy(settings, name, target)));
            }
        }
        return failures;
    }

    private static GateView fail(String evidence, String remedy) {
        return GateView.fail(GateId.SETTINGS_SUPPORTED, evidence).withRemedy(remedy);
    }

    private static String value(EtcdSettings settings, String name) {
        return settings.get(name)
                .map(setting -> setting.value().toLowerCase(Locale.ROOT))
                .orElse("");
    }

    private static boolean hasEffect(EtcdSettings settings, String name) {
        return settings.isSet(name)
                && !IRRELEVANT_SETTINGS.matcher(name).matches()
                && OFF_VALUES.contains(value(settings, name)) == name.equals(SHARED_BUFFER);
    }

    private static String remedy(EtcdSettings settings, String name, EtcdVersion target) {
        String featureGate = FEATURE_GATES.get(name);
        if (!hasEffect(settings, name)) {
            return "Remove the setting.";
        } else if (featureGate != null) {
            return "Replace it by adding " + featureGate + "=" + settings.isEnabled(name) + " to "
                    + describeSetting("feature-gates") + ".";
        } else if (NEW_NAMES.containsKey(name)) {
            return "Replace it with " + describeSetting(NEW_NAMES.get(name)) + ".";
        } else if (!name.startsWith(EXPERIMENTAL_PREFIX) || target.minor() == 6) {
            return "Move all clients to the v3 API, then remove the setting.";
        }
        String newName = describeSetting(name.substring(EXPERIMENTAL_PREFIX.length()));
        // Only etcd 3.6 accepts both spellings.
        return target.minor() == 7
                ? "Replace it with " + newName + "."
                : "Remove it, and set " + newName + " after the upgrade.";
    }

    private static String describeSetting(String name) {
        return name + " (" + EtcdSettings.variable(name) + ")";
    }
}
