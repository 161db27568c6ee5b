package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.RequestFailure;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.diagnosis.FindingExchange.Entry;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.protocol.DiagnosisId;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that findings are stored as the previous release stores them. */
class FindingExchangeTest {

    private static final MemberId MEMBER = new MemberId(1);

    record Sample(Symptom symptom, long value, String word, Detail detail) {

        Entry entry() {
            return new Entry(symptom.wireName(), List.of(), value, word, "none", List.of());
        }
    }

    static final List<Sample> GENUINE = List.of(
            new Sample(Symptom.FROZEN, 0, "", new Detail.None()),
            new Sample(Symptom.DOWN, 0, "rolled-back", new Detail.Cause(DiagnosisId.ROLLED_BACK)),
            new Sample(
                    Symptom.DOWN,
                    30,
                    "data-unreadable",
                    new Detail.Cause(DiagnosisId.DATA_UNREADABLE, Optional.of(OsError.READ_ONLY))),
            new Sample(Symptom.REFUSED, 2380, "", new Detail.Port(2380, false)),
            new Sample(Symptom.PACKET_LOSS, 2379, "client", new Detail.Port(2379, true)),
            new Sample(Symptom.SLOW_DISK, 700, "", new Detail.Millis(700)),
            new Sample(Symptom.CLOCK_SKEW, 3, "", new Detail.Seconds(3)),
            new Sample(Symptom.MEMORY, 95, "", new Detail.Percent(95)),
            new Sample(Symptom.OVERLOADED, 40, "", new Detail.Count(40)),
            new Sample(Symptom.DISCONNECTED, 2, "", new Detail.ReportingEnds(2)),
            new Sample(Symptom.CRASHING, 3, "oom-kill", new Detail.Exits(3, ServiceResult.OOM_KILL)),
            new Sample(Symptom.CRASHED, 1, "", new Detail.Exits(1, ServiceResult.NONE)),
            new Sample(
                    Symptom.REJECTS_CONNECTIONS,
                    9,
                    "not-tls",
                    new Detail.Rejections(9, Rejection.NOT_TLS, Optional.empty())),
            new Sample(
                    Symptom.FAILING_REQUESTS,
                    20,
                    "Put-NotFound",
                    new Detail.FailedRequests(20, new RequestFailure("Put", "NotFound"))));

    /** A detail that only the planner of the same host reads. */
    private static final Sample LOCAL = new Sample(Symptom.CHANGED, 0, "", Detail.Suspicion.IRREVERSIBLE);

    static final List<Sample> FORGED = List.of(
            new Sample(Symptom.DOWN, 7, "added-later", new Detail.None()),
            new Sample(Symptom.DOWN, 999, "wiped", new Detail.Cause(DiagnosisId.WIPED)),
            new Sample(Symptom.FROZEN, 7, "wiped", new Detail.None()),
            new Sample(Symptom.REFUSED, 2380, "wiped", new Detail.Port(2380, false)),
            new Sample(Symptom.SLOW_DISK, 700, "client", new Detail.Millis(700)),
            new Sample(Symptom.CRASHING, 3, "evil.example", new Detail.Exits(3, ServiceResult.UNKNOWN)),
            new Sample(
                    Symptom.REJECTS_CONNECTIONS,
                    9,
                    "oom-kill",
                    new Detail.Rejections(9, Rejection.OTHER, Optional.empty())),
            new Sample(Symptom.FAILING_REQUESTS, 20, "Put-NotFound.example", new Detail.Count(20)));

    @Test
    void samples_coverEveryDetail() {
        assertEquals(
                Set.of(Detail.class.getPermittedSubclasses()),
                Stream.concat(GENUINE.stream(), Stream.of(LOCAL))
                        .map(sample -> sample.detail().getClass())
                        .collect(Collectors.toSet()));
    }

    @Test
    void entry_localDetail_isNotPublished() {
        assertEquals(
                Entry.of(Finding.of(LOCAL.symptom(), MEMBER)),
                Entry.of(Finding.of(LOCAL.symptom(), MEMBER, LOCAL.detail())));
    }

    @ParameterizedTest
    @FieldSource("GENUINE")
    void entry_anyDetail_keepsFormatAndIsReadBack(Sample sample) throws Exception {
        Entry entry = Entry.of(Finding.of(sample.symptom(), MEMBER, sample.detail()));

        entry.validate();
        assertEquals(sample.entry(), entry);
        assertEquals(sample.detail(), entry.decode(sample.symptom()));
    }

    @ParameterizedTest
    @FieldSource("FORGED")
    void decode_wordThatDoesNotFitSymptom_isDropped(Sample sample) {
        assertEquals(sample.detail(), sample.entry().decode(sample.symptom()));
    }

    @Test
    void entry_anyItem_keepsFormatAndIsReadBack() {
        List<ConfigItem> items = List.of(
                ConfigItem.setting("name"),
                new ConfigItem(ConfigItem.Kind.ENVIRONMENT, "GOGC"),
                ConfigItem.fileOf("key-file"),
                ConfigItem.directive("User"),
                ConfigItem.UNIT,
                ConfigItem.MANIFEST,
                ConfigItem.IMAGE,
                ConfigItem.BINARY);

        Entry entry = Entry.of(Finding.of(Symptom.CHANGED, MEMBER).withClues(Finding.Clues.of(items)));

        assertEquals(
                List.of(
                        "ETCD_NAME",
                        "GOGC",
                        "file:ETCD_KEY_FILE",
                        "unit_User",
                        "unit:",
                        "manifest:",
                        "image:",
                        "binary:"),
                entry.items());
        assertEquals(items, entry.items().stream().map(ConfigItem::parse).toList());
    }

    @ParameterizedTest
    @ValueSource(strings = {"file:", "unit:x", "file:unit:", "other:", "ETCD_NAME; reboot"})
    void validate_malformedItemOrDetail_throws(String text) {
        for (Entry entry : List.of(
                new Entry("down", List.of(), 0, "", "none", List.of(text)),
                new Entry("down", List.of(), 0, text, "none", List.of()))) {
            assertThrows(FieldRules.InvalidFieldException.class, entry::validate);
        }
    }
}
