package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.host.certificates.CertificateNames;
import io.etcdagent.daemon.host.certificates.CertificateNames.Kind;
import io.netty.util.NetUtil;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Maps the names in a client certificate to a role. A certificate that matches none of the lists gets {@link
 * Role#NONE}.
 */
public record CertificateRoles(List<Name> observe, List<Name> inspect, List<Name> operate) {

    /** A role and the configured name that granted it, if any. */
    record Grant(Role role, Optional<Name> matchedName) {}

    /** Returns the highest role granted by any name in the certificate. */
    Grant resolve(X509Certificate certificate) {
        return resolve(Role.OPERATE, operate, certificate)
                .or(() -> resolve(Role.INSPECT, inspect, certificate))
                .or(() -> resolve(Role.OBSERVE, observe, certificate))
                .orElseGet(() -> new Grant(Role.NONE, Optional.empty()));
    }

    private static Optional<Grant> resolve(Role role, List<Name> names, X509Certificate certificate) {
        return names.stream()
                .filter(name -> name.matches(certificate))
                .findFirst()
                .map(name -> new Grant(role, Optional.of(name)));
    }

    /**
     * A name to match against a client certificate, written as {@code cn:NAME}, {@code dns:NAME}, {@code uri:URI},
     * {@code ip:ADDRESS} or {@code email:ADDRESS}. Wildcards are not supported.
     */
    public record Name(Kind kind, String value) {

        /**
         * Parses a comma-separated list, which may be empty. Commas within names cannot be escaped.
         *
         * @throws IllegalArgumentException if a name is malformed
         */
        public static List<Name> parseList(String text) {
            return text.isBlank()
                    ? List.of()
                    : Stream.of(text.split(",", -1))
                            .map(String::strip)
                            .map(Name::parse)
                            .toList();
        }

        private static Name parse(String text) {
            return Stream.of(Kind.values())
                    .filter(kind -> text.startsWith(prefix(kind)))
                    .map(kind -> new Name(kind, text.substring(prefix(kind).length())))
                    .filter(Name::isWellFormed)
                    .findFirst()
                    .orElseThrow(() -> new IllegalArgumentException(text));
        }

        private boolean isWellFormed() {
            return switch (kind) {
                case CN -> !value.isBlank() && value.equals(value.strip());
                case DNS -> value.matches("[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?");
                case URI -> value.matches("[A-Za-z][A-Za-z0-9+.-]*:[!-~]+");
                case IP -> NetUtil.createByteArrayFromIpAddressString(value) != null;
                case EMAIL -> value.matches("[!-~]+@[!-~]+");
            };
        }

        /** Returns whether the certificate contains this name. A malformed certificate matches nothing. */
        private boolean matches(X509Certificate certificate) {
            try {
                return CertificateNames.of(certificate, kind).stream().anyMatch(this::matchesValue);
            } catch (CertificateParsingException e) {
                return false;
            }
        }

        private boolean matchesValue(String certificateValue) {
            return switch (kind) {
                case CN, URI, EMAIL -> value.equals(certificateValue);
                case DNS -> value.equalsIgnoreCase(certificateValue);
                // An IPv6 address has many textual forms.
                case IP ->
                    Arrays.equals(
                            NetUtil.createByteArrayFromIpAddressString(value),
                            NetUtil.createByteArrayFromIpAddressString(certificateValue));
            };
        }

        private static String prefix(Kind kind) {
            return kind.name().toLowerCase(Locale.ROOT) + ':';
        }

        @Override
        public String toString() {
            return prefix(kind) + value;
        }
    }
}
