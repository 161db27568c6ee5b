package io.etcdagent.daemon.tls;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;

/**
 * The order in which the agent prefers cipher suites: ChaCha20-Poly1305 before AES-GCM. To save memory, the agent runs
 * without Java's optimizing compiler (C2), and so without the processor's instructions for AES. ChaCha20 then takes a
 * third of the time.
 */
public final class CipherOrder {

    private CipherOrder() {}

    public static List<String> fastestFirst(Collection<String> suites) {
        return suites.stream()
                .sorted(Comparator.comparing(suite -> !suite.contains("CHACHA20")))
                .toList();
    }
}
