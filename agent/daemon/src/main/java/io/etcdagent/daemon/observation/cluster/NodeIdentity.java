package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.host.systemd.ManualCommands;

/**
 * Static information about this node.
 *
 * @param unitKind {@code systemd}, {@code none}, or {@code child-process} in tests
 */
public record NodeIdentity(
        String host, String agentVersion, String unitName, String unitKind, ManualCommands manualCommands) {}
