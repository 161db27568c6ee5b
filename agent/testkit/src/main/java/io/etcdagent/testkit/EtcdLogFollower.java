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
 * Tails an etcd log ({@code --logger=zap}) for startup and shutdown events. The messages are the same in etcd 3.4 and
 * 3.5.
 */
final class EtcdLogFollower {

    enum EventType {
        /** The first line that a new process logs. */
        STARTED("\"msg\":\"configuring peer listeners\""),
        /** The member has joined a quorum and serves clients. */
        SERVING("\"msg\":\"serving client traffic"),
        /** The process received SIGTERM or SIGINT. */
        SIGNALED("\"msg\":\"received signal; shutting down\"");

        private final String marker;

        EventType(String marker) {
            this.marker = marker;
        }
    }

    /**
     * An event from the log.
     *
     * @param timestamp the time according to etcd's clock, or empty if it cannot be parsed
     */
    record LogEvent(EventType type, Optional<Instant> timestamp) {}

    private static final Pattern TIMESTAMP_PATTERN = Pattern.compile("\"ts\":\"([^\"]+)\"");
    private static final DateTimeFormatter TIMESTAMP_FORMAT = new DateTimeFormatterBuilder()
            .append(DateTimeFormatter.ISO_LOCAL_DATE_TIME)
            .appendOffset("+HHMM", "Z")
            .toFormatter();

    private final Path file;
    private long offset;

    /** Starts at the current end of the file. */
    EtcdLogFollower(Path file) {
        this.file = file;
        readNewText();
    }

    /** Returns the events in the complete lines appended since the last call. */
    List<LogEvent> readNewEvents() {
        List<LogEvent> events = new ArrayList<>();
        for (String line : readNewText().lines().toList()) {
            Arrays.stream(EventType.values())
                    .filter(type -> line.contains(type.marker))
                    .findFirst()
                    .ifPresent(type -> events.add(new LogEvent(type, parseTimestamp(line))));
        }
        return events;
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

    private static Optional<Instant> parseTimestamp(String line) {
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
