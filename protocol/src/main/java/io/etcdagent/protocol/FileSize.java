package io.etcdagent.protocol;

import java.util.List;
import java.util.Locale;

/** The size of a file, for people to read. */
public final class FileSize {

    private static final List<String> UNITS = List.of("KiB", "MiB", "GiB", "TiB");

    private FileSize() {}

    /** For example {@code 512 B}, {@code 40.1 MiB}. */
    public static String format(long bytes) {
        if (bytes < 1024) {
            return bytes + " B";
        }
        double amount = bytes / 1024.0;
        int unit = 0;
        // From here on, rounding would show 1024.0.
        while (amount >= 1023.95 && unit < UNITS.size() - 1) {
            amount /= 1024;
            unit++;
        }
        return String.format(Locale.ROOT, "%.1f %s", amount, UNITS.get(unit));
    }
}
