package io.etcdagent.datadir;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KubernetesObjectTest {

    @Test
    void of_namespacedObject_returnsTypeAndNames() {
        assertEquals(
                Optional.of(new KubernetesObject("apps/v1", "ReplicaSt", "shop", "web")),
                parse("k8s\0\n\24\n\7apps/v1\22\11ReplicaSt\22\17\n\15\n\3web\22\0\32\4shop"));
    }

    @Test
    void of_clusterScopedObject_hasEmptyNamespace() {
        assertEquals(
                Optional.of(new KubernetesObject("v1", "Node", "", "n")),
                parse("k8s\0\n\12\n\2v1\22\4Node\22\5\n\3\n\1n"));
    }

    @Test
    void of_unreadableMetadata_returnsTypeOnly() {
        assertEquals(
                Optional.of(new KubernetesObject("v1", "Node", "", "")), parse("k8s\0\n\12\n\2v1\22\4Node\22\2\n\11"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "k8s", "k8s:enc:aescbc:v1:key1:x", "{\"kind\":\"Crd\"}", "k8s\0\n\177"})
    void of_otherEncoding_isEmpty(String value) {
        assertEquals(Optional.empty(), parse(value));
    }

    private static Optional<KubernetesObject> parse(String latin1) {
        return KubernetesObject.of(latin1.getBytes(StandardCharsets.ISO_8859_1));
    }
}
