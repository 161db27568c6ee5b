package io.etcdagent.daemon.etcd.tls;

import static io.etcdagent.daemon.etcd.tls.AlternativeNames.DNS;
import static io.etcdagent.daemon.etcd.tls.AlternativeNames.EMAIL;
import static io.etcdagent.daemon.etcd.tls.AlternativeNames.IP;
import static io.etcdagent.daemon.etcd.tls.AlternativeNames.URI;

import io.netty.util.NetUtil;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The names for which a CA may sign, as Go applies them (crypto/x509/constraints.go). The JDK differs: it ignores the
 * constraints of a root, applies them to the subject too, and does not take {@code .example} for the subdomains.
 */
record NameConstraints(List<DerElement> permitted, List<DerElement> excluded) {

    static final String EXTENSION = "2.5.29.30";

    private static final int PERMITTED_SUBTREES = 0xa0;
    private static final Set<Integer> SUPPORTED_KINDS = Set.of(DNS, IP, EMAIL, URI);
    private static final Pattern URI_HOST = Pattern.compile("[^:/?#]*:?//(?:[^/?#]*@)?([^:/?#\\[]+)(?:[:/?#].*)?");

    static NameConstraints of(X509Certificate authority) throws CertificateParsingException {
        List<DerElement> permitted = new ArrayList<>();
        List<DerElement> excluded = new ArrayList<>();
        for (DerElement subtrees : DerElement.ofExtension(authority, EXTENSION)) {
            for (DerElement subtree : subtrees.children()) {
                (subtrees.tag() == PERMITTED_SUBTREES ? permitted : excluded).add(subtree.firstChild());
            }
        }
        return new NameConstraints(permitted, excluded);
    }

    /** Returns whether Go knows each kind of name that is constrained. It does not know directory names. */
    boolean isSupported() {
        return Stream.concat(permitted.stream(), excluded.stream())
                .allMatch(constraint -> SUPPORTED_KINDS.contains(constraint.tag()));
    }

    /** Returns whether a certificate below the CA may have this alternative name. */
    boolean allows(DerElement name) {
        if ((permitted.isEmpty() && excluded.isEmpty()) || !SUPPORTED_KINDS.contains(name.tag())) {
            return true;
        }
        List<DerElement> candidates = ofSameKind(permitted, name);
        return isWellFormed(name)
                && (candidates.isEmpty() || candidates.stream().anyMatch(constraint -> covers(constraint, name)))
                && ofSameKind(excluded, name).stream()
                        .noneMatch(constraint -> covers(constraint, name) || isMatchedByWildcard(constraint, name));
    }

    private static List<DerElement> ofSameKind(List<DerElement> constraints, DerElement name) {
        return constraints.stream()
                .filter(constraint -> constraint.tag() == name.tag())
                .toList();
    }

    private static boolean isWellFormed(DerElement name) {
        if (name.tag() == IP) {
            return true;
        }
        String domain = domain(name);
        if (name.tag() == DNS && domain.isEmpty()) {
            return true;
        }
        return Stream.of(domain.split("\\.", -1)).allMatch(label -> label.matches("\\p{Graph}+"))
                && !(name.tag() == URI && NetUtil.isValidIpV4Address(domain));
    }

    private static boolean covers(DerElement constraint, DerElement name) {
        if (name.tag() == IP) {
            byte[] address = name.content();
            byte[] networkAndMask = constraint.content();
            return networkAndMask.length == 2 * address.length
                    && IntStream.range(0, address.length)
                            .allMatch(
                                    i -> ((address[i] ^ networkAndMask[i]) & networkAndMask[address.length + i]) == 0);
        }
        if (name.tag() == EMAIL && constraint.text().contains("@")) {
            return mailbox(constraint).equals(mailbox(name))
                    && domain(constraint).equals(domain(name));
        }
        String suffix = constraint.text().toLowerCase(Locale.ROOT);
        String domain = domain(name);
        return suffix.isEmpty()
                || domain.equals(suffix)
                || domain.endsWith(suffix.startsWith(".") ? suffix : "." + suffix);
    }

    private static boolean isMatchedByWildcard(DerElement constraint, DerElement name) {
        return name.tag() == DNS && AlternativeNames.matches(List.of(name.text()), constraint.text());
    }

    private static String mailbox(DerElement address) {
        return address.text().substring(0, address.text().lastIndexOf('@') + 1);
    }

    /** Returns the domain of a DNS name, an email address or a URI in lowercase, or an empty string if it has none. */
    private static String domain(DerElement name) {
        String text = name.text().toLowerCase(Locale.ROOT);
        return switch (name.tag()) {
            case EMAIL -> text.contains("@") ? text.substring(text.lastIndexOf('@') + 1) : "";
            case URI -> {
                Matcher uri = URI_HOST.matcher(text);
                yield uri.matches() ? uri.group(1) : "";
            }
            default -> text;
        };
    }
}
