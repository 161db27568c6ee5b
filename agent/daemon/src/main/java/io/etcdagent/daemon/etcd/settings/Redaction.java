package io.etcdagent.daemon.etcd.settings;

import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Keeps secrets out of everything that quotes etcd's settings. A secret can be in three places:
 *
 * <ul>
 *   <li>in a setting that is not {@linkplain EtcdSettings#isPrintable printable};
 *   <li>in a URL, as its password;
 *   <li>in an <i>overrun</i>: the following lines of a file, which become part of a value that lacks its closing quote.
 *       Paths and names reach too many messages to redact each, so {@link EtcdSettings} drops an overrun on reading.
 * </ul>
 */
public final class Redaction {

    private static final int MAX_VALUE_LENGTH = 200;
    private static final String MASK = "***";

    /** Stands for an overrun. It is ASCII, because it must be valid in a path in any locale. */
    private static final String OVERRUN_MARK = "[...]";

    /** Matches the start of an assignment, but not a member in initial-cluster. */
    private static final String ASSIGNMENT = "[A-Z][A-Z0-9_]*+=(?!(?:http|unix)s?://)";

    /**
     * Matches from a line break inside a list item, a comment line, or an assignment. A list may have an item per line.
     * One of etcd's variables also counts if a backslash or a missing line break has joined it to the value.
     */
    private static final Pattern OVERRUN = Pattern.compile(
            "(?s)(?:(?<=[^,\\s])\\h*+\\R\\s*+[^,]|\\R\\h*+#|(?:\\s|(?<=[^_])(?=ETCD))" + ASSIGNMENT + ").*");

    /** Matches etcd's output up to the first value of its environment, of its arguments, or of an overrun. */
    private static final Pattern BEFORE_VALUES = Pattern.compile(
            "recognized (?:and used )?environment variable.{1,30}?ETCD_[^=\"]*\"?|\"msg\":\"Running: \"|\\sRunning: "
                    + "|\\\\(?:n|x0a)(?:#|[\\w-]++[=:])|(?:^|[ '])" + ASSIGNMENT);

    /**
     * Matches the parts of a printable value that may be secret: a password, even in a malformed URL, a comment on the
     * same line, and what another variable is set to.
     */
    private static final Pattern SECRET_PART =
            Pattern.compile("(?s)(?<=:)(?!//).{1,256}(?=@)|\\s#.*|(?<=[A-Z]=)(?!\\w++://).*");

    /** Matches an argument that belongs to no flag, such as a token after a space too many. */
    private static final Pattern STRAY_ARGUMENT =
            Pattern.compile("(?<=['\"])(?!(?:true|false)\\W)[^'\"]++(?=['\"] is not a valid flag)");

    private static final Pattern WORD = Pattern.compile("[\\p{L}\\p{N}]+");

    private static final Pattern USER_INFO = Pattern.compile("://[^\\s\"]{1,256}@");
    private static final Pattern AFTER_FIRST_WORD = Pattern.compile("(?s)[\\s\\p{C}].*");

    private Redaction() {}

    /** Returns a value with a mark in place of its overrun. A well-formed value is returned unchanged. */
    public static String dropOverrun(String value) {
        return OVERRUN.matcher(value).replaceFirst(OVERRUN_MARK);
    }

    /** Returns whether {@link #dropOverrun} has shortened the value. */
    public static boolean hadOverrun(String value) {
        return value.endsWith(OVERRUN_MARK);
    }

    /** Returns the value of a printable setting for a message: its first word, of a limited length. */
    public static String redactValue(String value) {
        String text = redactUrls(maskSecretParts(AFTER_FIRST_WORD.matcher(value).replaceFirst("…"), value));
        return text.length() > MAX_VALUE_LENGTH ? text.substring(0, MAX_VALUE_LENGTH) + "…" : text;
    }

    /** Masks the user and the password of each URL in the text. */
    public static String redactUrls(String text) {
        return USER_INFO.matcher(text).replaceAll("://" + MASK + "@");
    }

    /** Removes the values from a line in which etcd lists settings. It also lists variables that it does not know. */
    public static String redactOutput(String line) {
        Matcher matcher = BEFORE_VALUES.matcher(line);
        return redactUrls(matcher.find() ? line.substring(0, matcher.end()) + " (value omitted)" : line);
    }

    /** Like {@link #redactOutput(String)}, and also masks whatever may be secret in the given settings. */
    public static String redactOutput(String line, EtcdSettings settings) {
        String result = STRAY_ARGUMENT.matcher(line).replaceAll(MASK);
        for (String name : settings.names()) {
            if (settings.isSet(name) && !EtcdSettings.isPrintable(name)) {
                String value = dropOverrun(settings.get(name).orElseThrow().value());
                result = result.replaceAll("(?<!\\w)" + toPatternWithEscapes(value) + "(?!\\w)", MASK);
            }
        }
        result = redactOutput(result);
        for (String name : settings.names()) {
            if (settings.isSet(name)) {
                result =
                        maskSecretParts(result, settings.get(name).orElseThrow().value());
            }
        }
        return result;
    }

    /** Masks each word of a value's secret parts, because etcd quotes fragments of a value that it cannot parse. */
    private static String maskSecretParts(String text, String value) {
        Set<String> words = SECRET_PART
                .matcher(value)
                .results()
                .flatMap(part -> WORD.matcher(part.group()).results())
                .map(MatchResult::group)
                .collect(Collectors.toSet());
        return WORD.matcher(text).replaceAll(word -> words.contains(word.group()) ? MASK : word.group());
    }

    /** Returns a pattern for the value, however often Go and the log format have escaped its quotes and backslashes. */
    private static String toPatternWithEscapes(String value) {
        StringBuilder pattern = new StringBuilder();
        for (String part : value.split("(?=[\"\\\\])", -1)) {
            pattern.append("\\\\{0,3}").append(Pattern.quote(part));
        }
        return pattern.toString();
    }
}
