package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnknownFieldSet;
import java.io.IOException;
import java.util.List;
import java.util.Set;

/**
 * A protobuf message, read by field number. We need so few fields of each message that generated classes are not worth
 * it. A field that is missing, or has another type, is 0 or empty. For messages that occur by the million, use
 * {@link CodedInputStream} instead.
 */
public final class ProtoMessage {

    private final UnknownFieldSet fields;

    /**
     * Parses a message. The byte strings in it share the memory of the given ones.
     *
     * @throws IOException if the bytes are not a message
     */
    public ProtoMessage(ByteString bytes) throws IOException {
        CodedInputStream input = bytes.newCodedInput();
        input.enableAliasing(true);
        this.fields = UnknownFieldSet.parseFrom(input);
    }

    /** The numbers of the fields that are there, in ascending order. */
    public Set<Integer> fields() {
        return fields.asMap().keySet();
    }

    /** The number in a field, the last if there are several. */
    public long number(int field) {
        List<Long> values = fields.getField(field).getVarintList();
        return values.isEmpty() ? 0 : values.get(values.size() - 1);
    }

    /** The bytes in a field, the last if there are several. */
    public ByteString bytes(int field) {
        List<ByteString> values = allBytes(field);
        return values.isEmpty() ? ByteString.EMPTY : values.get(values.size() - 1);
    }

    private List<ByteString> allBytes(int field) {
        return fields.getField(field).getLengthDelimitedList();
    }

    public String text(int field) {
        return bytes(field).toStringUtf8();
    }

    public ProtoMessage message(int field) throws IOException {
        return new ProtoMessage(bytes(field));
    }
}
