package io.etcdagent.daemon.etcd;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;

/**
 * Passes on a response as one array of bytes. The parser of the stubs would copy a long response, or turn it into
 * objects that take many times its size.
 *
 * @param parser parses the bytes
 */
record RawMarshaller<T>(Parser<T> parser) implements MethodDescriptor.Marshaller<T> {

    /** Parses a response, whose bytes it may keep. Throws an {@link IOException} if it is malformed. */
    interface Parser<T> {
        T parse(byte[] response) throws IOException;
    }

    /** The same call as that of the stubs, but with this reader for the response. */
    static <Q, T> MethodDescriptor<Q, T> method(MethodDescriptor<Q, ?> stub, Parser<T> parser) {
        return stub.toBuilder(stub.getRequestMarshaller(), new RawMarshaller<>(parser))
                .build();
    }

    /** Parses a response without copying its byte strings: they point into this array. */
    static CodedInputStream zeroCopyInput(byte[] response) {
        CodedInputStream fields = UnsafeByteOperations.unsafeWrap(response).newCodedInput();
        fields.enableAliasing(true);
        return fields;
    }

    @Override
    public InputStream stream(T value) {
        throw new UnsupportedOperationException("answers are received only");
    }

    @Override
    public T parse(InputStream response) {
        try {
            // gRPC has received all of it by now, and knows its length.
            byte[] bytes = new byte[response.available()];
            if (response.readNBytes(bytes, 0, bytes.length) < bytes.length || response.read() >= 0) {
                throw new IOException("its length is not known");
            }
            return parser.parse(bytes);
        } catch (IOException e) {
            throw Status.INTERNAL
                    .withDescription("the answer cannot be read: " + e.getMessage())
                    .withCause(e)
                    .asRuntimeException();
        }
    }
}
