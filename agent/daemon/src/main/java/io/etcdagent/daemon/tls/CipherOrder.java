package io.etcdagent.daemon.tls;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;

/**
 * Orders cipher suites with ChaCha20-Poly1305 before AES-GCM. To save memory, the agent runs without the C2 compiler
 * and therefore without AES intrinsics, which makes ChaCha20 three times faster.
 */
public final class CipherOrder {

    private CipherOrder() {}

    public static List<String> fastestFirst(Collection<String> suites) {
        return suites.stream()
                .sorted(Comparator.comparing(suite -> !suite.contains("CHACHA20")))
                .toList();
    }
}
