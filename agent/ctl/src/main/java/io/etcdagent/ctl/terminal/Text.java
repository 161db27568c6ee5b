package io.etcdagent.ctl.terminal;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Formatting helpers for names, durations and optional text. */
public final class Text {

    private static final Pattern CAPITALIZED_WORD = Pattern.compile("[A-Z][a-z]+\\b");

    private Text() {}

    /** Returns the text with the prefix, or an empty string if the text is null or empty. */
    public static String prefixed(String prefix, @Nullable String text) {
        return text == null || text.isEmpty() ? "" : prefix + text;
    }

    /** Gives a phrase a capital letter and a period. */
    public static String toSentence(String phrase) {
        return phrase.isEmpty() || phrase.endsWith(".")
                ? phrase
                : Character.toUpperCase(phrase.charAt(0)) + phrase.substring(1) + ".";
    }

    /** Returns a member's name, with its ID if that is etcd's default, or only the ID if it has no name. */
    public static String formatMember(String name, String id) {
        if (name.isEmpty()) {
            return id;
        }
        // A host whose data is gone may not know its member.
        return name.equals("default") && !id.equals("0") ? name + " (" + id + ')' : name;
    }

    /**
     * Returns the time from {@code startedAt} to {@code endedAt}, or to {@code now} if {@code endedAt} is null. The
     * result is for display only, because the timestamps may come from different hosts. Returns empty if {@code
     * startedAt} is null or a timestamp is invalid.
     */
    public static Optional<Duration> elapsed(@Nullable String startedAt, @Nullable String endedAt, Instant now) {
        if (startedAt == null) {
            return Optional.empty();
        }
        try {
            return Optional.of(
                    Duration.between(Instant.parse(startedAt), endedAt == null ? now : Instant.parse(endedAt)));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }

    /** Returns a question such as "Restart e2, e3, one at a time?", with the members in their order. */
    public static String question(String verb, List<String> members, boolean ifRequired) {
        return verb + " " + String.join(", ", members) + (members.size() > 1 ? ", one at a time" : "")
                + (ifRequired ? ", if required?" : "?");
    }

    /** Lowercases the first letter, unless it starts an acronym such as NOSPACE. */
    public static String decapitalize(String text) {
        return CAPITALIZED_WORD.matcher(text).lookingAt()
                ? Character.toLowerCase(text.charAt(0)) + text.substring(1)
                : text;
    }

    /** Replaces a sentence's period with a colon and more text. */
    public static String continueSentence(String sentence, String more) {
        return sentence.replaceFirst("\\.$", ": ") + more;
    }
}
