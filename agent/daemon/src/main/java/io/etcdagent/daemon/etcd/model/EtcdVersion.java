package io.etcdagent.daemon.etcd.model;

import java.util.Comparator;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** An etcd release version. */
public record EtcdVersion(int major, int minor, int patch) implements Comparable<EtcdVersion> {

    private static final Pattern PATTERN =
            Pattern.compile("v?(\\d{1,6})(?:\\.(\\d{1,6}))?(?:\\.(\\d{1,6}))?(?:[-+].*)?");

    private static final Comparator<EtcdVersion> ORDER = Comparator.comparingInt(EtcdVersion::major)
            .thenComparingInt(EtcdVersion::minor)
            .thenComparingInt(EtcdVersion::patch);

    /**
     * Parses {@code 3.5.16}, {@code v3.5} or {@code 3.5.0-rc.1}. Missing components are 0, and suffixes are ignored.
     */
    public static Optional<EtcdVersion> parse(String text) {
        Matcher matcher = PATTERN.matcher(text.strip());
        return matcher.matches()
                ? Optional.of(new EtcdVersion(
                        parseComponent(matcher.group(1)),
                        parseComponent(matcher.group(2)),
                        parseComponent(matcher.group(3))))
                : Optional.empty();
    }

    private static int parseComponent(@Nullable String digits) {
        return digits == null ? 0 : Integer.parseInt(digits);
    }

    /** Returns the first release of this minor version, which is how etcd represents a cluster version. */
    public EtcdVersion withoutPatch() {
        return new EtcdVersion(major, minor, 0);
    }

    /** Returns the major and minor version, such as {@code 3.5}. */
    public String minorVersion() {
        return major + "." + minor;
    }

    public boolean isOlderThan(EtcdVersion other) {
        return compareTo(other) < 0;
    }

    /** Returns whether this version supports learners. Older versions add a voter instead. */
    public boolean supportsLearners() {
        return compareTo(new EtcdVersion(3, 4, 0)) >= 0;
    }

    /** Returns whether this is one of 3.5.0 to 3.5.5, in which a crash can make a member's data differ. */
    public boolean canCorruptData() {
        return major == 3 && minor == 5 && patch <= 5;
    }

    /** Returns whether this etcd can be a member of a cluster: it has the cluster's minor version, or the next one. */
    public boolean canRunIn(EtcdVersion clusterVersion) {
        return major == clusterVersion.major && (minor == clusterVersion.minor || minor == clusterVersion.minor + 1);
    }

    @Override
    public int compareTo(EtcdVersion other) {
        return ORDER.compare(this, other);
    }

    @Override
    public String toString() {
        return major + "." + minor + "." + patch;
    }
}
