package io.etcdagent.daemon.tls;

import io.etcdagent.daemon.storage.ReadAccess;
import io.etcdagent.protocol.tls.PemFile;
import java.nio.file.Path;

/** Opens PEM files that the agent's user may not be allowed to read. */
public final class AgentPem {

    private AgentPem() {}

    /**
     * A PEM file. If it cannot be read for lack of permission, the error says how to grant that to the agent's user.
     */
    public static PemFile of(Path path) {
        return new PemFile(path, file -> ReadAccess.describeDenial(Path.of(file)));
    }
}
