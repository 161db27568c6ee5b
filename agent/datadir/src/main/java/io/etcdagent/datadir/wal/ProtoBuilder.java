package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;

/** Writes a protobuf message without a schema, in the order of the fields' numbers. */
final class ProtoBuilder {

    private final UnknownFieldSet.Builder fields = UnknownFieldSet.newBuilder();

    ProtoBuilder varint(int field, long value) {
        fields.addField(
                field, UnknownFieldSet.Field.newBuilder().addVarint(value).build());
        return this;
    }

    ProtoBuilder bytes(int field, ByteString value) {
        fields.addField(
                field,
                UnknownFieldSet.Field.newBuilder().addLengthDelimited(value).build());
        return this;
    }

    ByteString build() {
        return fields.build().toByteString();
    }
}
