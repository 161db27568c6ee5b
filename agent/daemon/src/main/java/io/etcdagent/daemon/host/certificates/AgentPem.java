package io.etcdagent.daemon.host.certificates;

import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.tls.PemFile;
import java.nio.file.Path;

/** Creates {@link PemFile}s whose permission errors name the agent's user. */
public final class AgentPem {

    private AgentPem() {}

    /** Returns a PEM file whose permission errors explain how to grant the agent access. */
    public static PemFile of(Path path) {
        return new PemFile(path, SafeFiles::readAllBytes, file -> ReadAccess.describeDenial(Path.of(file)));
    }
}
