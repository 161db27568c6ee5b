package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;

/**
 * Hands a response to a custom parser as a single byte array. The generated parsers would copy a large response or
 * expand it into objects many times its size.
 */
public record RawMarshaller<T>(Parser<T> parser) implements MethodDescriptor.Marshaller<T> {

    /** Parses a response and may retain the array. Throws {@link IOException} if the response is malformed. */
    public interface Parser<T> {
        T parse(byte[] response) throws IOException;
    }

    /** Returns a copy of a generated method descriptor that parses responses with {@code parser}. */
    public static <Q, T> MethodDescriptor<Q, T> method(MethodDescriptor<Q, ?> stub, Parser<T> parser) {
        return stub.toBuilder(stub.getRequestMarshaller(), new RawMarshaller<>(parser))
                .build();
    }

    /** Returns an input whose byte strings alias the array instead of copying it. */
    static CodedInputStream zeroCopyInput(byte[] response) {
        CodedInputStream fields = UnsafeByteOperations.unsafeWrap(response).newCodedInput();
        fields.enableAliasing(true);
        return fields;
    }

    @Override
    public InputStream stream(T value) {
        throw new UnsupportedOperationException("only responses are supported");
    }

    @Override
    public T parse(InputStream response) {
        try {
            // gRPC has buffered the entire message, so available() is its exact length.
            byte[] bytes = new byte[response.available()];
            if (response.readNBytes(bytes, 0, bytes.length) < bytes.length || response.read() >= 0) {
                throw new IOException("unexpected message length");
            }
            return parser.parse(bytes);
        } catch (IOException e) {
            throw Status.INTERNAL
                    .withDescription("malformed response: " + e.getMessage())
                    .withCause(e)
                    .asRuntimeException();
        }
    }
}
