package io.etcdagent.systemd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Keeps the last lines of untrusted text in bounded memory: less than 2 MiB for 2000 lines. Not thread-safe.
 *
 * <p>To save space, old lines are shortened rather than dropped, so a result with fewer lines than requested has the
 * start of the text. A shortened line keeps its last character, which shows whether it ends a JSON record. Lines end
 * as in {@link String#lines}, so splitting the result again cannot multiply them.
 */
public final class LineTail {

    private static final int MAX_LINE_BYTES = 128 << 10;
    private static final int MAX_RECENT_LENGTH = 256 << 10;
    private static final int MAX_OLD_LINE_LENGTH = 512;
    private static final int MAX_FILE_BYTES = 4 << 20;

    private final int maxLines;
    private final Predicate<String> filter;
    private final Deque<String> oldLines = new ArrayDeque<>();
    private final Deque<String> recentLines = new ArrayDeque<>();
    private final ByteArrayOutputStream partialLine = new ByteArrayOutputStream();
    private int recentLength;
    private byte lastByte;

    public LineTail(int maxLines) {
        this(maxLines, line -> true);
    }

    /** Creates an instance that passes each terminated line to the filter, and skips those that it rejects. */
    public LineTail(int maxLines, Predicate<String> filter) {
        this.maxLines = maxLines;
        this.filter = filter;
    }

    /** Returns the last lines within the last 4 MiB of a file, or an empty list if the file does not exist. */
    public static List<String> readFile(Path file, int maxLines) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            int partialLines = in.skip(Math.max(0, Files.size(file) - MAX_FILE_BYTES)) > 0 ? 1 : 0;
            LineTail tail = new LineTail(maxLines + partialLines);
            tail.read(in, MAX_FILE_BYTES);
            List<String> lines = tail.text().lines().skip(partialLines).toList();
            return lines.subList(Math.max(0, lines.size() - maxLines), lines.size());
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }

    /** Reads only the bytes that are available now, so that neither silence nor continuous output can block. */
    public long readAvailable(InputStream in) throws IOException {
        return read(in, in.available());
    }

    /** Reads up to the limit or the end of the stream, and returns the number of bytes read. */
    public long read(InputStream in, long maxBytes) throws IOException {
        byte[] buffer = new byte[(int) Math.min(maxBytes, 16 << 10)];
        long total = 0;
        int count;
        while ((count = in.readNBytes(buffer, 0, (int) Math.min(buffer.length, maxBytes - total))) > 0) {
            append(buffer, count);
            total += count;
        }
        return total;
    }

    private void append(byte[] bytes, int count) {
        int start = 0;
        for (int i = 0; i < count; i++) {
            if (bytes[i] == '\n' || bytes[i] == '\r') {
                partialLine.write(bytes, start, Math.min(i - start, MAX_LINE_BYTES - partialLine.size()));
                start = i + 1;
                if (bytes[i] == '\r' || lastByte != '\r') {
                    add(decodePartialLine());
                    partialLine.reset();
                }
            }
            lastByte = bytes[i];
        }
        partialLine.write(bytes, start, Math.min(count - start, MAX_LINE_BYTES - partialLine.size()));
    }

    private String decodePartialLine() {
        String line = partialLine.toString(UTF_8);
        return partialLine.size() < MAX_LINE_BYTES ? line : line + "..." + (lastByte < 0 ? '?' : (char) lastByte);
    }

    private void add(String line) {
        if (!filter.test(line)) {
            return;
        }
        recentLines.add(line);
        recentLength += line.length();
        if (oldLines.size() + recentLines.size() > maxLines && oldLines.poll() == null) {
            recentLength -= recentLines.remove().length();
        }
        while (recentLength > MAX_RECENT_LENGTH) {
            String old = recentLines.remove();
            recentLength -= old.length();
            if (old.length() > MAX_OLD_LINE_LENGTH) {
                old = old.substring(0, MAX_OLD_LINE_LENGTH) + "..." + old.charAt(old.length() - 1);
            }
            // A single character outside Latin-1 would double the size of the string.
            oldLines.add(new String(old.getBytes(ISO_8859_1), ISO_8859_1));
        }
    }

    /** Returns the terminated lines, oldest first. */
    public List<String> lines() {
        return Stream.concat(oldLines.stream(), recentLines.stream()).toList();
    }

    /** Returns the terminated lines, followed by any text after the last of them. */
    String text() {
        return String.join(
                "\n",
                Stream.concat(lines().stream(), Stream.of(decodePartialLine())).toList());
    }
}
