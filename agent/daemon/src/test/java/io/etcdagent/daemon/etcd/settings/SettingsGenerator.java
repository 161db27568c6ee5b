package io.etcdagent.daemon.etcd.settings;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.stream.Collectors;

/**
 * Makes etcd's settings from a seed, in the many ways in which people and tools write them, and with some mistakes. It
 * does not know what they mean. Every listener gets a reserved loopback address, and every directory is relative.
 */
final class SettingsGenerator {

    private final Random random;
    private final LoopbackAddresses addresses;
    private final Path ca;
    private final List<IssuedCertificate> certificates;

    /** The entries that define anchors, and so must come first. */
    private final List<String> definitions = new ArrayList<>();

    SettingsGenerator(long seed, LoopbackAddresses addresses, Path ca, List<IssuedCertificate> certificates) {
        // Random's first values are alike for neighboring seeds.
        this.random = new Random(new SplittableRandom(seed).nextLong());
        this.addresses = addresses;
        this.ca = ca;
        this.certificates = certificates;
    }

    /** Returns the content of a config file. */
    byte[] configFile() {
        List<String> entries = new ArrayList<>(List.of("logger: zap", "unsafe-no-fsync: true"));
        settings().forEach((name, value) -> {
            // Without its listeners, etcd would use the default ports.
            boolean optional = !name.startsWith("listen-");
            entries.add(entry(name, optional && chance(10) ? pick("~", "null", "NULL", "") : scalar(name, value)));
            if (optional && chance(12)) {
                entries.add(entry(
                        name, chance(20) ? "~" : scalar(name, settings().getOrDefault(name, value))));
            }
        });
        if (chance(20)) {
            entries.add("log-outputs:" + pick(" [stderr, etcd.log]", "\n- stderr\n- ./etcd.log", " [default]", " ~"));
        }
        for (String section : List.of("client-transport-security", "peer-transport-security")) {
            if (chance(60)) {
                entries.add(key(section) + ":" + mapping(tlsEntries()));
            }
        }
        if (chance(25)) {
            entries.add(pick("cert-file", "peer-cert-file", "peer-client-cert-file", "data_dir") + ": ignored");
        }
        if (chance(15)) {
            entries.add("note: "
                    + pick(
                            "!vault x",
                            "${HOME}",
                            "\"a\\/b\"",
                            "\"a\\\\/\\'b\\tc\"",
                            "|\n  a\n  \tb",
                            "2027-01-05",
                            "a\n  b"));
        }
        if (chance(5)) {
            entries.add(pick("a: b: c", "a: *none", "a: &x.y 1", "<<: x", "log-outputs: stderr", "\ta: b", "a: .inf"));
        }
        List<String> lines = new ArrayList<>();
        for (String entry : shuffleAndMerge(entries)) {
            lines.add(entry.contains("\n") ? entry : entry + rarely("", " # note", "  ", "\t", "\t# note", " \t "));
            if (chance(8)) {
                lines.add(pick("", "# größer", "  # name: other", "   ", "#\tnote"));
            }
        }
        lines.addAll(0, definitions);
        return encode(rarely("", "---\n", "--- # etcd\n", "%YAML 1.1\n---\n", "# é\n\n")
                + String.join("\n", lines)
                + rarely("\n", "", "\n---\n", "\n---", "\n...\n", "\n---\nname: second\n", "\n---\n[ a: }\n"));
    }

    /** Returns a command with flags and variables. */
    EtcdCommand command(Path etcd) {
        List<String> argv = new ArrayList<>(List.of(etcd.toString(), "--logger=zap", "--unsafe-no-fsync"));
        List<String> variables = new ArrayList<>();
        settings().forEach((name, generated) -> {
            boolean optional = !name.startsWith("listen-");
            String value = optional && chance(8) ? "" : generated;
            if (name.equals("force-new-cluster")) {
                value = pick("1", "t", "T", "TRUE", "True", "0", "F", "false");
            }
            if (chance(50)) {
                argv.add("--" + name + "=" + value);
            } else {
                String variable = optional && chance(8) ? "ETCD_" + name : EtcdSettings.variable(name);
                variables.add(variable + "=" + value);
            }
        });
        return new EtcdCommand(argv, "in a test", EtcdCommand.environment(variables, "in a test"), false);
    }

    private Map<String, String> settings() {
        Map<String, String> settings = new LinkedHashMap<>();
        settings.put("name", rarely("m1", "m-é", "no", "007", "1e3", "a b", "1:30", "2027-01-05", "oN"));
        settings.put("data-dir", rarely("data", "./data/", "my data", "~/data", "a#b", "da'ta", "0x"));
        settings.put("wal-dir", rarely("wal", "~", "", "null", "off", "w/../wal2"));
        settings.put("initial-advertise-peer-urls", urls(LoopbackAddresses.PEER_PORT));
        settings.put(
                "quota-backend-bytes", chance(15) ? pick("0", "-1") : number(pick(1L << 30, 8L << 30, 5_000_000L)));
        settings.put("heartbeat-interval", number(pick(50L, 64L, 100L)));
        settings.put("snapshot-count", number(pick(5000L, 100_000L)));
        settings.put("force-new-cluster", bool());
        settings.put("auto-compaction-mode", pick("periodic", "periodic", "revision"));
        settings.put("auto-compaction-retention", pick("1", "1", "72", "+1", "010", "0", "0h", "30m", "0.5h"));
        settings.keySet().removeIf(name -> chance(25));
        settings.put("advertise-client-urls", urls(LoopbackAddresses.CLIENT_PORT));
        settings.put("listen-client-urls", urls(LoopbackAddresses.CLIENT_PORT));
        settings.put("listen-peer-urls", urls(LoopbackAddresses.PEER_PORT));
        return settings;
    }

