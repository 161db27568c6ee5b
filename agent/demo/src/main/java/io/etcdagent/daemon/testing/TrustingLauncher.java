package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import java.nio.file.Path;
import java.util.Optional;

/** Skips the owner check, because the tests and the quickstart run etcd from the directories of any user. */
public class TrustingLauncher extends ProcessLauncher {

    @Override
    public Optional<String> blocker(Path program) {
        return Optional.empty();
    }
}
