package io.etcdagent.daemon.inspect;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.client.EtcdConnection.LeaseInfo;
import io.etcdagent.daemon.etcd.client.KeyEntry;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.datadir.backend.MvccStore.Change;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.Base64;

/**
 * Writes {@link InspectLine}s as JSON lines. Lines with keys are encoded incrementally without the JSON serializer,
 * because there may be millions of them and the heap is too small for a second copy of a large value or of a lease's
 * keys.
 *
 * <p>Except for very long lines, output is flushed only at line boundaries, so that a problem line can follow after a
 * failure.
 */
final class JsonLinesWriter {

    private static final int FLUSH_BYTES = 32 * 1024;

    /** How many bytes are encoded at once: a multiple of three, so that the base64 chunks join without padding. */
    private static final int BASE64_CHUNK_BYTES = 3 * 4096;

    private final Output output;
    private final byte[] buffer = new byte[2 * FLUSH_BYTES];
    private int position;

    /** Whether part of the current line has already been flushed. */
    private boolean lineWasSplit;

    JsonLinesWriter(Output output) {
        this.output = output;
    }

    /** Writes and flushes the first line. */
    void writeHeader(InspectHeader header) throws ClientDisconnectedException {
        writeLine(InspectLine.of(header));
        flush();
    }

    /** Writes and flushes the last line of a complete response. */
    void writeTrailer(long count) throws ClientDisconnectedException {
        writeLine(InspectLine.of(new InspectTrailer(count)));
        flush();
    }

    /** Writes a line with the general JSON serializer, which is too slow for keys. */
    void writeLine(Record line) throws ClientDisconnectedException {
        writeBytes(Messages.toBytes(line));
        endLine();
    }

    /**
     * Writes a key line.
     *
     * @param hasValue whether the value and its size are available
     * @param valueBytes the maximum number of value bytes to write
     */
    void writeKey(KeyEntry key, boolean hasValue, int valueBytes) throws ClientDisconnectedException {
        writeAscii("{\"key\":");
        writeKeyView(key, hasValue, valueBytes);
        writeAscii("}");
        endLine();
    }

    /**
     * Writes and flushes a complete {@code KeyResponse}.
     *
     * @see #writeKey
     */
    void writeKeyResponse(InspectHeader header, KeyEntry key, boolean hasValue, int valueBytes)
            throws ClientDisconnectedException {
        writeAscii("{\"header\":" + Messages.toJson(header) + ",\"key\":");
        writeKeyView(key, hasValue, valueBytes);
        writeAscii("}\n");
        flush();
    }

    /** Writes a change to a key, with its whole value. */
    void writeEvent(Change change) throws ClientDisconnectedException {
        EventKind kind = change.deleted() ? EventKind.DELETE : EventKind.PUT;
        KeyEntry key = new KeyEntry(
                change.key(),
                change.value(),
                change.createRevision(),
                change.revision(),
                change.version(),
                change.lease());
        writeAscii("{\"event\":{\"kind\":\"" + kind.wireName() + "\",\"key\":");
        writeKeyView(key, !change.deleted(), Integer.MAX_VALUE);
        writeAscii("}}");
        endLine();
    }

    /** Writes a lease with its keys. */
    void writeLease(LeaseInfo lease) throws ClientDisconnectedException {
        writeAscii("{\"lease\":{\"id\":\"" + lease.id().hex() + "\",\"grantedSeconds\":"
                + lease.granted().toSeconds() + ",\"remainingSeconds\":"
                + lease.remaining().toSeconds() + ",\"keys\":[");
        String separator = "";
        for (ByteString key : lease.keys()) {
            writeAscii(separator);
            writeBase64(key);
            separator = ",";
        }
        writeAscii("]}}");
        endLine();
    }

    private void writeKeyView(KeyEntry key, boolean hasValue, int valueBytes) throws ClientDisconnectedException {
        writeAscii("{\"name\":");
        writeBase64(key.key());
        writeAscii(",\"createRevision\":" + key.createRevision() + ",\"modRevision\":" + key.modRevision()
                + ",\"version\":" + key.version());
        if (key.lease() != 0) {
            writeAscii(",\"lease\":\"" + new LeaseId(key.lease()).hex() + '"');
        }
        if (hasValue) {
            ByteString value = key.value();
            writeAscii(",\"size\":" + value.size());
            if (valueBytes > 0) {
                writeAscii(",\"value\":");
                writeBase64(value.substring(0, Math.min(value.size(), valueBytes)));
            }
        }
        writeAscii("}");
    }

    private void writeBase64(ByteString bytes) throws ClientDisconnectedException {
        writeAscii("\"");
        for (int offset = 0; offset < bytes.size(); offset += BASE64_CHUNK_BYTES) {
            byte[] chunk = bytes.substring(offset, Math.min(bytes.size(), offset + BASE64_CHUNK_BYTES))
                    .toByteArray();
            writeBytes(Base64.getEncoder().encode(chunk));
        }
        writeAscii("\"");
    }

    private void writeAscii(String ascii) throws ClientDisconnectedException {
        writeBytes(ascii.getBytes(StandardCharsets.ISO_8859_1));
    }

    private void writeBytes(byte[] bytes) throws ClientDisconnectedException {
        if (bytes.length > buffer.length - position) {
            flush();
            lineWasSplit = true;
        }
        if (bytes.length > buffer.length) {
            output.write(bytes, 0, bytes.length);
        } else {
            System.arraycopy(bytes, 0, buffer, position, bytes.length);
            position += bytes.length;
        }
    }

    private void endLine() throws ClientDisconnectedException {
        writeAscii("\n");
        if (lineWasSplit || position >= FLUSH_BYTES) {
            flush();
            lineWasSplit = false;
        }
    }

    void flush() throws ClientDisconnectedException {
        if (position > 0) {
            output.write(buffer, 0, position);
            position = 0;
        }
    }
}
