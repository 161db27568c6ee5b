package io.etcdagent.daemon.etcd.tls;

import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.BROKEN_RULE;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.CA_OUT_OF_DATE;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.EXPIRED;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.NOT_YET_VALID;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.UNKNOWN_AUTHORITY;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.WRONG_NAME;
import static io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason.WRONG_USAGE;

import io.etcdagent.daemon.etcd.tls.CertificateDraft.KeyType;
import io.etcdagent.daemon.etcd.tls.ChainDraft.Sent;
import io.etcdagent.daemon.etcd.tls.ChainDraft.Trust;
import io.etcdagent.daemon.etcd.tls.InvalidCertificateException.Reason;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * One way in which a chain differs from the usual. Those on which the supported builds of etcdctl disagree are left out.
 *
 * @param refusal why a server's chain with only this difference is refused, if it is
 */
record Variation(String name, Optional<Reason> refusal, Consumer<ChainDraft> change) {

    private static final String KEY_USAGE = "keyUsage";
    private static final String USAGE = "extendedKeyUsage";
    private static final String NAMES = "subjectAltName";
    private static final String BASIC = "basicConstraints";
    private static final String CONSTRAINTS = "nameConstraints";
    private static final String HOST = "node.etcd.test";

    static final List<Variation> ALL = Stream.of(usages(), names(), dates(), authorities(), constraints(), algorithms())
            .flatMap(List::stream)
            .toList();

    static Variation named(String name) {
        return ALL.stream()
                .filter(variation -> variation.name.equals(name))
                .findFirst()
                .orElseThrow();
    }

    private static Variation valid(String name, Consumer<ChainDraft> change) {
        return new Variation(name, Optional.empty(), change);
    }

    private static Variation refused(Reason reason, String name, Consumer<ChainDraft> change) {
        return new Variation(name, Optional.of(reason), change);
    }

    private static List<Variation> usages() {
        return List.of(
                valid("no digitalSignature", chain -> chain.leaf.set(KEY_USAGE, "keyEncipherment,dataEncipherment")),
                valid("only keyAgreement", chain -> chain.leaf.set(KEY_USAGE, "critical,keyAgreement")),
                valid("no usages", chain -> chain.leaf.remove(KEY_USAGE).remove(USAGE)),
                valid("any usage", chain -> chain.leaf.set(USAGE, "critical,anyExtendedKeyUsage")),
                valid("only serverAuth", chain -> chain.leaf.set(USAGE, "serverAuth")),
                valid("Netscape type", chain -> chain.leaf.set("nsCertType", "email")),
                valid("CA with any usage", chain -> chain.addIntermediate().set(USAGE, "anyExtendedKeyUsage")),
                valid("CA with serverAuth", chain -> chain.addIntermediate().set(USAGE, "critical,serverAuth")),
                refused(WRONG_USAGE, "only clientAuth", chain -> chain.leaf.set(USAGE, "clientAuth")),
                refused(WRONG_USAGE, "gated cryptography", chain -> chain.leaf.set(USAGE, "msSGC,nsSGC")),
                refused(
                        WRONG_USAGE,
                        "CA with clientAuth",
                        chain -> chain.addIntermediate().set(USAGE, "clientAuth")),
                refused(WRONG_USAGE, "root for code", chain -> chain.root.set(USAGE, "codeSigning")),
                refused(
                        BROKEN_RULE,
                        "critical Netscape type",
                        chain -> chain.leaf.set("nsCertType", "critical,server")));
    }

