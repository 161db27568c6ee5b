package io.etcdagent.daemon.unit;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;

/** Reads the last lines of a log file of any size. */
public final class LogTail {

    private static final int ESTIMATED_BYTES_PER_LINE = 1 << 10;
    private static final int MIN_BYTES = 64 << 10;
    private static final int MAX_BYTES = 4 << 20;

    private LogTail() {}

    /**
     * Returns the last lines, oldest first, or an empty list if the file does not exist. May return fewer than {@code
     * maxLines} if they average more than 1 KiB or total more than 4 MiB.
     */
    public static List<String> read(Path file, int maxLines) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            long size = channel.size();
            long readLimit = Math.min(MAX_BYTES, Math.max(MIN_BYTES, (long) ESTIMATED_BYTES_PER_LINE * maxLines));
            ByteBuffer tail = ByteBuffer.allocate((int) Math.min(size, readLimit));
            while (tail.hasRemaining() && channel.read(tail, size - tail.remaining()) >= 0) {
                // Read until the buffer is full, or until EOF if the file was truncated concurrently.
            }
            List<String> lines = new String(tail.array(), 0, tail.position(), StandardCharsets.UTF_8)
                    .lines()
                    .toList();
            // The first line may be partial.
            int firstCompleteLine = size > readLimit && lines.size() > 1 ? 1 : 0;
            return List.copyOf(lines.subList(Math.max(firstCompleteLine, lines.size() - maxLines), lines.size()));
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }
}
