package io.etcdagent.ctl.kubernetes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.UnknownFieldSet.Field;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The host suite {@code inspect} compares the objects of a real API server with kubectl's. These are the edges. */
class KubernetesValueTest {

    private static final String DAMAGED =
            "This begins like a Kubernetes object, but is truncated, damaged or nested too deeply.";

    private static final ByteString METADATA = field(1, field(1, "web"), field(8, field(1, 1_800_000_000L)));

    private static ByteString field(int number, ByteString... parts) {
        return encode(number, Field.newBuilder().addLengthDelimited(ByteString.copyFrom(List.of(parts))));
    }

    private static ByteString field(int number, String text) {
        return field(number, ByteString.copyFromUtf8(text));
    }

    private static ByteString field(int number, long value) {
        return encode(number, Field.newBuilder().addVarint(value));
    }

    private static ByteString encode(int number, Field.Builder field) {
        return UnknownFieldSet.newBuilder()
                .addField(number, field.build())
                .build()
                .toByteString();
    }

    private static byte[] object(String apiVersion, String kind, ByteString... fields) {
        return ByteString.copyFromUtf8("k8s\0")
                .concat(field(1, field(1, apiVersion), field(2, kind)))
                .concat(field(2, fields))
                .toByteArray();
    }

    private static byte[] customResource(String spec) {
        return bytes("{\"apiVersion\":\"a.example/v1\",\"kind\":\"A\",\"metadata\":{\"uid\":\"u\"},\"spec\":" + spec
                + "}\n");
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static String toYaml(byte[] value) {
        return Objects.requireNonNull(KubernetesValue.of(value).orElseThrow().yaml());
    }

    private static void assertUndecoded(String remark, byte[] value) {
        KubernetesValue decoded = KubernetesValue.of(value).orElseThrow();
        assertEquals(List.of(remark), decoded.remarks());
        assertNull(decoded.yaml());
    }

    private static byte[] pod() {
        ByteString probe = field(10, field(1, field(2, field(2, field(1, 1), field(3, "http")))));
        ByteString limits = field(8, field(1, field(1, "memory"), field(2, field(1, "64Mi"))));
        return object(
                "v1",
                "Pod",
                METADATA,
                field(
                        2,
                        field(1, field(1, "scratch"), field(2, field(2))),
                        field(2, field(1, "app"), field(3, "sh"), field(3, "yes"), limits, probe),
                        field(21, 0)));
    }

    @Test
    void of_pod_hasTheNamesAndFormsOfKubectl() {
        assertEquals("""
                apiVersion: v1
                kind: Pod
                metadata:
                  name: web
                  creationTimestamp: "2027-01-15T08:00:00Z"
                spec:
                  volumes:
                  - name: scratch
                    emptyDir: {}
                  containers:
                  - name: app
                    command:
                    - sh
                    - "yes"
                    resources:
                      limits:
                        memory: 64Mi
                    livenessProbe:
                      httpGet:
                        port: http
                  automountServiceAccountToken: false
                """, toYaml(pod()));
    }

    @Test
    void of_unknownFields_showsThemByNumber() {
        String yaml = toYaml(object(
                "coordination.k8s.io/v1",
                "Lease",
                field(2, field(3, field(1, 5), field(9, 1)), field(90, "new"), field(90, "newer")),
                field(91, field(1, "inner"), field(2, 7)),
                field(92, ByteString.fromHex("fffe"))));

        assertEquals("""
                apiVersion: coordination.k8s.io/v1
                kind: Lease
                spec:
                  acquireTime:
                    seconds: 5
                    9: 1
                  90:
                  - new
                  - newer
                91:
                  1: inner
                  2: 7
                92: //4=
                """, yaml);
    }

    /** Another project's kind may have the name of a built-in one, and other fields. */
    @ParameterizedTest
    @CsvSource({"apps/v1, Future", "apps/v9, Deployment", "apps.openshift.io/v1, Deployment", "v1, Pod.Spec"})
    void of_unknownKind_namesOnlyTheMetadata(String apiVersion, String kind) {
        KubernetesValue value = KubernetesValue.of(object(apiVersion, kind, METADATA, field(2, field(1, 3))))
                .orElseThrow();

        assertEquals(
                List.of("etcd-agentctl does not know this kind, so it shows the numbers of its fields."),
                value.remarks());
        assertTrue(String.valueOf(value.yaml()).matches("(?s).*\n  name: web\n.*\n2:\n  1: 3\n"), value::yaml);
    }

    @Test
    void of_customResource_keepsTypesAndDigits() {
        String spec =
                "{\"id\":9007199254740993,\"mode\":\"0755\",\"on\":true,\"none\":null,\"script\":\"a\\n\\u003cb\\n\"}";

        assertEquals("""
                apiVersion: a.example/v1
                kind: A
                metadata:
                  uid: u
                spec:
                  id: 9007199254740993
                  mode: "0755"
                  "on": true
                  none: null
                  script: |
                    a
                    <b
                """, toYaml(customResource(spec)));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {"{\"f:a\":{}}|'\n      f:a: {}\n'", "{\"f:a\":|'\n      Raw: eyJmOmEiOg==\n'"})
    void of_embeddedJson_isExpandedIfValid(String json, String expectedEnd) {
        String yaml = toYaml(object("v1", "Node", field(1, field(17, field(7, field(1, json))))));

        assertTrue(yaml.endsWith("- fieldsV1:" + expectedEnd), yaml);
    }

    @ParameterizedTest
    @CsvSource({
        "k8s:enc:aescbc:v1:key1:x, aescbc and the key key1",
        "k8s:enc:secretbox:v1:schlüssel 2:a:b, secretbox and the key schlüssel 2",
        "k8s:enc:kms:v1:vault:x, kms v1 named vault",
        "k8s:enc:kms:v2:vault:\22\3abc, kms v2 named vault and the key abc"
    })
    void of_encryptedValue_namesProviderAndKey(String value, String method) {
        KubernetesValue decoded = KubernetesValue.of(bytes(value)).orElseThrow();

        assertTrue(decoded.isEncrypted());
        assertEquals(
                "Kubernetes has encrypted this with the provider " + method + ".",
                decoded.remarks().get(0));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "k8s",
                "k8s:enc:",
                "{\"name\":\"pg1\"}\n",
                "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"a manifest\"}}\n",
                "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"uid\":\"unbalanced\"}\n"
            })
    void of_anotherProgramsValue_isEmpty(String value) {
        assertEquals(Optional.empty(), KubernetesValue.of(bytes(value)));
    }

