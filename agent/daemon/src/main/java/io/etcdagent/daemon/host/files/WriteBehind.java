package io.etcdagent.daemon.host.files;

import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Durations;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Writes a large file and syncs it in chunks on a background thread, so that disk I/O overlaps with receiving data. A
 * single sync at the end would increase the total time and delay etcd's WAL syncs on the same disk by several seconds.
 * At most two chunks are dirty in the page cache at any time. Not thread-safe.
 */
public final class WriteBehind {

    /** The chunk size. */
    static final long CHUNK_BYTES = 16L << 20;

    private static final Duration SYNC_TIMEOUT = Duration.ofMinutes(10);

    /** Flushes the file's data to disk. */
    @FunctionalInterface
    public interface Sync {
        void run() throws IOException;
    }

    private final WritableByteChannel channel;
    private final Sync sync;
    private final Time time;

    private long unsyncedBytes;
    private Time.@Nullable Worker worker;

    /**
     * The error from a background sync. Linux reports a write error only once, so a later sync may succeed even though
     * data was lost.
     */
    private volatile @Nullable IOException syncError;

    public WriteBehind(WritableByteChannel channel, Sync sync, Time time) {
        this.channel = channel;
        this.sync = sync;
        this.time = time;
    }

    /** Writes the whole buffer. Blocks if the disk is more than one chunk behind. */
    public void write(ByteBuffer buffer) throws IOException {
        while (buffer.hasRemaining()) {
            unsyncedBytes += channel.write(buffer);
        }
        if (unsyncedBytes >= CHUNK_BYTES) {
            awaitSync();
            unsyncedBytes = 0;
            worker = time.start("sync", this::syncInBackground);
        }
    }

    /**
     * Blocks until all data is on disk.
     *
     * @throws IOException if any sync has failed
     */
    public void finish() throws IOException {
        awaitSync();
        sync.run();
    }

    private void syncInBackground() {
        try {
            sync.run();
        } catch (IOException e) {
            syncError = e;
        }
    }

    private void awaitSync() throws IOException {
        try {
            if (worker != null && !worker.join(SYNC_TIMEOUT)) {
                throw new IOException("the disk has not responded for " + Durations.format(SYNC_TIMEOUT));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while waiting for the disk");
        }
        IOException error = syncError;
        if (error != null) {
            throw error;
        }
    }
}
