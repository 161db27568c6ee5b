package io.etcdagent.protocol.transfer;

import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import java.time.Duration;

/**
 * The progress of a long transfer, such as a snapshot.
 *
 * @param bytes the number of bytes transferred so far
 * @param totalBytes the expected size, which may be an estimate
 * @param elapsed the time since the transfer started
 */
public record TransferProgress(long bytes, long totalBytes, Duration elapsed) {

    /** The minimum elapsed time for a meaningful transfer rate. */
    private static final Duration MIN_RATE_INTERVAL = Duration.ofSeconds(1);

    /** Returns a description such as {@code 256.0 MiB of 1.0 GiB (25%), 64.0 MiB/s, 12 s remaining}. */
    public String describe() {
        boolean totalKnown = totalBytes > 0 && bytes <= totalBytes;
        String amount = FileSize.format(bytes)
                + (totalKnown ? " of " + FileSize.format(totalBytes) + " (" + bytes * 100 / totalBytes + "%)" : "");
        if (bytes == 0 || elapsed.compareTo(MIN_RATE_INTERVAL) < 0) {
            return amount;
        }
        double bytesPerSecond = bytes * 1000.0 / elapsed.toMillis();
        String rate = amount + ", " + FileSize.format((long) bytesPerSecond) + "/s";
        long seconds = (long) Math.ceil((totalBytes - bytes) / bytesPerSecond);
        return seconds <= 0 ? rate : rate + ", " + Durations.format(Duration.ofSeconds(seconds)) + " remaining";
    }
}
