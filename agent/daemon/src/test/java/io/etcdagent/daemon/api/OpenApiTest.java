package io.etcdagent.daemon.api;

import static javax.tools.StandardLocation.CLASS_PATH;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.OpenApiSpec.Node;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Router.Route;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.WireEnum;
import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.JavaFileManager;
import javax.tools.JavaFileObject;
import javax.tools.ToolProvider;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Compares the OpenAPI specification with the route table and the protocol records. */
class OpenApiTest {

    private static final String REQUEST_SUFFIX = "Request";

    private static final String PROTOCOL_PACKAGE = "io.etcdagent.protocol";

    private final Node document = Node.loadSpec();

    @Test
    void paths_matchRoutesRolesAndMediaTypes() {
        Map<String, String> implemented = new TreeMap<>();
        List<Route> table = new FakeAgentApi().routes();
        for (Route route : table) {
            implemented.put(route.toString(), route.role().wireName() + " " + route.mediaType());
        }

        Map<String, String> documented = new TreeMap<>();
        document.get("paths")
                .forEach((path, item) -> item.forEach((method, operation) -> {
                    if (!method.equals("parameters")) {
                        documented.put(
                                method.toUpperCase(Locale.ROOT) + " " + path,
                                operation.get("x-role").text() + " " + successMediaType(operation));
                    }
                }));

        assertEquals(implemented, documented);
    }

    private String successMediaType(Node operation) {
        Node responses = operation.get("responses");
        String success = responses.keys().stream()
                .filter(status -> status.startsWith("2"))
                .findFirst()
                .orElseThrow();
        return responses
                .get(success)
                .resolve(document)
                .get("content")
                .keys()
                .iterator()
                .next();
    }

    @Test
    void schemas_matchProtocolTypes() {
        Set<String> messages = messages().map(Class::getSimpleName).collect(Collectors.toCollection(TreeSet::new));
        assertTrue(messages.size() > 20, messages::toString);
        assertEquals(messages, new TreeSet<>(schemas().keys()));
    }

    @Test
    void schemaProperties_matchRecordComponents() {
        messages().filter(Class::isRecord).forEach(record -> {
            Map<String, String> expected = new TreeMap<>();
            Set<String> required = new TreeSet<>();
            for (RecordComponent component : record.getRecordComponents()) {
                expected.put(component.getName(), expectedSchema(component.getGenericType()));
                boolean optional = component.getAnnotatedType().isAnnotationPresent(Nullable.class)
                        || (record.getSimpleName().endsWith(REQUEST_SUFFIX)
                                && component.getType().isPrimitive());
                if (!optional) {
                    required.add(component.getName());
                }
            }
            Node schema = schemas().get(record.getSimpleName());
            Map<String, String> documented = new TreeMap<>();
            schema.get("properties").forEach((name, property) -> documented.put(name, documentedSchema(property)));

            assertEquals(expected, documented, record.getSimpleName());
            Set<String> documentedRequired = schema.has("required")
                    ? new TreeSet<>(schema.get("required").texts())
                    : Set.of();
            assertEquals(required, documentedRequired, record.getSimpleName());
        });
    }

    @Test
    void enumValues_matchWireNames() {
        messages().filter(Class::isEnum).forEach(type -> {
            List<String> wireNames = Stream.of(type.getEnumConstants())
                    .map(constant -> ((WireEnum) constant).wireName())
                    .toList();
            assertEquals(
                    wireNames,
                    schemas().get(type.getSimpleName()).get("x-extensible-enum").texts(),
                    type.getSimpleName());
        });
    }

    /** A generated client fails on a value that is missing from an {@code enum}. */
    @Test
    void schemas_haveNoClosedEnums() {
        schemas().forEach((name, schema) -> {
            assertFalse(schema.has("enum"), name);
            if (schema.has("properties")) {
                schema.get("properties")
                        .forEach((field, property) -> assertFalse(property.has("enum"), name + "." + field));
            }
        });
    }

    @Test
    void problemTypes_areAllDocumented() {
        assertEquals(
                Stream.of(ProblemType.values()).map(ProblemType::uri).toList(),
                schemas()
                        .get("Problem")
                        .get("properties")
                        .get("type")
                        .get("examples")
                        .texts());
    }

    private Node schemas() {
        return document.get("components").get("schemas");
    }

    /** Returns all records and enums in the protocol package. */
    private static Stream<Class<?>> messages() {
        try (JavaFileManager files =
                ToolProvider.getSystemJavaCompiler().getStandardFileManager(null, null, StandardCharsets.UTF_8)) {
            List<Class<?>> types = new ArrayList<>();
            for (JavaFileObject file :
                    files.list(CLASS_PATH, PROTOCOL_PACKAGE, Set.of(JavaFileObject.Kind.CLASS), false)) {
                Class<?> type = Class.forName(files.inferBinaryName(CLASS_PATH, file));
                if (type.isRecord() || type.isEnum()) {
                    types.add(type);
                }
            }
            // A step is sent only as a NextStep.
            return types.stream()
                    .filter(type ->
                            !Set.of(Step.class, Action.class, Place.class).contains(type.getNestHost()))
                    // These only describe the kinds.
                    .filter(type -> type != OperationField.class && type != OperationKind.Trait.class)
                    // These are columns of the table of diagnoses.
                    .filter(type -> type.getEnclosingClass() != DiagnosisId.class)
                    // This is sent as a string.
                    .filter(type -> type.getNestHost() != BackupName.class);
        } catch (IOException | ClassNotFoundException e) {
            throw new AssertionError(e);
        }
    }

    private static String expectedSchema(Type type) {
        if (type instanceof ParameterizedType list) {
            return list.getRawType().equals(Map.class)
                    ? "object"
                    : "array of " + expectedSchema(list.getActualTypeArguments()[0]);
        }
        return switch (type.getTypeName()) {
            case "java.lang.String" -> "string";
            case "boolean", "java.lang.Boolean" -> "boolean";
            case "int" -> "integer int32";
            case "long", "java.lang.Long" -> "integer int64";
            case "java.lang.Double" -> "number double";
            default -> "#/components/schemas/" + ((Class<?>) type).getSimpleName();
        };
    }

    private static String documentedSchema(Node property) {
        if (property.has("$ref")) {
            return property.get("$ref").text();
        }
        String type = property.get("type").text();
        if (type.equals("array")) {
            return "array of " + documentedSchema(property.get("items"));
        }
        boolean number = type.equals("integer") || type.equals("number");
        return number ? type + " " + property.get("format").text() : type;
    }
}
