package io.etcdagent.protocol;

import java.util.List;
import java.util.Locale;

/** Formats file sizes for display. */
public final class FileSize {

    private static final List<String> UNITS = List.of("KiB", "MiB", "GiB", "TiB");

    private FileSize() {}

    /** Formats a size with a binary unit, such as {@code 512 B} or {@code 40.1 MiB}. */
    public static String format(long bytes) {
        if (bytes < 1024) {
            return bytes + " B";
        }
        double amount = bytes / 1024.0;
        int unit = 0;
        // Values of 1023.95 and above would be rounded to "1024.0".
        while (amount >= 1023.95 && unit < UNITS.size() - 1) {
            amount /= 1024;
            unit++;
        }
        return String.format(Locale.ROOT, "%.1f %s", amount, UNITS.get(unit));
    }
}
