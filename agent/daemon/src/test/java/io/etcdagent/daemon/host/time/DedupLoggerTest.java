package io.etcdagent.daemon.host.time;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.testkit.LogCapture;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

class DedupLoggerTest {

    private static final String LOGGER_NAME = DedupLoggerTest.class.getName();

    private final DedupLogger logger = new DedupLogger(LoggerFactory.getLogger(LOGGER_NAME));

    @Test
    void warn_repeatedMessage_logsOnceUntilChangedOrReset() {
        try (LogCapture log = LogCapture.of(LOGGER_NAME)) {
            logger.warn("Cannot read {}", "a");
            logger.warn("Cannot read {}", "a");
            assertEquals(1, log.lines().size());

            logger.warn("Cannot read {}", "b");
            assertEquals(2, log.lines().size());

            logger.reset();
            logger.warn("Cannot read {}", "b");
            assertEquals(3, log.lines().size());
        }
    }

    @Test
    void error_sameMessageWithDifferentCause_logsBoth() {
        try (LogCapture log = LogCapture.of(LOGGER_NAME)) {
            logger.error("Task failed", new IllegalStateException("a"));
            logger.error("Task failed", new IllegalStateException("a"));
            logger.error("Task failed", new IllegalStateException("b"));

            assertEquals(2, log.lines().size());
        }
    }
}
