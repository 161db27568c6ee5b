package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.protocol.GateId;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Validation rules shared by API requests and values stored in etcd. An absent field satisfies every rule. */
public final class FieldRules {

    /** Thrown when a field of a value in etcd violates its rule. */
    public static final class InvalidFieldException extends Exception {

        private static final long serialVersionUID = 1;

        private InvalidFieldException(String field) {
            super("the field \"" + field + "\" has an illegal value");
        }
    }

    public static final int MAX_REASON_LENGTH = 500;
    public static final Duration MAX_SETTLE_TIME = Duration.ofHours(1);

    /** The length limit of a line of text, which leaves room for the subject of a client certificate. */
    public static final int MAX_LINE_LENGTH = 2000;

    private static final Pattern VERSION = Pattern.compile("[1-9]([.](0|[1-9][0-9]{0,5})){2}");
    private static final Pattern HEX_ID = Pattern.compile("0|[1-9a-f][0-9a-f]{0,15}");
    private static final Pattern ID = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,63}");

    /** The gates that a rollout can override. */
    public static final List<String> ROLLOUT_OVERRIDES = List.of(GateId.PREFLIGHT.wireName());

    private FieldRules() {}

    /** Throws an exception that names the field if {@code valid} is false. */
    public static void require(String field, boolean valid) throws InvalidFieldException {
        if (!valid) {
            throw new InvalidFieldException(field);
        }
    }

    /** Returns whether the text is a member or cluster ID as etcd prints it. */
    public static boolean isHexId(@Nullable String text) {
        return matches(HEX_ID, text);
    }

    /** Returns whether the text is the ID of an operation or a rollout. Such an ID needs no quoting in a shell. */
    public static boolean isId(@Nullable String text) {
        return matches(ID, text);
    }

    /** Returns whether the text is an etcd release, such as {@code 3.6.17}. */
    public static boolean isVersion(@Nullable String text) {
        return matches(VERSION, text);
    }

    /**
     * Returns whether the overrides are absent or exactly those allowed for a rollout. A rollout can be forged, so it
     * must not override the gates that protect the other members.
     */
    public static boolean isRolloutOverrides(@Nullable List<String> gates) {
        return gates == null || gates.equals(ROLLOUT_OVERRIDES);
    }

    public static boolean isReason(@Nullable String text) {
        return isLine(text, MAX_REASON_LENGTH);
    }

    /** Returns whether the text is a short line, such as a name or a timestamp that is only displayed. */
    public static boolean isLine(@Nullable String text) {
        return isLine(text, MAX_LINE_LENGTH);
    }

    /** Returns whether the text has no control characters and does not exceed the given length. */
    public static boolean isLine(@Nullable String text, int maxLength) {
        return text == null || (text.length() <= maxLength && text.chars().noneMatch(Character::isISOControl));
    }

    private static boolean matches(Pattern pattern, @Nullable String text) {
        return text == null || pattern.matcher(text).matches();
    }
}