    private static List<Variation> names() {
        return List.of(
                valid("underscore", chain -> chain.dial("etcd_1.etcd.test", "DNS:etcd_1.etcd.test")),
                valid("underscore without domain", chain -> chain.dial("app_etcd_1", "DNS:app_etcd_1")),
                valid("underscore under wildcard", chain -> chain.dial("_a.my_zone.test", "DNS:*.my_zone.test")),
                valid("final hyphen", chain -> chain.dial("etcd-.etcd.test", "DNS:etcd-.etcd.test")),
                valid("numeric domain", chain -> chain.dial("etcd.1a", "DNS:etcd.1a")),
                valid("uppercase", chain -> chain.dial("Node.etcd.test", "DNS:node.ETCD.test")),
                valid("host with final dot", chain -> chain.dial(HOST + ".", "DNS:" + HOST)),
                valid("wildcard", chain -> chain.dial(HOST, "DNS:*.etcd.test")),
                valid("wildcard for top domain", chain -> chain.dial("etcd.test", "DNS:*.test")),
                valid("mapped address", chain -> chain.dial(chain.address, "IP:::ffff:" + chain.address)),
                valid("URI without scheme", chain -> chain.dial(HOST, "URI:etcd/node,DNS:" + HOST)),
                valid(
                        "other kinds of names",
                        chain -> chain.dial(
                                HOST, "critical,email:a@etcd.test,URI:spiffe://etcd.test/a,RID:1.2.3,DNS:" + HOST)),
                refused(WRONG_NAME, "other name", chain -> chain.dial(HOST, "DNS:other.etcd.test")),
                refused(WRONG_NAME, "other address", chain -> chain.dial(chain.address, "IP:192.0.2.1")),
                refused(WRONG_NAME, "address as DNS name", chain -> chain.dial(chain.address, "DNS:" + chain.address)),
                refused(WRONG_NAME, "name with final dot", chain -> chain.dial(HOST, "DNS:" + HOST + ".")),
                refused(WRONG_NAME, "partial wildcard", chain -> chain.dial(HOST, "DNS:no*.etcd.test")),
                refused(WRONG_NAME, "inner wildcard", chain -> chain.dial(HOST, "DNS:node.*.test")),
                refused(WRONG_NAME, "wildcard for two labels", chain -> chain.dial("a." + HOST, "DNS:*.etcd.test")),
                refused(WRONG_NAME, "bare wildcard", chain -> chain.dial("node", "DNS:*")),
                refused(WRONG_NAME, "only common name", chain -> {
                    chain.host = HOST;
                    chain.leaf.remove(NAMES).subject = "/CN=" + HOST;
                }),
                refused(WRONG_NAME, "common name beside address", chain -> {
                    chain.dial(HOST, "IP:" + chain.address);
                    chain.leaf.subject = "/CN=" + HOST;
                }));
    }

    private static List<Variation> dates() {
        return List.of(
                refused(EXPIRED, "expired", chain -> chain.leaf.lastDay = -1),
                refused(NOT_YET_VALID, "not yet valid", chain -> chain.leaf.firstDay = 1),
                refused(CA_OUT_OF_DATE, "expired root", chain -> chain.root.lastDay = -1),
                refused(CA_OUT_OF_DATE, "root not yet valid", chain -> chain.root.firstDay = 1),
                refused(CA_OUT_OF_DATE, "expired CA", chain -> chain.addIntermediate().lastDay = -1),
                valid("valid for a century", chain -> chain.leaf.lastDay = 36_500),
                valid("old root beside renewed one", chain -> chain.addRootVersion(old -> old.lastDay = -1)),
                valid("renewed root", chain -> {
                    chain.root.lastDay = -1;
                    chain.leaf.set("authorityKeyIdentifier", "keyid,issuer:always");
                    chain.replaceRoot(renewed -> renewed.lastDay = 60);
                }),
                refused(EXPIRED, "expired and trusted itself", chain -> {
                    chain.leaf.lastDay = -1;
                    chain.trust = Trust.LEAF;
                }));
    }

    private static List<Variation> authorities() {
        return List.of(
                valid("trusted itself", chain -> chain.trust = Trust.LEAF),
                valid("self-signed and trusted", chain -> {
                    chain.selfSigned = true;
                    chain.trust = Trust.LEAF;
                }),
                valid("leaf is a CA", chain -> chain.leaf.set(BASIC, "critical,CA:TRUE")),
                valid("trusted intermediate", chain -> {
                    chain.addIntermediate();
                    chain.trust = Trust.ISSUER;
                }),
                valid("chain out of order", chain -> {
                    chain.addIntermediate();
                    chain.sent = Sent.ALL_REVERSED;
                }),
                valid("two roots of one name", chain -> chain.addRootVersion(other -> other.keyName = "other")),
                valid(
                        "other key identifier",
                        chain -> chain.replaceRoot(root -> root.set("subjectKeyIdentifier", "0102"))),
                valid("root of version 1", chain -> chain.root.removeExtensions()),
                valid("CA without key usage", chain -> chain.addIntermediate().remove(KEY_USAGE)),
                valid(
                        "critical CRL location",
                        chain -> chain.leaf.set("crlDistributionPoints", "critical,URI:http://ca.test/crl")),
                valid("critical policy", chain -> chain.leaf.set("certificatePolicies", "critical,@notice")),
                valid("unknown extension", chain -> chain.leaf.set("1.2.3.4", "ASN1:NULL")),
                refused(UNKNOWN_AUTHORITY, "self-signed", chain -> chain.selfSigned = true),
                refused(
                        UNKNOWN_AUTHORITY,
                        "root with other key",
                        chain -> chain.replaceRoot(root -> root.keyName = "other")),
                refused(
                        UNKNOWN_AUTHORITY,
                        "root in other case",
                        chain -> chain.replaceRoot(root -> root.subject = root.subject.replace("root", "ROOT"))),
                refused(UNKNOWN_AUTHORITY, "missing intermediate", chain -> {
                    chain.addIntermediate();
                    chain.sent = Sent.NOTHING;
                }),
                refused(BROKEN_RULE, "root is no CA", chain -> chain.root.set(BASIC, "CA:FALSE")),
                refused(BROKEN_RULE, "root without constraints", chain -> chain.root.remove(BASIC)),
                refused(
                        BROKEN_RULE,
                        "issuer is no CA",
                        chain -> chain.addIntermediate().set(BASIC, "CA:FALSE")),
                refused(
                        BROKEN_RULE,
                        "CA of version 1",
                        chain -> chain.addIntermediate().removeExtensions()),
                refused(BROKEN_RULE, "root may not sign", chain -> chain.root.set(KEY_USAGE, "digitalSignature")),
                refused(BROKEN_RULE, "critical extension", chain -> chain.leaf.set("1.2.3.4", "critical,ASN1:NULL")),
                refused(
                        BROKEN_RULE,
                        "critical extension of root",
                        chain -> chain.root.set("1.2.3.4", "critical,ASN1:NULL")));
    }

