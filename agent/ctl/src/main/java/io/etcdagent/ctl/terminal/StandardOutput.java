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
 * The standard output, which remembers why writing to it failed. A {@link PrintStream} does not, but a full disk must
 * not look like a reader such as {@code head}, which stops reading when it has enough.
 *
 * <p>After the first failure nothing more is written: output that ends early is better than output with a gap.
 */
public final class StandardOutput extends OutputStream {

    private static final int BUFFER_SIZE = 64 * 1024;

    private static final int S_IFMT = 0xF000;
    private static final int S_IFIFO = 0x1000;
    private static final int S_IFSOCK = 0xC000;
    private static final int O_NONBLOCK = 0x800;

    private final OutputStream descriptor = new FileOutputStream(FileDescriptor.out);
    private @Nullable IOException failure;

    /** Returns a stream that prints to this output. It uses UTF-8 for keys, whatever the operator's locale. */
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
            descriptor.write(bytes, offset, length);
        } catch (IOException e) {
            failure = e;
            throw e;
        }
    }

    /** Why some of the output was lost; empty if nothing was lost, or if the reader wanted no more. */
    public Optional<String> writeError() {
        return failure == null || isBlockingPipe()
                ? Optional.empty()
                : Optional.of(String.valueOf(failure.getMessage()));
    }

    /**
     * Whether a failed write only means that the reader has stopped. Java does not give us the number of an error, and
     * its message is in the operator's language. But a write to a blocking pipe or socket fails only if nobody reads
     * any more.
     */
    private static boolean isBlockingPipe() {
        try {
            int mode = (Integer) Files.getAttribute(Path.of("/proc/self/fd/1"), "unix:mode");
            int fileType = mode & S_IFMT;
            return (fileType == S_IFIFO || fileType == S_IFSOCK) && (flags() & O_NONBLOCK) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** The flags with which the output was opened. The kernel prints them in octal (proc_pid_fdinfo(5)). */
    private static int flags() throws IOException {
        try (Stream<String> lines = Files.lines(Path.of("/proc/self/fdinfo/1"))) {
            return lines.filter(line -> line.startsWith("flags:"))
                    .findFirst()
                    .map(line ->
                            Integer.parseInt(line.substring("flags:".length()).strip(), 8))
                    .orElse(O_NONBLOCK);
        }
    }
}
