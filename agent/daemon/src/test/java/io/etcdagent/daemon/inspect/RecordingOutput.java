package io.etcdagent.daemon.inspect;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** Records the output in memory. A listener runs before each write and may throw to fail the write. */
final class RecordingOutput implements Output {

    interface WriteListener {
        void beforeWrite(int writeIndex) throws ClientDisconnectedException;
    }

    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private final WriteListener listener;
    private volatile Runnable disconnectCallback = () -> {};
    private int writes;
    private boolean writable = true;

    RecordingOutput() {
        this(write -> {});
    }

    RecordingOutput(WriteListener listener) {
        this.listener = listener;
    }

    @Override
    public void setContentLength(long length) {}

    @Override
    public void setHeader(String name, String value) {}

    @Override
    public synchronized void write(byte[] source, int offset, int length) throws ClientDisconnectedException {
        listener.beforeWrite(writes++);
        bytes.write(source, offset, length);
    }

    @Override
    public boolean isWritable() {
        return writable;
    }

    /** Simulates a client that has stopped reading, although writes still return. */
    void setWritable(boolean writable) {
        this.writable = writable;
    }

    @Override
    public void onDisconnect(Runnable callback) {
        disconnectCallback = callback;
    }

    /** Simulates a client disconnect. */
    void disconnect() {
        disconnectCallback.run();
    }

    synchronized byte[] bytes() {
        return bytes.toByteArray();
    }

    List<InspectLine> lines() {
        List<InspectLine> lines = new ArrayList<>();
        for (String line : new String(bytes(), StandardCharsets.UTF_8).split("\n", -1)) {
            if (!line.isEmpty()) {
                try {
                    lines.add(Messages.read(line.getBytes(StandardCharsets.UTF_8), InspectLine.class));
                } catch (MalformedMessageException e) {
                    throw new AssertionError(line.substring(0, Math.min(200, line.length())), e);
                }
            }
        }
        return lines;
    }

    InspectLine.DatabaseUsage usage() {
        return lines().stream()
                .map(InspectLine::usage)
                .filter(Objects::nonNull)
                .findFirst()
                .orElseThrow();
    }

    KeyResponse keyResponse() throws MalformedMessageException {
        return Messages.readStrict(bytes(), KeyResponse.class);
    }

    /** Returns the keys, and asserts that the response is complete. */
    List<KeyView> keys() {
        List<InspectLine> lines = lines();
        List<KeyView> keys = new ArrayList<>();
        for (InspectLine line : lines) {
            if (line.key() != null) {
                keys.add(line.key());
            }
        }
        InspectLine last = lines.get(lines.size() - 1);
        if (lines.get(0).header() == null
                || last.trailer() == null
                || last.trailer().count() != keys.size()) {
            throw new AssertionError("incomplete response, last line: " + last);
        }
        return keys;
    }
}