    private static List<Variation> constraints() {
        return List.of(
                valid("path at its limit", chain -> chain.addIntermediate().set(BASIC, "critical,CA:TRUE,pathlen:0")),
                refused(BROKEN_RULE, "path too long", chain -> {
                    chain.root.set(BASIC, "critical,CA:TRUE,pathlen:0");
                    chain.addIntermediate();
                }),
                refused(
                        BROKEN_RULE,
                        "required policy is missing",
                        chain -> chain.addIntermediate().set("policyConstraints", "critical,requireExplicitPolicy:0")),
                valid(
                        "permitted names",
                        chain -> chain.root.set(
                                CONSTRAINTS, "critical,permitted;DNS:etcd.test,permitted;IP:127.0.0.0/255.0.0.0")),
                valid(
                        "permitted subdomains",
                        chain -> chain.addIntermediate().set(CONSTRAINTS, "critical,permitted;DNS:.etcd.test")),
                valid("common name not permitted", chain -> {
                    chain.addIntermediate().set(CONSTRAINTS, "critical,permitted;DNS:etcd.test");
                    chain.dial(chain.address, "IP:" + chain.address);
                }),
                valid("permitted email and URI", chain -> {
                    chain.root.set(CONSTRAINTS, "permitted;email:etcd.test,permitted;URI:.test");
                    chain.dial(HOST, "email:a@mail.etcd.test,URI:spiffe://etcd.test/a,DNS:" + HOST);
                }),
                valid(
                        "directory constraint",
                        chain -> chain.addIntermediate().set(CONSTRAINTS, "permitted;dirName:directory")),
                refused(
                        BROKEN_RULE,
                        "critical directory constraint",
                        chain -> chain.root.set(CONSTRAINTS, "critical,permitted;dirName:directory")),
                refused(
                        BROKEN_RULE,
                        "name not permitted",
                        chain -> chain.root.set(CONSTRAINTS, "permitted;DNS:cd.test")),
                refused(
                        BROKEN_RULE,
                        "address not permitted",
                        chain -> chain.root.set(CONSTRAINTS, "permitted;IP:10.0.0.0/255.0.0.0")),
                refused(
                        BROKEN_RULE,
                        "excluded name",
                        chain -> chain.addIntermediate().set(CONSTRAINTS, "excluded;DNS:ETCD.test")),
                refused(BROKEN_RULE, "excluded email", chain -> {
                    chain.root.set(CONSTRAINTS, "excluded;email:a@etcd.test");
                    chain.dial(HOST, "email:a@etcd.test,DNS:" + HOST);
                }));
    }

    private static List<Variation> algorithms() {
        return List.of(
                valid("SHA-512", chain -> chain.leaf.signature = "-md sha512"),
                valid("root signed with SHA-1", chain -> chain.root.signature = "-md sha1"),
                valid(
                        "PSS",
                        chain -> signWithRsa(
                                chain, "-md sha384 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:48")),
                refused(
                        BROKEN_RULE,
                        "PSS with long salt",
                        chain -> signWithRsa(
                                chain, "-md sha256 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:64")),
                refused(BROKEN_RULE, "SHA-1", chain -> signWithRsa(chain, "-md sha1")),
                refused(BROKEN_RULE, "SHA-224", chain -> signWithRsa(chain, "-md sha224")),
                refused(BROKEN_RULE, "MD5", chain -> signWithRsa(chain, "-md md5")),
                refused(BROKEN_RULE, "Ed448", chain -> chain.root.keyType = KeyType.ED448));
    }

    /** The leaf gets an RSA key too, because another variation may have it sign itself. */
    private static void signWithRsa(ChainDraft chain, String options) {
        chain.addIntermediate().keyType = KeyType.RSA;
        chain.leaf.keyType = KeyType.RSA;
        chain.leaf.signature = options;
    }

    @Override
    public String toString() {
        return name;
    }
}
