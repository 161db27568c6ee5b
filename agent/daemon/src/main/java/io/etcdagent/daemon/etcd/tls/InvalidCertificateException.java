package io.etcdagent.daemon.etcd.tls;

import java.security.cert.CertificateException;

/** Thrown for a certificate that etcd and etcdctl refuse. The message completes a sentence about that certificate. */
public final class InvalidCertificateException extends CertificateException {

    private static final long serialVersionUID = 1;

    /** Why a certificate is refused. If several chains fail, the reason that is listed first is reported. */
    public enum Reason {
        EXPIRED,
        NOT_YET_VALID,
        UNKNOWN_AUTHORITY,
        WRONG_NAME,
        /** The extended key usage of the certificate, or of a CA above it, excludes the purpose. */
        WRONG_USAGE,
        /** The chain breaks another rule, which the message names: a constraint of a CA, or a weak algorithm. */
        BROKEN_RULE,
        /** A CA has expired or is not yet valid. This comes last, because CA files often keep a CA's old version. */
        CA_OUT_OF_DATE
    }

    private final Reason reason;

    InvalidCertificateException(Reason reason, String predicate) {
        super(predicate);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }
}
