package io.etcdagent.daemon.host.systemd;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A line of etcd's log, with the log message separated from client-supplied content such as keys and user names.
 * Patterns must be matched against {@code message}, never against {@code text}.
 *
 * <p>The zap logger escapes newlines, so a client cannot forge a log line. The text logger of etcd 3.3 and 3.4
 * (capnslog) does not escape them, so even {@code message} may be forged on those versions.
 *
 * @param text the whole line
 * @param message the message and the error, without the header or the contents of quoted strings
 * @param fatal whether etcd exits after logging at this level
 */
public record LogLine(String text, String message, boolean fatal) {

    /** The length above which a message is truncated in the middle, to bound the cost of pattern matching. */
    public static final int MAX_MESSAGE_LENGTH = 2048;

    private static final Pattern ZAP_RECORD = Pattern.compile("\\{\"level\":\"|\\d{4}-\\S+\\t[a-z]+\\t");
    private static final Pattern JSON_HEADER = Pattern.compile("(?=\\{\"level\":\"(\\w+)\")");
    private static final Pattern CONSOLE_HEADER =
            Pattern.compile("\\d{4}-[\\d-]+T\\S+ ([a-z]+) (?:(?:\\S+ )?\\S+\\.go:\\d+ )?");
    private static final Pattern CAPNSLOG_HEADER = Pattern.compile("(?:\\S+ \\S+ )?([A-Z]) \\| (?:[\\w/]+: )?");

    private static final Set<String> FATAL_LEVELS = Set.of("fatal", "panic", "C");

    /** The zap fields that describe an event. Other fields may contain client-supplied content. */
    private static final Set<String> MESSAGE_FIELDS = Set.of("msg", "error", "alarm");

    /** The content of a JSON or Go string literal. */
    private static final String STRING_CONTENT = "(?:[^\"\\\\]++|\\\\.)*+";

    /** Matches a brace, a field with a string value, or any other string, so that no match starts inside a string. */
    private static final Pattern JSON_TOKEN = Pattern.compile(
            "[{}]|\"(" + STRING_CONTENT + ")(?:\": ?\"(" + STRING_CONTENT + "))?(?:\"|\\\\?$)", Pattern.DOTALL);

    private static final Pattern ESCAPE = Pattern.compile("\\\\([\"\\\\])");
    private static final Pattern QUOTED = Pattern.compile("\"" + STRING_CONTENT + "(?:\"|\\\\?$)", Pattern.DOTALL);

    /** Captures the reason for a rejected connection, which the text logger quotes even though etcd generates it. */
    private static final Pattern REJECTED_CONNECTION =
            Pattern.compile("rejected connection from \"[^\"]*\" \\(error \"(" + STRING_CONTENT + ")\"");

    /** Matches the names that etcd and Go's TLS library print without quotes. */
    private static final Pattern UNQUOTED_NAME =
            Pattern.compile("(?<=\\b(?:user|role|token):? ).*|(?<=certificate is valid for ).*(?=, not )");

    /** Matches a field whose value is a string, a flat list or a scalar, or else any string. Either may be cut off. */
    private static final Pattern FIELD = Pattern.compile(
            "\"(" + STRING_CONTENT + ")(?:\": ?(?:\"(" + STRING_CONTENT + ")\"?|(\\[[^\\[\\]{]*+]|[\\w.+-]++))|\"?)");

    /** The zap fields that say nothing about the event. */
    private static final Set<String> HEADER_FIELDS = Set.of("level", "ts", "caller", "logger", "stacktrace");

    private static final Pattern TIME_OF_DAY =
            Pattern.compile("(?:\\{\"level\":\"\\w+\",\"ts\":\")?\\d{4}-\\d\\d-\\d\\d[T ](\\d\\d:\\d\\d:\\d\\d)");

    /** etcd's message for any failed start, whether or not discovery is in use. */
    private static final String FAILED_START = "discovery failed: ";

    /** Parses a line in which tabs have been replaced with spaces. */
    public static LogLine parse(String text) {
        Matcher json = JSON_HEADER.matcher(text);
        if (json.lookingAt()) {
            return of(text, readFields(text), json.group(1));
        }
        Matcher console = CONSOLE_HEADER.matcher(text);
        if (console.lookingAt()) {
            int fields = text.indexOf(" {\"", console.end());
            String message = fields < 0
                    ? text.substring(console.end())
                    : text.substring(console.end(), fields) + ": " + readFields(text.substring(fields));
            return of(text, message, console.group(1));
        }
        // Under systemd, capnslog writes no header.
        Matcher header = CAPNSLOG_HEADER.matcher(text);
        boolean hasHeader = header.lookingAt();
        String message = hasHeader ? text.substring(header.end()) : text;
        Matcher rejection = REJECTED_CONNECTION.matcher(message);
        if (rejection.lookingAt()) {
            message = "rejected connection: " + unescape(rejection.group(1));
        }
        return of(text, message, hasHeader ? header.group(1) : "");
    }

