package io.etcdagent.datadir.testing;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;

/** Writes protobuf messages field by field. */
final class Protobuf {

    private Protobuf() {}

    static byte[] message(byte[]... fields) {
        ByteString result = ByteString.EMPTY;
        for (byte[] field : fields) {
            result = result.concat(ByteString.copyFrom(field));
        }
        return result.toByteArray();
    }

    static byte[] number(int field, long value) {
        return field(field, UnknownFieldSet.Field.newBuilder().addVarint(value));
    }

    static byte[] bytes(int field, byte[] value) {
        return field(field, UnknownFieldSet.Field.newBuilder().addLengthDelimited(ByteString.copyFrom(value)));
    }

    private static byte[] field(int number, UnknownFieldSet.Field.Builder value) {
        return UnknownFieldSet.newBuilder()
                .addField(number, value.build())
                .build()
                .toByteArray();
    }
}
