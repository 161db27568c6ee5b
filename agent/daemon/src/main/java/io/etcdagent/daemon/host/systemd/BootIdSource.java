package io.etcdagent.daemon.host.systemd;

import java.io.IOException;

/** Supplies the ID of the current boot. */
public interface BootIdSource {
    String id() throws IOException;
}