    @Test
    void of_truncatedAnywhere_saysSo() {
        byte[] pod = pod();
        for (int length = 4; length < pod.length; length++) {
            assertUndecoded(DAMAGED, Arrays.copyOf(pod, length));
        }
    }

    @Test
    void of_randomDamage_isDecodedOrExplained() {
        Random random = new Random(141);
        for (int run = 0; run < 5000; run++) {
            byte[] pod = pod();
            pod[4 + random.nextInt(pod.length - 4)] = (byte) random.nextInt();
            KubernetesValue value = KubernetesValue.of(pod).orElseThrow();
            assertTrue(value.yaml() != null || !value.remarks().isEmpty());
        }
    }

    @Test
    void of_deepNesting_saysSo() {
        String tooDeep = "This Kubernetes object is not decoded, because it is nested more than 100 levels deep.";
        ByteString nested = field(1, 1);
        for (int level = 0; level < 2000; level++) {
            nested = field(90, nested);
        }
        byte[] groups = new byte[1_000_000];
        Arrays.fill(groups, (byte) 0x7b);

        assertUndecoded(tooDeep, object("v1", "Pod", nested));
        assertUndecoded(tooDeep, customResource("[".repeat(500_000) + "]".repeat(500_000)));
        assertUndecoded(DAMAGED, object("v1", "Pod", ByteString.copyFrom(groups)));
    }

    @Test
    void of_tooMuch_saysSo() {
        ByteString emptyContainers = ByteString.copyFrom(Collections.nCopies(YamlDocument.MAX_NODES, field(2)));

        assertUndecoded(
                "This Kubernetes object is not decoded, because it has more than 300000 names and values.",
                object("v1", "Pod", field(2, emptyContainers)));
        assertUndecoded(
                "This Kubernetes object is not decoded, because it is larger than 4.0 MiB.",
                object("v1", "Pod", field(90, "x".repeat(4 << 20))));
    }

    @Test
    void of_largestValueThatEtcdTakes_isWhole() {
        String text = "x".repeat(1_500_000);

        assertTrue(toYaml(customResource('"' + text + '"')).endsWith("spec: " + text + "\n"));
    }
}
