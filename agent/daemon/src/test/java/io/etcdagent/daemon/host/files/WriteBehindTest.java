package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.host.time.SystemTime;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class WriteBehindTest {

    private static final int CHUNK_BYTES = (int) WriteBehind.CHUNK_BYTES;

    private static WriteBehind writer(WriteBehind.Sync sync) {
        return new WriteBehind(Channels.newChannel(OutputStream.nullOutputStream()), sync, new SystemTime());
    }

    @Test
    void write_duringSync_doesNotBlock() throws Exception {
        Semaphore disk = new Semaphore(0);
        AtomicInteger syncs = new AtomicInteger();
        WriteBehind writer = writer(() -> {
            disk.acquireUninterruptibly();
            syncs.incrementAndGet();
        });

        writer.write(ByteBuffer.allocate(CHUNK_BYTES));
        writer.write(ByteBuffer.allocate(CHUNK_BYTES - 1));
        disk.release(3);
        writer.write(ByteBuffer.allocate(1));
        writer.finish();

        assertEquals(3, syncs.get());
    }

    @Test
    void finish_onlyEarlierSyncFailed_throws() throws Exception {
        AtomicInteger syncs = new AtomicInteger();
        WriteBehind writer = writer(() -> {
            if (syncs.incrementAndGet() == 1) {
                throw new IOException("Input/output error");
            }
        });

        writer.write(ByteBuffer.allocate(CHUNK_BYTES));

        assertThrows(IOException.class, writer::finish);
    }
}
