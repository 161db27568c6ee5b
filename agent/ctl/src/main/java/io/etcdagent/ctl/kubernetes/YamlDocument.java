package io.etcdagent.ctl.kubernetes;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.snakeyaml.engine.v2.api.DumpSettings;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.api.lowlevel.Parse;
import org.snakeyaml.engine.v2.api.lowlevel.Present;
import org.snakeyaml.engine.v2.common.FlowStyle;
import org.snakeyaml.engine.v2.common.ScalarStyle;
import org.snakeyaml.engine.v2.events.DocumentEndEvent;
import org.snakeyaml.engine.v2.events.DocumentStartEvent;
import org.snakeyaml.engine.v2.events.Event;
import org.snakeyaml.engine.v2.events.ImplicitTuple;
import org.snakeyaml.engine.v2.events.MappingEndEvent;
import org.snakeyaml.engine.v2.events.MappingStartEvent;
import org.snakeyaml.engine.v2.events.ScalarEvent;
import org.snakeyaml.engine.v2.events.SequenceEndEvent;
import org.snakeyaml.engine.v2.events.SequenceStartEvent;
import org.snakeyaml.engine.v2.events.StreamEndEvent;
import org.snakeyaml.engine.v2.events.StreamStartEvent;
import org.snakeyaml.engine.v2.exceptions.YamlEngineException;

/**
 * A YAML document in block style that is written from its first node to its last. Its depth and its number of nodes
 * are limited, because a few bytes of input can describe a great many of either.
 */
final class YamlDocument {

    static final int MAX_DEPTH = 100;

    static final int MAX_NODES = 300_000;

    /**
     * Matches the strings that could be taken for another type, also by a parser of YAML 1.1 such as kubectl's. Of those
     * that begin like a number, it spares the ones with a character that no number or date has.
     */
    private static final Pattern AMBIGUOUS = Pattern.compile(
            "(?i)|[yn~=]|<<|yes|no|on|off|true|false|null|[-+]?\\.(inf|nan)|[-+]?\\.?\\d[-+.:_ \\da-fotxz]*");

    private static final ImplicitTuple WITHOUT_TAG = new ImplicitTuple(true, true);

    private final List<Event> events =
            new ArrayList<>(List.of(new StreamStartEvent(), new DocumentStartEvent(false, Optional.empty(), Map.of())));
    private int nodes;
    private int depth;

    void beginMapping() throws LimitException {
        begin(new MappingStartEvent(Optional.empty(), Optional.empty(), true, FlowStyle.BLOCK));
    }

    void endMapping() {
        depth--;
        events.add(new MappingEndEvent());
    }

    void beginSequence() throws LimitException {
        begin(new SequenceStartEvent(Optional.empty(), Optional.empty(), true, FlowStyle.BLOCK));
    }

    void endSequence() {
        depth--;
        events.add(new SequenceEndEvent());
    }

    private void begin(Event collection) throws LimitException {
        if (++depth > MAX_DEPTH) {
            throw new LimitException("is nested more than " + MAX_DEPTH + " levels deep");
        }
        add(collection);
    }

    /** Adds a key or a value. The emitter falls back to quotes wherever the style cannot express the text. */
    void addString(String text) throws LimitException {
        ScalarStyle style = text.indexOf('\n') >= 0 ? ScalarStyle.LITERAL : ScalarStyle.PLAIN;
        addScalar(text, AMBIGUOUS.matcher(text).matches() ? ScalarStyle.DOUBLE_QUOTED : style);
    }

    /** Adds a number, a boolean or {@code null}. */
    void addLiteral(String text) throws LimitException {
        addScalar(text, ScalarStyle.PLAIN);
    }

    private void addScalar(String text, ScalarStyle style) throws LimitException {
        add(new ScalarEvent(Optional.empty(), Optional.empty(), WITHOUT_TAG, text, style));
    }

    private void add(Event node) throws LimitException {
        if (++nodes > MAX_NODES) {
            throw new LimitException("has more than " + MAX_NODES + " names and values");
        }
        events.add(node);
    }

    /**
     * Adds a JSON value. It is read as YAML, of which JSON is a subset, because that keeps every digit of a number.
     *
     * @return false if the text is not one such value, and so nothing was added
     */
    boolean addJson(String json) throws LimitException {
        int formerSize = events.size();
        int formerDepth = depth;
        // With a smaller buffer, the time for a long string grows with the square of its length.
        LoadSettings settings = LoadSettings.builder()
                .setBufferSize(json.length() + 1)
                .setCodePointLimit(Integer.MAX_VALUE)
                .setUseMarks(false)
                .build();
        boolean isValid;
        try {
            isValid = copy(new Parse(settings).parseString(json));
        } catch (YamlEngineException | IllegalArgumentException e) {
            isValid = false;
        }
        if (!isValid) {
            events.subList(formerSize, events.size()).clear();
            depth = formerDepth;
        }
        return isValid;
    }

    private boolean copy(Iterable<Event> parsed) throws LimitException {
        int documents = 0;
        for (Event event : parsed) {
            switch (event.getEventId()) {
                case MappingStart -> beginMapping();
                case MappingEnd -> endMapping();
                case SequenceStart -> beginSequence();
                case SequenceEnd -> endSequence();
                case Scalar -> copy((ScalarEvent) event);
                case DocumentStart -> documents++;
                case Alias -> {
                    return false;
                }
                case StreamStart, StreamEnd, DocumentEnd, Comment -> {}
            }
        }
        return documents == 1;
    }

    private void copy(ScalarEvent scalar) throws LimitException {
        if (scalar.isPlain()) {
            addLiteral(scalar.getValue());
        } else {
            addString(scalar.getValue());
        }
    }

    /** Ends the document, and returns its text. */
    String finish() {
        events.add(new DocumentEndEvent(false));
        events.add(new StreamEndEvent());
        return new Present(DumpSettings.builder().setSplitLines(false).build()).emitToString(events.iterator());
    }
}
