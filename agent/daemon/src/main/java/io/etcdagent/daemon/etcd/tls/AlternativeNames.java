package io.etcdagent.daemon.etcd.tls;

import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Reads subject alternative names, and matches hosts against them as Go's {@code VerifyHostname} does. The JDK differs:
 * it refuses underscores, falls back to the common name, and accepts wildcards such as {@code etcd*.example}.
 */
final class AlternativeNames {

    // The tags of a GeneralName (RFC 5280, 4.2.1.6).
    static final int EMAIL = 0x81;
    static final int DNS = 0x82;
    static final int URI = 0x86;
    static final int IP = 0x87;

    private static final String EXTENSION = "2.5.29.17";

    private AlternativeNames() {}

    static List<DerElement> of(X509Certificate certificate) throws CertificateParsingException {
        return DerElement.ofExtension(certificate, EXTENSION);
    }

    /** Returns the names and addresses that can match a host. An address that is listed as a DNS name cannot. */
    static List<String> hosts(X509Certificate certificate) throws CertificateParsingException {
        List<String> names = new ArrayList<>();
        List<String> addresses = new ArrayList<>();
        for (DerElement name : of(certificate)) {
            if (name.tag() == IP) {
                addresses.add(describe(name));
            } else if (name.tag() == DNS && parseAddress(name.text()).isEmpty()) {
                names.add(describe(name));
            }
        }
        names.addAll(addresses);
        return names;
    }

    /** Returns a name without control characters, because a server that is not trusted can choose it. */
    static String describe(DerElement name) throws CertificateParsingException {
        return name.tag() == IP
                ? toAddress(name.content())
                        .orElseThrow(() -> new CertificateParsingException("invalid IP address"))
                        .getHostAddress()
                : name.text().replaceAll("\\P{Print}", "?");
    }

    /**
     * Returns whether the host of a URL is among {@link #hosts}. A wildcard stands for exactly the first label.
     *
     * @param host a name, which may end with a dot, or an address, which may be in brackets
     */
    static boolean matches(List<String> hosts, String host) {
        Optional<InetAddress> address = parseAddress(host);
        if (address.isPresent()) {
            return hosts.stream().map(AlternativeNames::parseAddress).anyMatch(address::equals);
        }
        String name = host.toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
        String wildcard = name.replaceFirst("^[^.]+\\.", "*.");
        return hosts.stream()
                .filter(pattern -> parseAddress(pattern).isEmpty())
                .anyMatch(pattern -> pattern.equalsIgnoreCase(host)
                        || pattern.equalsIgnoreCase(name)
                        || pattern.equalsIgnoreCase(wildcard));
    }

    private static Optional<InetAddress> parseAddress(String text) {
        return Optional.ofNullable(NetUtil.createByteArrayFromIpAddressString(text))
                .flatMap(AlternativeNames::toAddress);
    }

    /** An IPv4 address that is mapped into IPv6 becomes that IPv4 address. */
    private static Optional<InetAddress> toAddress(byte[] bytes) {
        try {
            return Optional.of(InetAddress.getByAddress(bytes));
        } catch (UnknownHostException e) {
            return Optional.empty();
        }
    }
}
