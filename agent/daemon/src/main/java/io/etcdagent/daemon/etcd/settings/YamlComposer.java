package io.etcdagent.daemon.etcd.settings;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.common.Anchor;
import org.snakeyaml.engine.v2.common.ScalarStyle;
import org.snakeyaml.engine.v2.composer.Composer;
import org.snakeyaml.engine.v2.exceptions.ComposerException;
import org.snakeyaml.engine.v2.nodes.MappingNode;
import org.snakeyaml.engine.v2.nodes.Node;
import org.snakeyaml.engine.v2.nodes.NodeTuple;
import org.snakeyaml.engine.v2.nodes.ScalarNode;
import org.snakeyaml.engine.v2.nodes.SequenceNode;
import org.snakeyaml.engine.v2.nodes.Tag;
import org.snakeyaml.engine.v2.parser.Parser;

/**
 * Builds the tree of the first document, with its aliases and merges expanded, so that no entry depends on another.
 *
 * <p>The library's own merging follows the specification. Go's does not: a merged entry also overrides one that is
 * written above it (decode.go in yaml.v2).
 */
final class YamlComposer extends Composer {

    private static final int MAX_DEPTH = 100;
    private static final int MAX_NODES = 100_000;
    private static final Pattern ANCHOR = Pattern.compile("[\\w-]+");

    /** Matches the one escape of YAML 1.2 that Go lacks. */
    private static final Pattern ESCAPED_SLASH = Pattern.compile("(?<!\\\\)(?:\\\\\\\\)*+\\\\/");

    private final int[] codePoints;
    private int depth;
    private int nodes;

    YamlComposer(LoadSettings settings, Parser parser, String text) {
        super(settings, parser);
        this.codePoints = text.codePoints().toArray();
    }

    /** Returns empty if there is no document. The text after the first one need not be valid. */
    Optional<Node> composeFirst() {
        return hasNext() ? Optional.of(expand(next())) : Optional.empty();
    }

    @Override
    protected Node composeKeyNode(MappingNode mapping) {
        Node key = super.composeKeyNode(mapping);
        if (key.getTag().equals(Tag.MERGE)) {
            // Keeps the library from merging.
            key.setTag(Tag.STR);
        }
        return key;
    }

    @Override
    protected Node composeMappingNode(Optional<Anchor> anchor) {
        return descend(() -> super.composeMappingNode(anchor));
    }

    @Override
    protected SequenceNode composeSequenceNode(Optional<Anchor> anchor) {
        return descend(() -> super.composeSequenceNode(anchor));
    }

    private <T> T descend(Supplier<T> step) {
        if (++depth > MAX_DEPTH) {
            throw new ComposerException("the nesting is too deep", Optional.empty());
        }
        T result = step.get();
        depth--;
        return result;
    }

    private Node expand(Node node) {
        if (++nodes > MAX_NODES) {
            throw new ComposerException("the aliases expand to too much", node.getStartMark());
        }
        if (!node.getAnchor().map(Anchor::getValue).stream().allMatch(ANCHOR.asMatchPredicate())) {
            throw new ComposerException("Go does not allow this name for an anchor", node.getStartMark());
        }
        if (node instanceof MappingNode mapping) {
            return descend(() -> new MappingNode(Tag.MAP, expandEntries(mapping), mapping.getFlowStyle()));
        }
        if (node instanceof SequenceNode sequence) {
            return descend(() -> new SequenceNode(
                    Tag.SEQ, sequence.getValue().stream().map(this::expand).toList(), sequence.getFlowStyle()));
        }
        ScalarNode scalar = (ScalarNode) node;
        if (scalar.getScalarStyle() == ScalarStyle.DOUBLE_QUOTED
                && ESCAPED_SLASH.matcher(sourceOf(scalar)).find()) {
            throw new ComposerException("Go does not know this escape", node.getStartMark());
        }
        return new ScalarNode(
                scalar.getTag(),
                true,
                scalar.getValue(),
                scalar.getScalarStyle(),
                scalar.getStartMark(),
                scalar.getEndMark());
    }

    private String sourceOf(Node node) {
        int start = node.getStartMark().orElseThrow().getIndex();
        return new String(codePoints, start, node.getEndMark().orElseThrow().getIndex() - start);
    }

    /** Returns the entries in the order in which Go assigns them, so the last of equal keys wins. */
    private List<NodeTuple> expandEntries(MappingNode mapping) {
        List<NodeTuple> entries = new ArrayList<>();
        for (NodeTuple entry : mapping.getValue()) {
            if (!(entry.getKeyNode() instanceof ScalarNode key)) {
                throw new ComposerException(
                        "JSON has no such key", entry.getKeyNode().getStartMark());
            }
            Node value = expand(entry.getValueNode());
            if (key.isPlain() && key.getValue().equals("<<")) {
                entries.addAll(merge(key, value));
            } else {
                entries.add(new NodeTuple(expand(key), value));
            }
        }
        return entries;
    }

    /** Returns the entries of the merged mappings, of which the first takes precedence. */
    private static List<NodeTuple> merge(Node key, Node value) {
        List<NodeTuple> entries = new ArrayList<>();
        for (Node source : value instanceof SequenceNode sequence ? sequence.getValue() : List.of(value)) {
            if (!(source instanceof MappingNode mapping)) {
                throw new ComposerException("only mappings can be merged", key.getStartMark());
            }
            entries.addAll(0, mapping.getValue());
        }
        return entries;
    }
}
