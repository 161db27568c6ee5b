package io.etcdagent.daemon.etcd.tls;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;

/**
 * An element of a certificate's extension (X.690). The JDK has no API for name constraints, and hides all alternative
 * names if it dislikes one of them, such as a URI without a scheme.
 */
final class DerElement {

    private static final int MAX_LENGTH_BYTES = 3;

    private final int tag;
    private final byte[] content;

    private DerElement(int tag, byte[] content) {
        this.tag = tag;
        this.content = content;
    }

    /** Returns the elements of an extension that is a sequence, or none if the certificate lacks it. */
    static List<DerElement> ofExtension(X509Certificate certificate, String oid) throws CertificateParsingException {
        byte[] octetString = certificate.getExtensionValue(oid);
        return octetString == null
                ? List.of()
                : new DerElement(0, octetString).firstChild().firstChild().children();
    }

    int tag() {
        return tag;
    }

    byte[] content() {
        return content.clone();
    }

    String text() {
        return new String(content, StandardCharsets.US_ASCII);
    }

    DerElement firstChild() throws CertificateParsingException {
        return children().stream().findFirst().orElseThrow(() -> new CertificateParsingException("empty extension"));
    }

    List<DerElement> children() throws CertificateParsingException {
        List<DerElement> children = new ArrayList<>();
        ByteBuffer input = ByteBuffer.wrap(content);
        try {
            while (input.hasRemaining()) {
                int childTag = Byte.toUnsignedInt(input.get());
                byte[] childContent = new byte[readLength(input)];
                input.get(childContent);
                children.add(new DerElement(childTag, childContent));
            }
        } catch (BufferUnderflowException e) {
            throw new CertificateParsingException("truncated extension", e);
        }
        return children;
    }

    private static int readLength(ByteBuffer input) throws CertificateParsingException {
        int length = input.get();
        if (length < 0) {
            int count = length & 0x7f;
            if (count == 0 || count > MAX_LENGTH_BYTES) {
                throw new CertificateParsingException("invalid length in an extension");
            }
            length = 0;
            for (int i = 0; i < count; i++) {
                length = (length << 8) | Byte.toUnsignedInt(input.get());
            }
        }
        if (length > input.remaining()) {
            throw new CertificateParsingException("truncated extension");
        }
        return length;
    }
}