    private String urls(int port) {
        String first = rarely("http", "HTTP") + "://" + addresses.address(1 + random.nextInt(3)) + ":" + port;
        return chance(70) ? first : first + pick(",", ", ") + "http://" + addresses.address(4) + ":" + port;
    }

    private String number(long value) {
        return rarely(
                Long.toString(value),
                "0x" + Long.toHexString(value),
                "0" + Long.toOctalString(value),
                "0o" + Long.toOctalString(value),
                "0b" + Long.toBinaryString(value),
                "+" + value,
                Long.toString(value).replaceFirst("^.", "$0_"));
    }

    private String bool() {
        return pick("true", "false", "yes", "No", "ON", "off", "y", "N", "True");
    }

    private List<String> tlsEntries() {
        IssuedCertificate pair = certificates.get(random.nextInt(certificates.size()));
        List<String> entries = new ArrayList<>(List.of(
                entry("cert-file", string(pair.certificate().toString())),
                entry("key-file", string(pair.key().toString())),
                entry("trusted-ca-file", chance(30) ? pick("~", "", "''") : string(ca.toString())),
                entry("client-cert-auth", bool())));
        if (chance(20)) {
            entries.add(entry("client-cert-auth", bool()));
        }
        return shuffleAndMerge(entries);
    }

    /** Moves some entries into mappings that are merged in. */
    private List<String> shuffleAndMerge(List<String> entries) {
        List<String> result = new ArrayList<>(entries);
        Collections.shuffle(result, random);
        if (chance(40)) {
            List<String> aliases = new ArrayList<>();
            for (int i = random.nextInt(2); i < 2; i++) {
                aliases.add(define(mapping(List.of(result.remove(0), result.remove(0)))));
            }
            String merged = aliases.size() == 1 ? aliases.get(0) : aliases.toString();
            result.add(random.nextInt(result.size() + 1), rarely("<<: ", "!!merge <<: ") + merged);
        }
        return result;
    }

    private String mapping(List<String> entries) {
        return chance(25) && entries.stream().noneMatch(entry -> entry.matches("(?s).*[\n,{].*"))
                ? entries.stream().collect(Collectors.joining(pick(", ", ",\n  "), " {", " }"))
                : ("\n" + String.join("\n", entries)).replace("\n", pick("\n  ", "\n    "));
    }

    /** Defines an anchor, and returns its alias. */
    private String define(String value) {
        String anchor = "x-" + definitions.size();
        definitions.add(anchor + ": &" + anchor + value);
        return "*" + anchor;
    }

    private String entry(String name, String value) {
        return key(name) + rarely(": ", " : ", ":   ", ":\t", ": \t") + (chance(8) ? define(" " + value) : value);
    }

    private String key(String name) {
        String capitalized = name.substring(0, 1).toUpperCase(Locale.ROOT) + name.substring(1);
        return rarely(name, capitalized, name.toUpperCase(Locale.ROOT), '"' + name + '"');
    }

    private String scalar(String name, String value) {
        if (!name.matches("quota-.*|heartbeat-.*|snapshot-.*|force-.*")) {
            return string(value);
        }
        return value.matches("[1-9]\\d*")
                ? rarely(value, value + ".0", value + "0e-1", "!!int '" + value + "'")
                : value;
    }

    private String string(String value) {
        String quoted = "'" + value.replace("'", "''") + "'";
        // etcd rejects a number in place of a string, and too many such files would leave little to compare.
        String plain = value.matches("[+\\d]+") && chance(85) ? quoted : value;
        return pick(plain, plain, plain, quoted, '"' + value + '"', rarely("!!str " + quoted, ">-\n  " + value));
    }

    private byte[] encode(String unixText) {
        String text = unixText.replace("\n", rarely("\n", "\r\n", "\r\n", "\r"));
        return chance(3)
                ? ("# é\n" + text).getBytes(ISO_8859_1)
                : chance(20) ? ("\uFEFF" + text).getBytes(pick(UTF_8, UTF_16LE, UTF_16BE)) : text.getBytes(UTF_8);
    }

    private boolean chance(int percent) {
        return random.nextInt(100) < percent;
    }

    @SafeVarargs
    private <T> T pick(T... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private String rarely(String usual, String... others) {
        return chance(70) ? usual : pick(others);
    }
}
