package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.systemd.UnitName;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * How etcd runs on this host, according to the agent's settings.
 *
 * @param unit the service that runs etcd; empty for a static pod, or anything else that systemd does not run
 * @param hostCommand a program on this host and its arguments, which are equivalent to the etcd that the unit runs in a
 *     container; empty if the unit's own command is used
 * @param stateDirectory where the agent remembers the {@linkplain LastRun last run} of etcd
 */
public record Deployment(Optional<UnitName> unit, List<String> hostCommand, Path stateDirectory) {

    /**
     * The command that copies etcd and its tools out of an image, because a failed container may be gone. Podman has
     * the same commands.
     */
    public static final String COPY_COMMAND =
            "docker cp $(docker create --name etcd-copy IMAGE etcd):/usr/local/bin/. /opt/etcd && docker rm etcd-copy";
}
