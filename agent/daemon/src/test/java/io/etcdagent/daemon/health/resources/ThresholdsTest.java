package io.etcdagent.daemon.health.resources;

import static java.time.Duration.ofDays;
import static java.time.Duration.ofHours;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

class ThresholdsTest {

    private static final long MIB = NodeFixture.MIB;
    private static final CheckState OK = CheckState.OK;
    private static final CheckState WARNING = CheckState.WARNING;
    private static final CheckState CRITICAL = CheckState.CRITICAL;
    private static final CheckState UNKNOWN = CheckState.UNKNOWN;

    /** The expected state of one check, and a substring of its message or remedy. */
    record Case(Check check, NodeFixture node, CheckState state, String text) {
        @Override
        public String toString() {
            return check.wireName() + ": " + state + ", " + text;
        }
    }

    private static Case checkCase(Check check, NodeFixture node, CheckState state, String text) {
        return new Case(check, node, state, text);
    }

    private static NodeFixture node() {
        return new NodeFixture();
    }

    static Stream<Case> cases() {
        return Stream.of(nodeCases(), certificateCases(), clusterCases()).flatMap(cases -> cases);
    }

    private static Stream<Case> nodeCases() {
        return Stream.of(
                checkCase(Check.DISK_FREE, node().disk(10_000 * MIB, 900 * MIB), WARNING, "(9%, threshold 10%)"),
                checkCase(Check.DISK_FREE, node().disk(10_000 * MIB, 1000 * MIB), OK, "(10%, "),
                // The disk with less than two WAL segments free is reported, although the other disk has a lower
                // percentage of free space.
                checkCase(
                        Check.DISK_FREE,
                        node().disk(200 * MIB, 127 * MIB).disk(10_000 * MIB, 900 * MIB),
                        CRITICAL,
                        "127.0 MiB of 200.0 MiB"),
                checkCase(Check.DISK_FREE, node().unreadableDisk(), UNKNOWN, "stale handle"),
                checkCase(Check.COMPACTION, node().withAutoCompaction(), OK, "Automatic"),
                checkCase(
                        Check.COMPACTION,
                        node().history(4, minute -> minute * MIB, minute -> 0),
                        WARNING,
                        "has grown by 240.0 MiB in the last 4 h"),
                checkCase(Check.OPEN_FILES, node(), OK, "100 of 874 usable"),
                checkCase(Check.OPEN_FILES, node().openFiles(720), WARNING, "720 of 874"),
                checkCase(Check.OPEN_FILES, node().openFiles(870), CRITICAL, "LimitNOFILE=65536"),
                checkCase(
                        Check.QUOTA_USAGE,
                        node().dbSize(1, 1700 * MIB, 1600 * MIB),
                        WARNING,
                        "1.7 GiB of a 2.0 GiB quota (83%, threshold 80%)"),
                checkCase(
                        Check.QUOTA_USAGE,
                        node().dbSize(1, 1950 * MIB, 1600 * MIB),
                        CRITICAL,
                        "To see what takes the space: etcd-agentctl prefixes"),
                // Only a remote member's database is nearly full.
                checkCase(Check.QUOTA_USAGE, node().dbSize(2, 1950 * MIB, 1600 * MIB), OK, "20.0 MiB"),
                checkCase(Check.QUOTA_USAGE, node().quota(-1), OK, "This member has no quota."),
                checkCase(Check.QUOTA_USAGE, node().withoutMetrics(), UNKNOWN, "timed out"));
    }

    private static Case expiryCase(NodeFixture node, CheckState state, String text) {
        return checkCase(Check.CERTIFICATE_EXPIRY, node, state, text);
    }

    private static Stream<Case> certificateCases() {
        return Stream.of(
                expiryCase(node(), OK, "No certificate"),
                expiryCase(
                        node().certificate("peer.pem", ofDays(6)).certificate("client.pem", ofDays(900)),
                        WARNING,
                        "/pki/peer.pem expires at 2026-11-29T06:00:00Z"),
                expiryCase(node().certificate("peer.pem", ofHours(23)), CRITICAL, "Renew the certificate"),
                expiryCase(node().certificate("peer.pem", ofDays(-1)), CRITICAL, "/pki/peer.pem expired at"),
                expiryCase(
                        node().caBundle("ca.pem", ofDays(900), ofDays(30)),
                        OK,
                        "Next certificate to expire (2 checked): /pki/ca.pem (CN=1) expires at"),
                // An expired CA alongside a valid one.
                expiryCase(
                        node().caBundle("ca.pem", ofDays(-3), ofDays(900)),
                        WARNING,
                        "/pki/ca.pem (CN=0) expired at 2026-11-20T06:00:00Z."),
                // The last CA expires within a day.
                expiryCase(
                        node().caBundle("ca.pem", ofDays(-3), ofHours(23)),
                        CRITICAL,
                        "/pki/ca.pem (CN=0) expired at 2026-11-20T06:00:00Z. The CA in /pki/ca.pem (CN=1) expires"),
                // A new CA takes weeks, unlike a new certificate.
                expiryCase(node().caBundle("ca.pem", ofDays(60)), WARNING, "every member needs a restart"),
                expiryCase(node().caBundle("ca.pem", ofDays(91)), OK, "Next certificate to expire"),
                expiryCase(node().certificate("peer.pem", ofDays(60)), OK, "Next certificate to expire"),
                expiryCase(
                        node().certificate("peer.pem", ofDays(90), ofDays(-1)),
                        WARNING,
                        "/pki/peer.pem (CN=1) expired at"),
                expiryCase(
                        node().certificate("peer.pem", ofDays(-1), ofDays(90)),
                        CRITICAL,
                        "/pki/peer.pem (CN=0) expired at"),
                expiryCase(
                        node().certificate("client.pem", ofDays(8)).unreadableCertificate("peer.pem"),
                        UNKNOWN,
                        "/pki/peer.pem does not exist"));
    }

