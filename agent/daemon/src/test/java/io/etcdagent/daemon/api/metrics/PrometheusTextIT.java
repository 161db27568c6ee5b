package io.etcdagent.daemon.api.metrics;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.Promtool;
import io.etcdagent.testkit.Exposition;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("ci")
class PrometheusTextIT {

    private static final String LEADER = "etcd_agent_member_is_leader";

    private final PrometheusText page = new PrometheusText();

    @Test
    void put_specialCharactersInLabel_areEscaped() {
        List<String> names = List.of(
                "",
                "plain",
                "with \"quotes\"",
                "back\\slash",
                "ends in \\",
                "two\nlines",
                "a\"} 1\netcd_agent_build_info{version=\"forged",
                "braces {} = , #",
                "café \uD83D\uDE00",
                "tab\tand return\r");
        names.forEach(name -> page.put(LEADER, true, name, "1f"));
        assertEquals("", Promtool.checkMetrics(page.text()));
        Exposition exposition = Exposition.parse(page.text());
        assertEquals(names.size(), exposition.samples().size());
        names.forEach(name -> assertEquals(1, exposition.value(LEADER, "member", name, "member_id", "1f")));
    }

    @Test
    void put_longLabel_isTruncated() {
        page.put(LEADER, true, "y".repeat(100_000), "2f");

        Exposition exposition = Exposition.parse(page.text());

        assertEquals(1, exposition.value(LEADER, "member", "y".repeat(PrometheusText.MAX_LABEL_LENGTH)));
    }

    @Test
    void put_duplicateSeries_keepsFirst() {
        String path = "/" + "x".repeat(PrometheusText.MAX_LABEL_LENGTH);
        page.put("etcd_agent_certificate_expiry_timestamp_seconds", 1, path + "/a.pem");
        page.put("etcd_agent_certificate_expiry_timestamp_seconds", 2, path + "/b.pem");

        assertEquals(1, Exposition.parse(page.text()).value("etcd_agent_certificate_expiry_timestamp_seconds"));
    }

    @Test
    void put_tooManySeries_dropsExcess() {
        IntStream.range(0, 10 * PrometheusText.MAX_SERIES)
                .forEach(i -> page.put(LEADER, true, "m1", Integer.toString(i)));

        assertEquals(
                PrometheusText.MAX_SERIES,
                Exposition.parse(page.text()).findAll(LEADER).size());
    }

    @Test
    void put_undeclaredMetricOrLabels_throws() {
        assertThrows(IllegalArgumentException.class, () -> page.put(LEADER, true, "m1"));
        assertThrows(IllegalArgumentException.class, () -> page.put("etcd_agent_members", 1));
    }

    @Test
    void text_metricWithoutSamples_isOmitted() {
        page.put("etcd_agent_build_info", 1, "1.0");

        assertFalse(page.text().contains("etcd_agent_node_info"));
    }

    @ParameterizedTest
    @CsvSource({
        "0, 0",
        "1, 1",
        "-1, -1",
        "0.5, 0.5",
        "8589934592, 8589934592",
        "1764237600.25, 1.76423760025E9",
        "NaN, NaN"
    })
    void text_formatsNumbersForPrometheus(double value, String expected) {
        page.put("etcd_agent_quota_bytes", value);

        assertTrue(page.text().endsWith("\netcd_agent_quota_bytes " + expected + "\n"), page.text());
    }
}
