package io.etcdagent.daemon.etcd.settings;

import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.snakeyaml.engine.v2.api.ConstructNode;
import org.snakeyaml.engine.v2.exceptions.ComposerException;
import org.snakeyaml.engine.v2.nodes.ScalarNode;
import org.snakeyaml.engine.v2.nodes.Tag;
import org.snakeyaml.engine.v2.resolver.ScalarResolver;
import org.snakeyaml.engine.v2.schema.Schema;

/** The types of scalars in Go's YAML library, which are close to those of YAML 1.1 (resolve.go in yaml.v2). */
final class YamlScalars implements Schema {

    private static final Set<String> NULL = Set.of("", "~", "null", "Null", "NULL");
    private static final Set<String> TRUE =
            Set.of("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON");
    private static final Set<String> FALSE =
            Set.of("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF");

    private static final Set<Tag> TYPED = Set.of(Tag.NULL, Tag.BOOL, Tag.INT, Tag.FLOAT);
    private static final Pattern FLOAT = Pattern.compile("[-+]?(?:\\.\\d+|\\d+(?:\\.\\d*)?)(?:[eE][-+]?\\d+)?");

    @Override
    public ScalarResolver getScalarResolver() {
        return (text, plain) -> plain ? resolve(text) : Tag.STR;
    }

    @Override
    public Map<Tag, ConstructNode> getSchemaTagConstructors() {
        return Map.of();
    }

    private static Tag resolve(String text) {
        if (NULL.contains(text)) {
            return Tag.NULL;
        }
        if (TRUE.contains(text) || FALSE.contains(text)) {
            return Tag.BOOL;
        }
        if (parseInteger(text).isPresent()) {
            return Tag.INT;
        }
        return parseFloat(text).isPresent() ? Tag.FLOAT : Tag.STR;
    }

    /** Returns a string, a boolean or a number, or empty for null. A scalar with an unknown tag is a string. */
    static Optional<Object> valueOf(ScalarNode node) {
        String text = node.getValue();
        Tag tag = node.getTag();
        if (tag.equals(Tag.BINARY)) {
            return Optional.of(decodeBase64(node));
        }
        if (!TYPED.contains(tag)) {
            return Optional.of(text);
        }
        Tag actual = resolve(text);
        if (!actual.equals(tag) && !(tag.equals(Tag.FLOAT) && actual.equals(Tag.INT))) {
            throw new ComposerException("the value does not match its tag", node.getStartMark());
        }
        return tag.equals(Tag.BOOL)
                ? Optional.of(TRUE.contains(text))
                : parseInteger(text).or(() -> parseFloat(text)).map(Object.class::cast);
    }

    private static Optional<BigDecimal> parseInteger(String text) {
        return GoNumbers.parseInteger(dropUnderscores(text))
                .filter(number -> number.bitLength() <= Long.SIZE)
                .map(BigDecimal::new);
    }

    /** Templates may render large integers as floats. etcd's conversion to JSON turns them back into integers. */
    private static Optional<BigDecimal> parseFloat(String text) {
        return Optional.of(dropUnderscores(text))
                .filter(FLOAT.asMatchPredicate())
                .map(Double::valueOf)
                .filter(Double::isFinite)
                .map(number -> new BigDecimal(
                        BigDecimal.valueOf(number).stripTrailingZeros().toPlainString()));
    }

    private static String dropUnderscores(String text) {
        return text.startsWith("_") || text.startsWith(".") ? text : text.replace("_", "");
    }

    private static String decodeBase64(ScalarNode node) {
        try {
            return new String(Base64.getDecoder().decode(node.getValue().replace("\n", "")), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException e) {
            throw new ComposerException("the value is not Base64", node.getStartMark());
        }
    }
}