    private static LogLine of(String text, String rawMessage, String level) {
        String message = QUOTED.matcher(rawMessage).replaceAll("\"\"");
        if (message.length() > MAX_MESSAGE_LENGTH) {
            int half = MAX_MESSAGE_LENGTH / 2;
            message = message.substring(0, half) + "…" + message.substring(message.length() - half + 1);
        }
        return new LogLine(text, UNQUOTED_NAME.matcher(message).replaceAll(""), FATAL_LEVELS.contains(level));
    }

    /** Joins the message fields of a JSON object, which may be incomplete. Nested objects are skipped. */
    private static String readFields(String json) {
        StringJoiner message = new StringJoiner(": ");
        Matcher token = JSON_TOKEN.matcher(json);
        int depth = 0;
        while (token.find()) {
            if (token.group(1) == null) {
                depth += token.group().equals("{") ? 1 : -1;
            } else if (depth == 1 && token.group(2) != null && MESSAGE_FIELDS.contains(token.group(1))) {
                message.add(unescape(token.group(2)));
            }
        }
        return message.toString();
    }

    /**
     * Returns the line for a reader: the time as logged, the message, the error, and the fields that add to them. Like
     * {@code text}, it has client-supplied content.
     */
    public String quote() {
        Matcher console = CONSOLE_HEADER.matcher(text);
        Matcher capnslog = CAPNSLOG_HEADER.matcher(text);
        String body = "";
        if (JSON_HEADER.matcher(text).lookingAt()) {
            body = quoteFields("", text);
        } else if (console.lookingAt()) {
            int fields = text.indexOf(" {\"", console.end());
            int end = fields < 0 ? text.length() : fields;
            body = quoteFields(text.substring(console.end(), end), text.substring(end));
        } else if (capnslog.lookingAt()) {
            body = text.substring(capnslog.end());
        }
        if (body.isBlank()) {
            return text;
        }
        Matcher time = TIME_OF_DAY.matcher(text);
        return (time.lookingAt() ? time.group(1) + " " : "")
                + (body.startsWith(FAILED_START) ? body.substring(FAILED_START.length()) : body);
    }

    private static String quoteFields(String start, String json) {
        StringBuilder event = new StringBuilder(start);
        StringJoiner others = new StringJoiner(", ", " (", ")").setEmptyValue("");
        Matcher field = FIELD.matcher(json);
        while (field.find()) {
            String name = field.group(1);
            String value = field.group(2) != null
                    ? unescape(field.group(2))
                    : Objects.requireNonNullElse(field.group(3), "").replace("\"", "");
            if (value.isEmpty() || HEADER_FIELDS.contains(name)) {
                continue;
            }
            if (MESSAGE_FIELDS.contains(name)) {
                event.append(event.isEmpty() ? "" : ": ").append(value);
            } else {
                others.add(name + "=" + value);
            }
        }
        return event.toString() + others;
    }

    private static String unescape(String content) {
        return ESCAPE.matcher(content).replaceAll("$1");
    }

    /**
     * Drops the continuation lines of zap records that journald has split (LineMax= in journald.conf), because a client
     * can control their entire text. The scan runs backward from a record's closing brace, because the start of the
     * record may be missing from the input.
     */
    public static List<String> dropContinuations(List<String> lines) {
        if (lines.stream().noneMatch(line -> ZAP_RECORD.matcher(line).lookingAt())) {
            return lines;
        }
        Deque<String> kept = new ArrayDeque<>();
        boolean continuation = false;
        for (int i = lines.size() - 1; i >= 0; i--) {
            String line = lines.get(i);
            continuation = !ZAP_RECORD.matcher(line).lookingAt() && (continuation || line.endsWith("}"));
            if (!continuation) {
                kept.addFirst(line);
            }
        }
        return List.copyOf(kept);
    }

    /** Returns whether the message starts with a match of the pattern. */
    public boolean startsWith(Pattern pattern) {
        return pattern.matcher(message).lookingAt();
    }
}
