package io.etcdagent.testkit;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads the log of a member's etcd ({@code --logger=zap}) while it grows. Only lines about a start or an end count.
 * Their words are the same in etcd 3.4 and 3.5.
 */
final class EtcdLogFollower {

    enum EventType {
        /** A new etcd has started. This is the first line that each start writes with zap. */
        STARTED("\"msg\":\"configuring peer listeners\""),
        /** It serves clients. It does so only after it has joined a quorum. */
        SERVING("\"msg\":\"serving client traffic"),
        /** It received SIGTERM or SIGINT. */
        SIGNALED("\"msg\":\"received signal; shutting down\"");

        private final String marker;

        EventType(String marker) {
            this.marker = marker;
        }
    }

    /**
     * A line with an event.
     *
     * @param timestamp when it was written, by the clock of that etcd; empty if that cannot be read
     */
    record LogEvent(EventType type, Optional<Instant> timestamp) {}

    private static final Pattern TIMESTAMP_PATTERN = Pattern.compile("\"ts\":\"([^\"]+)\"");
    private static final DateTimeFormatter TIMESTAMP_FORMAT = new DateTimeFormatterBuilder()
            .append(DateTimeFormatter.ISO_LOCAL_DATE_TIME)
            .appendOffset("+HHMM", "Z")
            .toFormatter();

    private final Path file;
    private long offset;

    /** Begins at the present end of the file. */
    EtcdLogFollower(Path file) {
        this.file = file;
        readNewText();
    }

    /** The events in the complete lines that were added since the last call. */
    List<LogEvent> readNewEvents() {
        List<LogEvent> lines = new ArrayList<>();
        for (String line : readNewText().lines().toList()) {
            Arrays.stream(EventType.values())
                    .filter(type -> line.contains(type.marker))
                    .findFirst()
                    .ifPresent(type -> lines.add(new LogEvent(type, timestamp(line))));
        }
        return lines;
    }

    private String readNewText() {
        try (RandomAccessFile log = new RandomAccessFile(file.toFile(), "r")) {
            log.seek(offset);
            byte[] bytes = new byte[Math.toIntExact(log.length() - offset)];
            log.readFully(bytes);
            String text = new String(bytes, StandardCharsets.ISO_8859_1);
            int completeLength = text.lastIndexOf('\n') + 1;
            offset += completeLength;
            return text.substring(0, completeLength);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Optional<Instant> timestamp(String line) {
        Matcher matcher = TIMESTAMP_PATTERN.matcher(line);
        if (!matcher.find()) {
            return Optional.empty();
        }
        try {
            return Optional.of(TIMESTAMP_FORMAT.parse(matcher.group(1), Instant::from));
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }
}
