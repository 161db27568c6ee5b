package io.etcdagent.daemon.etcd;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.WireFormat;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.WatchResponse;
import java.io.IOException;

/**
 * One response of a watch; {@link #next} steps through its changes. A response can have a hundred thousand small
 * changes, so each is parsed only when its turn comes.
 */
public final class WatchBatch {

    private final CodedInputStream input;
    private final WatchResponse metadata;
    private boolean hasChanges;

    private boolean deleted;
    private KeyEntry key = KeyEntry.of(KeyValue.getDefaultInstance());

    /** @param response a serialized {@code WatchResponse}; nobody may change the array afterwards */
    WatchBatch(byte[] response) throws IOException {
        input = RawMarshaller.zeroCopyInput(response);
        CodedInputStream fields = CodedInputStream.newInstance(response);
        UnknownFieldSet.Builder otherFields = UnknownFieldSet.newBuilder();
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            if (WireFormat.getTagFieldNumber(tag) == WatchResponse.EVENTS_FIELD_NUMBER) {
                hasChanges = true;
                fields.skipField(tag);
            } else {
                otherFields.mergeFieldFrom(tag, fields);
            }
        }
        metadata = WatchResponse.parseFrom(otherFields.build().toByteString());
    }

    /**
     * Steps to the next change.
     *
     * @return false after the last one
     * @throws IllegalArgumentException if etcd sent something that is not a change
     */
    public boolean next() {
        try {
            for (int tag = input.readTag(); tag != 0; tag = input.readTag()) {
                if (WireFormat.getTagFieldNumber(tag) == WatchResponse.EVENTS_FIELD_NUMBER) {
                    Event event = input.readMessage(Event.parser(), ExtensionRegistryLite.getEmptyRegistry());
                    deleted = event.getType() == Event.EventType.DELETE;
                    key = KeyEntry.of(event.getKv());
                    return true;
                }
                input.skipField(tag);
            }
            return false;
        } catch (IOException e) {
            throw new IllegalArgumentException("etcd sent a change that cannot be read: " + e.getMessage(), e);
        }
    }

    /** Whether the current change deleted the key; otherwise it was written. */
    public boolean isDelete() {
        return deleted;
    }

    public KeyEntry key() {
        return key;
    }

    boolean hasChanges() {
        return hasChanges;
    }

    /** Everything in the response except the changes. */
    WatchResponse metadata() {
        return metadata;
    }
}
