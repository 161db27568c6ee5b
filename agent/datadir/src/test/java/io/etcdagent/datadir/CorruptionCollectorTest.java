package io.etcdagent.datadir;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class CorruptionCollectorTest {

    private final CorruptionCollector collector = new CorruptionCollector();

    @Test
    void count_samePagesReadTwice_countsEachOnce() {
        List<Corruption> corruptions = corruptions(50);
        corruptions.forEach(collector);
        corruptions.forEach(collector);

        assertEquals(50, collector.count());
        assertEquals(corruptions.subList(0, 20), collector.retained());
    }

    @Test
    void count_moreThanLimit_stopsAtLimit() {
        corruptions(CorruptionCollector.MAX_COUNT + 1).forEach(collector);

        assertEquals(CorruptionCollector.MAX_COUNT, collector.count());
    }

    private static List<Corruption> corruptions(int count) {
        return IntStream.range(0, count)
                .mapToObj(page -> new Corruption("db", 4096L * page, "invalid page"))
                .toList();
    }
}
