package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.model.KeyValue;

/**
 * Reads the rollouts of version 0.5.0, which stay in etcd after an upgrade of the agents. Their additional fields would
 * otherwise pass for the restrictions of a newer version, and block all rollouts.
 */
final class PreviousRolloutFormat {
    private PreviousRolloutFormat() {}

    static boolean matches(KeyValue entry) {
        return hasField(entry, "failureBudget");
    }

    /** Returns whether the rollout must not be continued without the fields that {@link #read} drops. */
    static boolean needsRemovedFeature(KeyValue entry) {
        return hasField(entry, "hook") || hasField(entry, "window");
    }

    static Rollout read(KeyValue entry, ValueFormat<Rollout> format) throws UnsupportedFormatException {
        // An upgrade was a restart with a hook.
        String json = entry.value().replace("\"kind\":\"upgrade\"", "\"kind\":\"restart\"");
        return format.ignoringUnknownFields()
                .read(new KeyValue(entry.key(), json, entry.createRevision(), entry.modRevision(), entry.lease()));
    }

    /** Text within a JSON string cannot match, because its quotes are escaped. */
    private static boolean hasField(KeyValue entry, String name) {
        return entry.value().contains("\"" + name + "\":");
    }
}
