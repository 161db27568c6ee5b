package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.space.DefragmentOperation.DefragmentOutcome;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DefragmentOutcomeTest {

    /** The initial file size is 40 KiB. If the call failed, only a smaller file proves success. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "12288 |           | SUCCEEDED | was defragmented (40.0 KiB before, 12.0 KiB after)",
                "45056 |           | SUCCEEDED | was defragmented (40.0 KiB before, 44.0 KiB after)",
                "      |           | SUCCEEDED | was defragmented (40.0 KiB before, unknown size after)",
                "12288 | timed out | SUCCEEDED | The database file shrank even though the request failed: timed out",
                "40960 | timed out | FAILED    | may not have been defragmented (40.0 KiB before, 40.0 KiB after). The request failed: timed out",
                "      | timed out | FAILED    | unknown size after). The request failed: timed out; After fixing the cause: etcd-agentctl defragment"
            })
    void state_succeedsIfCallSucceededOrFileShrank(
            @Nullable Long sizeAfter, @Nullable String error, OperationState state, String expectedText) {
        DefragmentOutcome outcome =
                new DefragmentOutcome(40_960, Optional.ofNullable(sizeAfter), Optional.ofNullable(error));

        assertEquals(state, outcome.state());
        assertEquals(
                Optional.ofNullable(sizeAfter)
                        .filter(size -> state == OperationState.SUCCEEDED)
                        .map(size -> new DbSizeChange(40_960, size)),
                outcome.dbSizeChange());
        String message = outcome.notice("m1", ClusterFixture.SPELLING).text();
        assertTrue(message.contains(expectedText), message);
    }
}
