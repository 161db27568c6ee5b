package io.etcdagent.daemon.tls;

import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import javax.naming.NamingException;
import javax.naming.directory.Attribute;
import javax.naming.ldap.LdapName;
import javax.naming.ldap.Rdn;

/** Reads the names in a certificate. */
public final class CertificateNames {

    /** The kind of a name: the subject's common name, or one kind of its alternative names. */
    public enum Kind {
        /** The subject's common name. */
        CN(-1),
        EMAIL(1),
        DNS(2),
        URI(6),
        IP(7);

        /** The tag of this kind of alternative name (RFC 5280, section 4.2.1.6). */
        private final int tag;

        Kind(int tag) {
            this.tag = tag;
        }
    }

    private CertificateNames() {}

    /**
     * The subject's common name, unescaped; empty if there is none, if there are several, or if it is not text. Callers
     * decide about access by this name, so it must not be ambiguous.
     */
    public static Optional<String> commonName(X509Certificate certificate) {
        List<Object> values = new ArrayList<>();
        try {
            for (Rdn part : new LdapName(certificate.getSubjectX500Principal().getName()).getRdns()) {
                Attribute attribute = part.toAttributes().get("CN");
                if (attribute != null) {
                    values.addAll(Collections.list(attribute.getAll()));
                }
            }
        } catch (NamingException e) {
            return Optional.empty();
        }
        return values.size() == 1 && values.get(0) instanceof String name ? Optional.of(name) : Optional.empty();
    }

    /**
     * All names of one kind; IP addresses without brackets.
     *
     * @throws CertificateParsingException if the extension is malformed
     */
    public static List<String> of(X509Certificate certificate, Kind kind) throws CertificateParsingException {
        if (kind == Kind.CN) {
            return commonName(certificate).stream().toList();
        }
        Collection<List<?>> alternativeNames = certificate.getSubjectAlternativeNames();
        List<String> names = new ArrayList<>();
        for (List<?> name : alternativeNames == null ? List.<List<?>>of() : alternativeNames) {
            if (name.get(0) instanceof Integer tag && tag == kind.tag && name.get(1) instanceof String text) {
                names.add(text);
            }
        }
        return names;
    }
}
