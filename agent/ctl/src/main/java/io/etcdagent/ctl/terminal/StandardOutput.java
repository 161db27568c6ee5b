package io.etcdagent.ctl.terminal;

import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A standard output stream that records the cause of a write failure, which {@link PrintStream} discards. This
 * distinguishes a full disk from a reader such as {@code head} that has closed the pipe.
 *
 * <p>Nothing is written after the first failure, because truncated output is better than output with a gap.
 */
public final class StandardOutput extends OutputStream {

    private static final int BUFFER_SIZE = 64 * 1024;

    static final int S_IFMT = 0xF000;
    private static final int S_IFIFO = 0x1000;
    private static final int S_IFSOCK = 0xC000;
    private static final int O_NONBLOCK = 0x800;

    private final OutputStream delegate = new FileOutputStream(FileDescriptor.out);
    private @Nullable IOException failure;

    /** Returns a buffered stream that encodes as UTF-8 regardless of the locale. */
    PrintStream newPrintStream() {
        return new PrintStream(new BufferedOutputStream(this, BUFFER_SIZE), false, StandardCharsets.UTF_8);
    }

    @Override
    public void write(int b) throws IOException {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        if (failure != null) {
            throw failure;
        }
        try {
            delegate.write(bytes, offset, length);
        } catch (IOException e) {
            failure = e;
            throw e;
        }
    }

    /** Returns the cause of lost output, or empty if there was no failure or the reader closed the pipe. */
    public Optional<String> writeError() {
        return failure == null || isBlockingPipe()
                ? Optional.empty()
                : Optional.of(String.valueOf(failure.getMessage()));
    }

    /**
     * Returns whether the output is a blocking pipe or socket, where a write fails only if the reader has closed it.
     * Java does not expose errno, and the exception message is localized.
     */
    private static boolean isBlockingPipe() {
        try {
            int mode = (Integer) Files.getAttribute(Path.of("/proc/self/fd/1"), "unix:mode");
            int fileType = mode & S_IFMT;
            return (fileType == S_IFIFO || fileType == S_IFSOCK) && (readStatusFlags() & O_NONBLOCK) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the file status flags of the output, which the kernel prints in octal (proc_pid_fdinfo(5)). */
    private static int readStatusFlags() throws IOException {
        try (Stream<String> lines = Files.lines(Path.of("/proc/self/fdinfo/1"))) {
            return lines.filter(line -> line.startsWith("flags:"))
                    .findFirst()
                    .map(line ->
                            Integer.parseInt(line.substring("flags:".length()).strip(), 8))
                    .orElse(O_NONBLOCK);
        }
    }
}
