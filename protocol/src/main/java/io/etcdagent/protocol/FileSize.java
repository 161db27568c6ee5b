package io.etcdagent.protocol;

import java.util.List;
import java.util.Locale;

/** Formats file sizes for display. */
public final class FileSize {

    private static final List<String> UNITS = List.of("B", "KiB", "MiB", "GiB", "TiB");

    private FileSize() {}

    /** Formats a size with a binary unit, such as {@code 512 B} or {@code 40.1 MiB}. */
    public static String format(long bytes) {
        return formatAmount(bytes, bytes) + ' ' + UNITS.get(findUnit(bytes));
    }

    /** Formats a size as a bare number, in the unit that {@link #format} uses for the total. */
    public static String formatAmount(long bytes, long total) {
        int unit = findUnit(total);
        return unit == 0 ? Long.toString(bytes) : String.format(Locale.ROOT, "%.1f", bytes / Math.pow(1024, unit));
    }

    private static int findUnit(long bytes) {
        int unit = 0;
        // Amounts of 1023.95 and above would be rounded to "1024.0".
        while (bytes / Math.pow(1024, unit) >= 1023.95 && unit < UNITS.size() - 1) {
            unit++;
        }
        return unit;
    }
}
