package io.etcdagent.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class NoticeTest {

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "The lock is held | The lock is held.",
                "The lock is held. | The lock is held.",
                "To fix this, run: systemctl edit etcd-agent | To fix this, run: systemctl edit etcd-agent",
                "The old data was preserved: /var/lib/etcd/old | The old data was preserved: /var/lib/etcd/old"
            })
    void withDetail_addsPeriodExceptAfterCommandOrPath(String detail, String expected) {
        assertEquals(List.of(expected), Notice.of("Failed.").withDetail(detail).details());
    }

    @Test
    void text_partWithoutPeriod_isFollowedBySemicolon() {
        Notice notice = Notice.of("Failed.")
                .withDetail("Old data: /data/old")
                .withNext(NextStep.forCaller("To retry", "retry"));

        assertEquals("Failed. Old data: /data/old; To retry: retry", notice.text());
    }

    @ParameterizedTest
    @CsvSource({"etcd-1.example.com, etcd-1.example.com", "[fd00::1], [fd00::1]", "a: rm /x; $(b), a:?rm??x????b?"})
    void text_hostName_cannotAddCommand(String host, String expected) {
        assertEquals(
                "On " + expected + ", run: uptime",
                NextStep.forCaller("", "uptime").on(host).text());
        assertTrue(UnlockRequest.forceStep("op-1", host).purpose().contains(expected));
    }
}
