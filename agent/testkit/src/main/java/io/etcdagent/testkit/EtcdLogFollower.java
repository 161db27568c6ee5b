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

    enum Event {
        /** A new etcd has started. This is the first line that each start writes with zap. */
        STARTS("\"msg\":\"configuring peer listeners\""),
        /** It serves clients. It does so only after it has joined a quorum. */
        SERVES("\"msg\":\"serving client traffic"),
        /** It received SIGTERM or SIGINT. */
        SIGNALLED("\"msg\":\"received signal; shutting down\"");

        private final String words;

        Event(String words) {
            this.words = words;
        }
    }

    /**
     * A line with an event.
     *
     * @param written when it was written, by the clock of that etcd; empty if that cannot be read
     */
    record Line(Event event, Optional<Instant> written) {}

    private static final Pattern WRITTEN = Pattern.compile("\"ts\":\"([^\"]+)\"");
    private static final DateTimeFormatter TIME = new DateTimeFormatterBuilder()
            .append(DateTimeFormatter.ISO_LOCAL_DATE_TIME)
            .appendOffset("+HHMM", "Z")
            .toFormatter();

    private final Path file;
    private long read;

    /** Begins at the present end of the file. */
    EtcdLogFollower(Path file) {
        this.file = file;
        fresh();
    }

    /** The events in the complete lines that were added since the last call. */
    List<Line> more() {
        List<Line> lines = new ArrayList<>();
        for (String line : fresh().lines().toList()) {
            Arrays.stream(Event.values())
                    .filter(event -> line.contains(event.words))
                    .findFirst()
                    .ifPresent(event -> lines.add(new Line(event, written(line))));
        }
        return lines;
    }

    private String fresh() {
        try (RandomAccessFile log = new RandomAccessFile(file.toFile(), "r")) {
            log.seek(read);
            byte[] bytes = new byte[Math.toIntExact(log.length() - read)];
            log.readFully(bytes);
            String text = new String(bytes, StandardCharsets.ISO_8859_1);
            int whole = text.lastIndexOf('\n') + 1;
            read += whole;
            return text.substring(0, whole);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Optional<Instant> written(String line) {
        Matcher matcher = WRITTEN.matcher(line);
        if (!matcher.find()) {
            return Optional.empty();
        }
        try {
            return Optional.of(TIME.parse(matcher.group(1), Instant::from));
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }
}
