package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnknownFieldSet;
import java.io.IOException;
import java.util.List;
import java.util.Set;

/**
 * A schemaless view of a protobuf message, which avoids generated classes for the few fields needed. A missing or
 * mistyped field reads as 0 or empty. On hot paths, use {@link CodedInputStream} instead.
 */
public final class ProtoMessage {

    private final UnknownFieldSet fields;

    /**
     * Parses a message without copying its byte strings.
     *
     * @throws IOException if the message is malformed
     */
    public ProtoMessage(ByteString bytes) throws IOException {
        CodedInputStream input = bytes.newCodedInput();
        input.enableAliasing(true);
        this.fields = UnknownFieldSet.parseFrom(input);
    }

    /** Returns the numbers of the fields that are present, in ascending order. */
    public Set<Integer> fields() {
        return fields.asMap().keySet();
    }

    /** Returns the last value of a varint field. */
    public long varint(int field) {
        List<Long> values = fields.getField(field).getVarintList();
        return values.isEmpty() ? 0 : values.get(values.size() - 1);
    }

    /** Returns the last value of a length-delimited field. */
    public ByteString bytes(int field) {
        List<ByteString> values = fields.getField(field).getLengthDelimitedList();
        return values.isEmpty() ? ByteString.EMPTY : values.get(values.size() - 1);
    }

    public String text(int field) {
        return bytes(field).toStringUtf8();
    }

    /** Returns the values of a repeated string field. */
    public List<String> texts(int field) {
        return fields.getField(field).getLengthDelimitedList().stream()
                .map(ByteString::toStringUtf8)
                .toList();
    }

    public ProtoMessage message(int field) throws IOException {
        return new ProtoMessage(bytes(field));
    }
}
