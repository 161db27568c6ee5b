package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.WireFormat;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.WatchResponse;
import java.io.IOException;

/**
 * A cursor over the events of one watch response. A response can hold a hundred thousand small events, so they are
 * parsed lazily.
 */
public final class WatchBatch {

    private final CodedInputStream input;
    private final WatchResponse metadata;
    private boolean hasChanges;
    private KeyEntry entry = KeyEntry.of(KeyValue.getDefaultInstance());

    /** Parses a serialized {@code WatchResponse} and takes ownership of the array. */
    public WatchBatch(byte[] response) throws IOException {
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
     * Advances to the next event.
     *
     * @return false if there are no more events
     * @throws IllegalArgumentException if the event is malformed
     */
    public boolean next() {
        try {
            for (int tag = input.readTag(); tag != 0; tag = input.readTag()) {
                if (WireFormat.getTagFieldNumber(tag) == WatchResponse.EVENTS_FIELD_NUMBER) {
                    Event event = input.readMessage(Event.parser(), ExtensionRegistryLite.getEmptyRegistry());
                    entry = KeyEntry.of(event.getKv());
                    return true;
                }
                input.skipField(tag);
            }
            return false;
        } catch (IOException e) {
            throw new IllegalArgumentException("malformed watch event: " + e.getMessage(), e);
        }
    }

    public KeyEntry entry() {
        return entry;
    }

    public boolean hasChanges() {
        return hasChanges;
    }

    /** Returns the response without its events. */
    public WatchResponse metadata() {
        return metadata;
    }
}
