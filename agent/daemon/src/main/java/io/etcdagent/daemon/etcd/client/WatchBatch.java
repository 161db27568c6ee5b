package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.WireFormat;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.WatchResponse;
import java.io.IOException;
import java.util.Optional;

/**
 * A cursor over the events of one watch response. A response can hold a hundred thousand small events, so they are
 * parsed lazily.
 */
public final class WatchBatch {

    private final CodedInputStream input;
    private final WatchResponse metadata;

    /** Parses a serialized {@code WatchResponse} and takes ownership of the array. */
    public WatchBatch(byte[] response) throws IOException {
        input = RawMarshaller.zeroCopyInput(response);
        CodedInputStream fields = CodedInputStream.newInstance(response);
        UnknownFieldSet.Builder otherFields = UnknownFieldSet.newBuilder();
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            if (WireFormat.getTagFieldNumber(tag) == WatchResponse.EVENTS_FIELD_NUMBER) {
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
     * @return its key, or empty if there are no more events
     * @throws IllegalArgumentException if the event is malformed
     */
    public Optional<String> nextKey() {
        try {
            for (int tag = input.readTag(); tag != 0; tag = input.readTag()) {
                if (WireFormat.getTagFieldNumber(tag) == WatchResponse.EVENTS_FIELD_NUMBER) {
                    Event event = input.readMessage(Event.parser(), ExtensionRegistryLite.getEmptyRegistry());
                    return Optional.of(event.getKv().getKey().toStringUtf8());
                }
                input.skipField(tag);
            }
            return Optional.empty();
        } catch (IOException e) {
            throw new IllegalArgumentException("malformed watch event: " + e.getMessage(), e);
        }
    }

    /** Returns the response without its events. */
    public WatchResponse metadata() {
        return metadata;
    }
}
