package io.etcdagent.protocol.transfer;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TransferProgressTest {

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            256  | 1024 | 4000  | 256.0 MiB of 1.0 GiB (25%), 64.0 MiB/s, 12 s remaining
            100  | 8192 | 10000 | 100.0 MiB of 8.0 GiB (1%), 10.0 MiB/s, 13 min remaining
            1024 | 1024 | 8000  | 1.0 GiB of 1.0 GiB (100%), 128.0 MiB/s
            1    | 100  | 0     | 1.0 MiB of 100.0 MiB (1%)
            0    | 100  | 5000  | 0 B of 100.0 MiB (0%)
            120  | 100  | 2000  | 120.0 MiB, 60.0 MiB/s
            120  | 0    | 2000  | 120.0 MiB, 60.0 MiB/s
            """)
    void describe_omitsUnknownValues(long mib, long totalMib, long millis, String expected) {
        assertEquals(expected, new TransferProgress(mib << 20, totalMib << 20, Duration.ofMillis(millis)).describe());
    }
}