    private static Stream<Case> clusterCases() {
        return Stream.of(
                checkCase(
                        Check.FRAGMENTATION,
                        node().dbSize(2, 400 * MIB, 100 * MIB),
                        WARNING,
                        "75% on m2: 300.0 MiB of 400.0 MiB"),
                checkCase(Check.FRAGMENTATION, node().dbSize(2, 400 * MIB, 200 * MIB), OK, "200.0 MiB of 400.0 MiB"),
                checkCase(Check.FRAGMENTATION, node().dbSize(2, 99 * MIB, MIB), OK, "larger than 100 MiB"),
                // etcd 3.3 always reports dbSizeInUse as 0.
                checkCase(Check.FRAGMENTATION, node().dbSize(2, 400 * MIB, 0), OK, "No member reports"));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void views_returnsExpectedStateAndMessage(Case testCase) {
        CheckView view = testCase.node().view(testCase.check());

        assertEquals(testCase.state(), view.state(), view::toString);
        String text = view.message() + " " + NextStep.join(view.next());
        assertTrue(text.contains(testCase.text()), text);
        boolean needsRemedy = view.state() == WARNING || view.state() == CRITICAL;
        assertEquals(needsRemedy, !view.next().isEmpty(), "only warnings and critical results have a remedy: " + view);
    }

    @Test
    void cases_coverPassAndFailOfEveryCheck() {
        Map<Check, Set<Boolean>> covered = cases().collect(Collectors.groupingBy(
                Case::check, Collectors.mapping(testCase -> testCase.state() == OK, Collectors.toSet())));

        assertEquals(Set.copyOf(Arrays.asList(Check.values())), covered.keySet());
        covered.forEach((check, outcomes) -> assertEquals(Set.of(true, false), outcomes, check.wireName()));
    }

    @Test
    void views_healthyNode_hasNoWarnings() {
        List<CheckView> views = node().checks();

        assertEquals(
                Arrays.stream(Check.values()).map(Check::wireName).toList(),
                views.stream().map(CheckView::id).toList());
        for (CheckView view : views) {
            assertEquals(OK, view.state(), view::toString);
            assertEquals(List.of(), view.next());
            assertFalse(view.rationale().isBlank());
        }
        assertEquals(List.of(), imminentFailures(views));
    }

    @ParameterizedTest
    @EnumSource(
            value = Check.class,
            names = {"DISK_FREE", "CERTIFICATE_EXPIRY", "OPEN_FILES"})
    void views_staleOrMissingMeasurement_isUnknown(Check check) {
        CheckView stale = node().measuredAgo(Duration.ofMinutes(4)).view(check);
        assertEquals(UNKNOWN, stale.state(), stale::toString);
        assertTrue(stale.message().contains("completed for 4 min"), stale::message);

        CheckView missing = node().neverMeasured().view(check);
        assertEquals(UNKNOWN, missing.state(), missing::toString);
        assertTrue(missing.message().contains("first measurement"), missing::message);
    }

    @Test
    void imminentFailures_includesOnlyCriticalChecks() {
        List<String> diskFull =
                imminentFailures(node().disk(200 * MIB, 127 * MIB).checks());
        List<CheckView> filesExhausted = node().openFiles(870).checks();
        List<CheckView> diskLow = node().disk(10_000 * MIB, 900 * MIB).checks();

        assertEquals(1, diskFull.size(), diskFull::toString);
        assertTrue(diskFull.get(0).contains("127.0 MiB of 200.0 MiB"), diskFull::toString);
        assertTrue(diskFull.get(0).contains("Never delete anything in member/"), diskFull::toString);
        assertEquals(1, imminentFailures(filesExhausted).size(), "running out of file descriptors is critical");
        assertEquals(List.of(), imminentFailures(diskLow));
    }

    @Test
    void views_customThresholds_omitsDisabledAndAppliesOverrides() {
        Map<Check, Double> thresholds = Check.thresholds(check -> switch (check) {
            case OPEN_FILES -> OptionalDouble.empty();
            case DISK_FREE -> check.parseThreshold("60%");
            default -> check.parseThreshold(check.defaultThreshold());
        });

        List<CheckView> views = node().checks(thresholds);

        assertEquals(Check.values().length - 1, views.size());
        assertTrue(views.stream().noneMatch(view -> view.id().equals("open-files")));
        assertEquals(WARNING, views.get(0).state());
        assertEquals(60.0, Objects.requireNonNull(views.get(0).threshold()));
        assertEquals(50.0, Objects.requireNonNull(views.get(0).value()));
    }

    private static List<String> imminentFailures(List<CheckView> checks) {
        return checks.stream()
                .filter(check -> check.state() == CheckState.CRITICAL)
                .map(check -> check.message() + " " + NextStep.join(check.next()))
                .toList();
    }
}
