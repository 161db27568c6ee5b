package io.etcdagent.datadir.testing;

import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;

/** Writes protobuf messages field by field. */
public final class Protobuf {

    private Protobuf() {}

    public static byte[] message(byte[]... fields) {
        ByteArrayOutputStream result = new ByteArrayOutputStream();
        for (byte[] field : fields) {
            result.writeBytes(field);
        }
        return result.toByteArray();
    }

    public static byte[] varint(int field, long value) {
        return message(encodeVarint(field << 3), encodeVarint(value));
    }

    public static byte[] bytes(int field, byte[] value) {
        return message(encodeVarint((field << 3) | 2), encodeVarint(value.length), value);
    }

    private static byte[] encodeVarint(long value) {
        byte[] bytes = new byte[CodedOutputStream.computeUInt64SizeNoTag(value)];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) (((value >>> (7 * i)) & 0x7f) | (i < bytes.length - 1 ? 0x80 : 0));
        }
        return bytes;
    }
}
