package io.etcdagent.protocol.transfer;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.Enumeration;
import java.util.Iterator;
import java.util.List;

/** A body of byte strings, each after its length as four bytes in network order. JSON would take thrice the memory. */
public final class Frames {

    private Frames() {}

    public static long countBytes(List<byte[]> frames) {
        return frames.stream()
                .mapToLong(frame -> (long) Integer.BYTES + frame.length)
                .sum();
    }

    /** Returns the body, without copying more than one frame at a time. */
    @SuppressWarnings("JdkObsolete") // SequenceInputStream takes nothing else.
    public static InputStream join(List<byte[]> frames) {
        Iterator<byte[]> remaining = frames.iterator();
        return new SequenceInputStream(new Enumeration<>() {
            @Override
            public boolean hasMoreElements() {
                return remaining.hasNext();
            }

            @Override
            public InputStream nextElement() {
                byte[] frame = remaining.next();
                return new ByteArrayInputStream(ByteBuffer.allocate(Integer.BYTES + frame.length)
                        .putInt(frame.length)
                        .put(frame)
                        .array());
            }
        });
    }

    /**
     * Reads the next frame.
     *
     * @throws ProtocolException if it is too long
     */
    public static byte[] read(DataInputStream body, int maxBytes) throws IOException {
        long length = Integer.toUnsignedLong(body.readInt());
        if (length > maxBytes) {
            throw new ProtocolException(length + " bytes exceed the agent's limit of " + maxBytes);
        }
        byte[] frame = new byte[(int) length];
        body.readFully(frame);
        return frame;
    }
}
