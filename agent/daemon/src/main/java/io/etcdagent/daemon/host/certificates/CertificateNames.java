package io.etcdagent.daemon.host.certificates;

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

/** Extracts the common name and subject alternative names from a certificate. */
public final class CertificateNames {

    /** The subject's common name, or a type of subject alternative name. */
    public enum Kind {
        CN(-1),
        EMAIL(1),
        DNS(2),
        URI(6),
        IP(7);

        /** The GeneralName tag (RFC 5280, section 4.2.1.6). */
        private final int tag;

        Kind(int tag) {
            this.tag = tag;
        }
    }

    private CertificateNames() {}

    /**
     * Returns the unescaped common name, or empty unless the subject has exactly one textual CN. The name is used for
     * authorization, so it must be unambiguous.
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
     * Returns all names of a kind. IP addresses have no brackets.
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
