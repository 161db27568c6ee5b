package io.etcdagent.daemon.etcd.settings;

import java.math.BigInteger;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses numbers as Go does, for flags and for YAML. */
final class GoNumbers {

    private static final Pattern INTEGER = Pattern.compile(
            "([-+]?)(?:0x((?:_?[0-9a-f]){1,64})|0b((?:_?[01]){1,64})|0o?((?:_?[0-7]){1,64})|(0|[1-9](?:_?[0-9]){0,64}))");

    /** The radix of each group of digits in {@link #INTEGER}. */
    private static final int[] RADIXES = {16, 2, 8, 10};

    private GoNumbers() {}

    /** Parses an integer like strconv.ParseInt with base 0, for which {@code 0100} is 64. Returns empty if it is none. */
    static Optional<BigInteger> parseInteger(String text) {
        Matcher integer = INTEGER.matcher(text.toLowerCase(Locale.ROOT));
        if (integer.matches()) {
            for (int i = 0; i < RADIXES.length; i++) {
                String digits = integer.group(i + 2);
                if (digits != null) {
                    return Optional.of(new BigInteger(integer.group(1) + digits.replace("_", ""), RADIXES[i]));
                }
            }
        }
        return Optional.empty();
    }
}
