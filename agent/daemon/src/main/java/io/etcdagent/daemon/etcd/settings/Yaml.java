package io.etcdagent.daemon.etcd.settings;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.snakeyaml.engine.v2.api.DumpSettings;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.api.lowlevel.Present;
import org.snakeyaml.engine.v2.api.lowlevel.Serialize;
import org.snakeyaml.engine.v2.common.FlowStyle;
import org.snakeyaml.engine.v2.common.SpecVersion;
import org.snakeyaml.engine.v2.exceptions.Mark;
import org.snakeyaml.engine.v2.exceptions.MarkedYamlEngineException;
import org.snakeyaml.engine.v2.exceptions.ScannerException;
import org.snakeyaml.engine.v2.exceptions.YamlEngineException;
import org.snakeyaml.engine.v2.exceptions.YamlVersionException;
import org.snakeyaml.engine.v2.nodes.MappingNode;
import org.snakeyaml.engine.v2.nodes.Node;
import org.snakeyaml.engine.v2.nodes.NodeTuple;
import org.snakeyaml.engine.v2.nodes.ScalarNode;
import org.snakeyaml.engine.v2.nodes.SequenceNode;
import org.snakeyaml.engine.v2.nodes.Tag;
import org.snakeyaml.engine.v2.parser.ParserImpl;
import org.snakeyaml.engine.v2.scanner.StreamReader;

/**
 * Reads YAML as etcd and the kubelet do, with sigs.k8s.io/yaml: only the first document counts, its scalars are those of
 * YAML 1.1, and the last of several duplicate keys wins.
 */
final class Yaml {

    private static final int MAX_ESCAPED_APOSTROPHES = 100;

    private static final LoadSettings LOAD = LoadSettings.builder()
            .setSchema(new YamlScalars())
            .setVersionFunction(Yaml::requireVersion11)
            // YamlComposer limits what they expand to.
            .setMaxAliasesForCollections(Integer.MAX_VALUE)
            .build();

    private static final DumpSettings DUMP = DumpSettings.builder()
            .setSchema(new YamlScalars())
            .setSplitLines(false)
            .build();

    private Yaml() {}

    /** Decodes UTF-8, or UTF-16 with a byte order mark. Go rejects an invalid byte even in a comment. */
    static String decode(byte[] content) throws CharacterCodingException {
        ByteBuffer bytes = ByteBuffer.wrap(content);
        boolean utf16 = content.length >= 2 && (bytes.getChar(0) == 0xfeff || bytes.getChar(0) == 0xfffe);
        return (utf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8)
                .newDecoder()
                .decode(bytes)
                .toString();
    }

    /**
     * Returns the document as maps, lists, strings, booleans and numbers, or an empty map if it has no content. Keys are
     * sorted, and those with a null value are left out.
     *
     * @param subject what an error calls the document
     * @throws IOException if the text is not valid YAML
     */
    static Object load(String text, String subject) throws IOException {
        try {
            return compose(text).flatMap(Yaml::valueOf).orElse(Map.of());
        } catch (YamlEngineException e) {
            // The parser's message is omitted, because it quotes the file, which may contain a password.
            String location = e instanceof MarkedYamlEngineException marked
                    ? marked.getProblemMark()
                            .map(mark -> " (line " + (mark.getLine() + 1) + ")")
                            .orElse("")
                    : "";
            throw new IOException(subject + " is not valid YAML" + location);
        }
    }

    /**
     * Returns a valid document without its comments, aliases and merges, and with some top-level entries replaced. The
     * others keep their form and their quotes.
     */
    static String rewrite(String text, Predicate<String> isRemoved, String addedYaml) {
        List<NodeTuple> entries = Stream.concat(
                        entries(text).filter(entry -> !isRemoved.test(keyOf(entry))), entries(addedYaml))
                .toList();
        Node root = new MappingNode(Tag.MAP, entries, FlowStyle.BLOCK);
        return new Present(DUMP)
                .emitToString(new Serialize(DUMP).serializeOne(root).iterator());
    }

    private static Stream<NodeTuple> entries(String text) {
        return compose(text).orElse(null) instanceof MappingNode mapping ? mapping.getValue().stream() : Stream.empty();
    }

    private static Optional<Node> compose(String text) {
        // YAML 1.1 has three more line breaks than the library knows.
        String input = text.replaceAll("\\r\\n|[\\x85\\x{2028}\\x{2029}]", "\n");
        for (int escapes = 0; ; escapes++) {
            try {
                return new YamlComposer(LOAD, new ParserImpl(LOAD, new StreamReader(LOAD, input)), input)
                        .composeFirst();
            } catch (ScannerException e) {
                // Go also allows \' in double quotes. Only the scanner can tell where those are.
                int index = input.offsetByCodePoints(
                        0, e.getProblemMark().map(Mark::getIndex).orElse(0));
                if (escapes == MAX_ESCAPED_APOSTROPHES || !input.startsWith("\\'", index - 1)) {
                    throw e;
                }
                input = input.substring(0, index - 1) + input.substring(index);
            }
        }
    }

    private static SpecVersion requireVersion11(SpecVersion version) {
        if (version.getMajor() != 1 || version.getMinor() != 1) {
            throw new YamlVersionException(version);
        }
        return version;
    }

    private static Optional<Object> valueOf(Node node) {
        if (node instanceof MappingNode mapping) {
            Map<String, Object> values = new TreeMap<>();
            for (NodeTuple entry : mapping.getValue()) {
                String key = keyOf(entry);
                valueOf(entry.getValueNode())
                        .ifPresentOrElse(value -> values.put(key, value), () -> values.remove(key));
            }
            return Optional.of(values);
        }
        if (node instanceof SequenceNode sequence) {
            // In a list of strings, Go leaves a null item empty.
            return Optional.of(sequence.getValue().stream()
                    .map(item -> valueOf(item).orElse(""))
                    .toList());
        }
        return YamlScalars.valueOf((ScalarNode) node);
    }

    private static String keyOf(NodeTuple entry) {
        return valueOf(entry.getKeyNode()).map(String::valueOf).orElse("");
    }
}
