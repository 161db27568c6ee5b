package io.etcdagent.daemon.unit;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;

/** Reads the end of a log file, however long the file is. */
public final class LogTail {

    private static final int BYTES_PER_LINE = 1 << 10;
    private static final int MIN_BYTES = 64 << 10;
    private static final int MAX_BYTES = 4 << 20;

    private LogTail() {}

    /**
     * The newest lines, oldest first; none if there is no file. There are fewer than requested if they are longer than
     * 1 KiB on average, or than 4 MiB together.
     */
    public static List<String> read(Path file, int maxLines) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            long size = channel.size();
            long readLimit = Math.min(MAX_BYTES, Math.max(MIN_BYTES, (long) BYTES_PER_LINE * maxLines));
            ByteBuffer tail = ByteBuffer.allocate((int) Math.min(size, readLimit));
            while (tail.hasRemaining() && channel.read(tail, size - tail.remaining()) >= 0) {
                // Read until the buffer is full, or the file was truncated meanwhile.
            }
            List<String> lines = new String(tail.array(), 0, tail.position(), StandardCharsets.UTF_8)
                    .lines()
                    .toList();
            // The text before the first line break may be the end of a longer line.
            int firstCompleteLine = size > readLimit && lines.size() > 1 ? 1 : 0;
            return List.copyOf(lines.subList(Math.max(firstCompleteLine, lines.size() - maxLines), lines.size()));
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }
}
