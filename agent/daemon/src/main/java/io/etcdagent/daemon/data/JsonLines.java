package io.etcdagent.daemon.data;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.etcdagent.daemon.etcd.ChangePage;
import io.etcdagent.daemon.etcd.EtcdConnection.LeaseFacts;
import io.etcdagent.daemon.etcd.KeyEntry;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.Base64;

/**
 * Writes the lines of an answer, each an {@link InspectLine}. Lines with keys are composed here, piece by piece from
 * what etcd sent: there may be millions of them, and there is no memory for a second copy of a long value, or of all
 * keys of a lease.
 *
 * <p>Except within very long lines, output is sent only at the end of a line. So if the answer fails, another line can
 * still say why.
 */
final class JsonLines {

    private static final int FLUSH_BYTES = 32 * 1024;

    /** A multiple of three bytes, so that the base64 texts of the pieces can be joined. */
    private static final int PIECE = 3 * 4096;

    private final Output output;
    private final byte[] buffer = new byte[2 * FLUSH_BYTES];
    private int used;

    /** Whether a part of the current line was already sent. */
    private boolean lineWasSplit;

    JsonLines(Output output) {
        this.output = output;
    }

    /** Writes the first line, and sends it at once. */
    void begin(InspectHeader head) throws OutputGone {
        line(InspectLine.of(head));
        flush();
    }

    /** Writes the last line of a complete answer. */
    void end(long count) throws OutputGone {
        line(InspectLine.of(new InspectTrailer(count)));
        flush();
    }

    /** Writes a line of a kind that is not frequent. */
    void line(InspectLine line) throws OutputGone {
        put(Messages.toBytes(line));
        endLine();
    }

    /**
     * Writes a key.
     *
     * @param hasValue whether its value, and so its size, is known
     * @param valueBytes how many bytes of the value to write at most, 0 for none
     */
    void key(KeyEntry key, boolean hasValue, int valueBytes) throws OutputGone {
        text("{\"key\":");
        view(key, hasValue, valueBytes);
        text("}");
        endLine();
    }

    /** Writes the current change of a page. */
    void event(ChangePage changes, int valueBytes) throws OutputGone {
        EventKind kind = changes.deleted() ? EventKind.DELETE : EventKind.PUT;
        text("{\"event\":{\"kind\":\"" + kind.wireName() + "\",\"key\":");
        view(changes.key(), !changes.deleted(), valueBytes);
        text("}}");
        endLine();
    }

    /** Writes a lease whose keys are known. */
    void lease(LeaseFacts lease) throws OutputGone {
        text("{\"lease\":{\"id\":\"" + lease.id().hex() + "\",\"grantedSeconds\":"
                + lease.granted().toSeconds() + ",\"remainingSeconds\":"
                + lease.remaining().toSeconds() + ",\"keys\":[");
        String before = "";
        for (ByteString key : lease.keys()) {
            text(before);
            base64(key);
            before = ",";
        }
        text("]}}");
        endLine();
    }

    private void view(KeyEntry key, boolean hasValue, int valueBytes) throws OutputGone {
        text("{\"name\":");
        base64(UnsafeByteOperations.unsafeWrap(key.key()));
        text(",\"createRevision\":" + key.createRevision() + ",\"modRevision\":" + key.modRevision() + ",\"version\":"
                + key.version());
        if (key.lease() != 0) {
            text(",\"lease\":\"" + new LeaseId(key.lease()).hex() + '"');
        }
        if (hasValue) {
            ByteString value = key.value();
            text(",\"size\":" + value.size());
            if (valueBytes > 0) {
                text(",\"value\":");
                base64(value.substring(0, Math.min(value.size(), valueBytes)));
            }
        }
        text("}");
    }

    private void base64(ByteString bytes) throws OutputGone {
        text("\"");
        for (int at = 0; at < bytes.size(); at += PIECE) {
            byte[] piece =
                    bytes.substring(at, Math.min(bytes.size(), at + PIECE)).toByteArray();
            put(Base64.getEncoder().encode(piece));
        }
        text("\"");
    }

    private void text(String ascii) throws OutputGone {
        if (ascii.length() > buffer.length - used) {
            put(ascii.getBytes(StandardCharsets.US_ASCII));
            return;
        }
        // Without a second array, because there are several of these texts for each of millions of keys.
        for (int i = 0; i < ascii.length(); i++) {
            buffer[used++] = (byte) ascii.charAt(i);
        }
    }

    private void put(byte[] bytes) throws OutputGone {
        if (bytes.length > buffer.length - used) {
            flush();
            lineWasSplit = true;
        }
        if (bytes.length > buffer.length) {
            output.write(bytes, 0, bytes.length);
        } else {
            System.arraycopy(bytes, 0, buffer, used, bytes.length);
            used += bytes.length;
        }
    }

    private void endLine() throws OutputGone {
        text("\n");
        if (lineWasSplit || used >= FLUSH_BYTES) {
            flush();
            lineWasSplit = false;
        }
    }

    /** Sends everything that was written so far. */
    void flush() throws OutputGone {
        if (used > 0) {
            output.write(buffer, 0, used);
            used = 0;
        }
    }
}
