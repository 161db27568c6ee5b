package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.AlarmMember;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.HashKVResponse;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.api.ResponseHeader;
import io.etcd.jetcd.api.StatusResponse;
import io.etcd.jetcd.api.WatchResponse;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.client.WatchBatch;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Covers responses that are hard to obtain from a real etcd. */
class ResponseParsingTest {

    @Test
    void alarm_unknownType_usesNumberAndUnsignedId() {
        Alarm alarm = Alarm.of(
                AlarmMember.newBuilder().setMemberID(-1).setAlarmValue(7).build());
        assertEquals(new Alarm(MemberId.parse("ffffffffffffffff"), "7"), alarm);
        assertEquals(7, alarm.number());
        assertTrue(alarm.member().compareTo(MemberId.parse("7fffffffffffffff")) > 0);
    }

    @Test
    void alarm_floodOfUnknownTypes_isBoundedAndKeepsKnownTypes() {
        Alarm corrupt = new Alarm(new MemberId(2), "CORRUPT");
        Stream<Alarm> flood =
                IntStream.range(10, 6000).mapToObj(type -> new Alarm(new MemberId(1), Integer.toString(type)));

        List<Alarm> alarms =
                Alarm.limit(Stream.concat(flood, Stream.of(corrupt)).toList());

        assertEquals(Alarm.MAX_PER_TYPE + 1, alarms.size());
        assertTrue(alarms.contains(corrupt));
        assertTrue(Alarm.mayBeIncomplete(alarms));
    }

    @Test
    void member_hostileNameAndUrls_areSanitized() {
        Member member = Member.of(io.etcd.jetcd.api.Member.newBuilder()
                .setName("m\0\033" + "x".repeat(1000))
                .addAllPeerURLs(List.of("http://a<b>:1", "http://$(reboot):1", "http://a:99999", "http://[::1]:2380"))
                .addAllClientURLs(List.of("https://etcd_1.test:2379", "unix:///run/etcd.sock"))
                .build());

        assertEquals("m??" + "x".repeat(252), member.name());
        assertEquals(List.of(URI.create("http://[::1]:2380")), member.peerUrls());
        assertEquals(2, member.clientUrls().size());
    }

    @Test
    void kvHash_isUnsignedAndDefaultsToLatestRevision() {
        HashKVResponse response = HashKVResponse.newBuilder()
                .setHash(-1)
                .setCompactRevision(3)
                .setHeader(ResponseHeader.newBuilder().setRevision(9))
                .build();
        assertEquals(new KvHash(0xffff_ffffL, 3, 9), KvHash.of(0, response));
        assertEquals(new KvHash(0xffff_ffffL, 3, 5), KvHash.of(5, response));
    }

    /** Since 3.4, an applied index of 0 means unknown. */
    @ParameterizedTest
    @CsvSource({"3.3.25, 0, 17", "3.4.23, 0, 0", "3.30.1, 0, 0", "3.5.16, 16, 16"})
    void appliedIndex_beforeEtcd34_isRaftIndex(String version, long reportedIndex, long expectedIndex) {
        StatusResponse status = StatusResponse.newBuilder()
                .setVersion(version)
                .setRaftIndex(17)
                .setRaftAppliedIndex(reportedIndex)
                .build();
        assertEquals(expectedIndex, MemberStatus.of(status).raftAppliedIndex());
    }

    /** Before 3.4, the status does not include alarms. */
    @ParameterizedTest
    @CsvSource({"3.3.25, '', false", "3.4.23, '', true", "3.4.23, 'memberID:1 alarm:NOSPACE ', false"})
    void isKnownAlarmFree_requiresEtcd34AndNoErrors(String version, String error, boolean alarmFree) {
        StatusResponse.Builder status = StatusResponse.newBuilder().setVersion(version);
        if (!error.isEmpty()) {
            status.addErrors(error);
        }
        assertEquals(alarmFree, MemberStatus.of(status.build()).confirmsNoAlarms());
    }

    @ParameterizedTest
    @CsvSource({"0, 120", "8589934592, 2168"})
    void fullScanTimeout_growsWithDatabaseSize(long bytes, long seconds) {
        StatusResponse status = StatusResponse.newBuilder().setDbSize(bytes).build();
        assertEquals(Duration.ofSeconds(seconds), MemberStatus.of(status).fullScanTimeout());
    }

    private static io.etcd.jetcd.api.KeyValue.Builder keyValue(String key, String value) {
        return io.etcd.jetcd.api.KeyValue.newBuilder()
                .setKey(ByteString.copyFromUtf8(key))
                .setValue(ByteString.copyFromUtf8(value));
    }

    @Test
    void parse_truncatedResponse_fails() {
        byte[] serialized = RangeResponse.newBuilder()
                .addKvs(keyValue("a", "12345"))
                .build()
                .toByteArray();
        byte[] truncated = Arrays.copyOf(serialized, serialized.length - 1);
        assertThrows(IOException.class, () -> KeyPage.parse(truncated));
        byte[] changes = WatchResponse.newBuilder()
                .addEvents(Event.newBuilder().setKv(keyValue("a", "12345")))
                .build()
                .toByteArray();
        assertThrows(IOException.class, () -> new WatchBatch(Arrays.copyOf(changes, changes.length - 1)));
    }
}
