package io.etcdagent.simulation.filesystem;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.ReadableByteChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Path;
import java.util.Arrays;

/** An open file or directory. */
final class MemoryChannel extends FileChannel {

    private final Path path;
    private final Inode inode;
    private final MemoryFileSystem.Listener listener;
    private final boolean interruptible;
    private long position;

    /**
     * Creates a channel.
     *
     * @param interruptible whether calls fail on an interrupted thread, as they do on a channel from {@link
     *     FileChannel#open}
     */
    MemoryChannel(Path path, Inode inode, MemoryFileSystem.Listener listener, boolean interruptible) {
        this.path = path;
        this.inode = inode;
        this.listener = listener;
        this.interruptible = interruptible;
    }

    private void beforeAccess() throws IOException {
        listener.beforeAccess();
        if (interruptible && Thread.currentThread().isInterrupted()) {
            throw new ClosedByInterruptException();
        }
    }

    @Override
    public int read(ByteBuffer target) throws IOException {
        int count = read(target, position);
        position += Math.max(0, count);
        return count;
    }

    @Override
    public int read(ByteBuffer target, long offset) throws IOException {
        beforeAccess();
        byte[] bytes = inode.content().bytes();
        if (offset >= bytes.length) {
            return -1;
        }
        int count = Math.min(target.remaining(), bytes.length - (int) offset);
        target.put(bytes, (int) offset, count);
        return count;
    }

    @Override
    public int write(ByteBuffer source) throws IOException {
        int count = write(source, position);
        position += count;
        return count;
    }

    @Override
    public int write(ByteBuffer source, long offset) throws IOException {
        beforeAccess();
        listener.beforeChange("write", path);
        if (inode.volume().isFull()) {
            throw new IOException(MemoryProvider.NO_SPACE);
        }
        int count = source.remaining();
        byte[] previous = inode.content().bytes();
        byte[] bytes = Arrays.copyOf(previous, Math.max(previous.length, (int) offset + count));
        source.get(bytes, (int) offset, count);
        inode.write(inode.content().afterWrite(bytes));
        return count;
    }

    @Override
    public FileChannel truncate(long size) throws IOException {
        if (size < size()) {
            listener.beforeChange("truncate", path);
            inode.write(Content.of(Arrays.copyOf(inode.content().bytes(), (int) size)));
        }
        return this;
    }

    @Override
    public void force(boolean metaData) throws IOException {
        beforeAccess();
        listener.beforeChange("fsync", path);
        inode.sync();
    }

    @Override
    public long size() throws IOException {
        beforeAccess();
        return inode.content().bytes().length;
    }

    @Override
    public long position() {
        return position;
    }

    @Override
    public FileChannel position(long newPosition) {
        position = newPosition;
        return this;
    }

    @Override
    protected void implCloseChannel() {
        // There is nothing to release.
    }

    // The agent does not use the following methods.

    @Override
    public long read(ByteBuffer[] targets, int offset, int length) {
        throw new UnsupportedOperationException();
    }

    @Override
    public long write(ByteBuffer[] sources, int offset, int length) {
        throw new UnsupportedOperationException();
    }

    @Override
    public long transferTo(long offset, long count, WritableByteChannel target) {
        throw new UnsupportedOperationException();
    }

    @Override
    public long transferFrom(ReadableByteChannel source, long offset, long count) {
        throw new UnsupportedOperationException();
    }

    @Override
    public MappedByteBuffer map(MapMode mode, long offset, long size) {
        throw new UnsupportedOperationException();
    }

    @Override
    public FileLock lock(long offset, long size, boolean shared) {
        throw new UnsupportedOperationException();
    }

    @Override
    public FileLock tryLock(long offset, long size, boolean shared) {
        throw new UnsupportedOperationException();
    }
}
