package io.etcdagent.daemon.operation.maintenance;

import static io.etcdagent.daemon.operation.EngineFixture.NODE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.maintenance.DefragmentOperation.DefragmentOutcome;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DefragmentOutcomeTest {

    /** The file had 40 KiB. If etcd's answer was lost, only a smaller file proves success. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "12288 | ''        | SUCCEEDED | from 40.0 KiB to 12.0 KiB",
                "45056 | ''        | SUCCEEDED | from 40.0 KiB to 44.0 KiB",
                "      | ''        | SUCCEEDED | from 40.0 KiB to an unknown size",
                "12288 | timed out | SUCCEEDED | the smaller file shows that it worked: timed out",
                "40960 | timed out | FAILED    | may not have been defragmented: timed out",
                "      | timed out | FAILED    | is now an unknown size; once the cause is fixed, try again"
            })
    void whatEtcdSaysIsDoneIsDoneAndWithoutItsAnswerASmallerFileProvesIt(
            @Nullable Long after, String error, OperationState state, String expectedText) {
        DefragmentOutcome outcome = new DefragmentOutcome(40_960, Optional.ofNullable(after), error);

        assertEquals(state, outcome.state());
        assertEquals(
                Optional.ofNullable(after)
                        .filter(size -> state == OperationState.SUCCEEDED)
                        .map(size -> new DbSizeChange(40_960, size)),
                outcome.space());
        assertTrue(outcome.message(NODE).contains(expectedText), outcome.message(NODE));
    }
}
