package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.unit.ManualCommands;

/**
 * Static information about this node.
 *
 * @param unitKind {@code systemd}, or {@code child-process} in tests
 */
public record NodeIdentity(
        String host, String agentVersion, String unitName, String unitKind, ManualCommands manualCommands) {}
