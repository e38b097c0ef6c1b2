package io.flaredb.bytes.internal;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class HeapBudgetTest {
    @ParameterizedTest
    @CsvSource({"256, 95", "384, 80", "512, 75", "1024, 75", "4096, 75", "65536, 75"})
    void budgetsTogetherFitIntoTheHeap(long heapMebibytes, int maxPercent) {
        long heap = heapMebibytes << 20;

        long total = Stream.of(HeapBudget.values()).mapToLong(budget -> budget.bytesOf(heap)).sum();

        assertThat(total).isLessThanOrEqualTo(heap * maxPercent / 100);
    }

    @ParameterizedTest
    @ValueSource(longs = {128L << 20, 512L << 20, 2L << 30, 64L << 30})
    void requestsThatAStoreForwardsToItselfFitTwice(long heap) {
        assertThat(2 * HeapBudget.FORWARDED_REQUESTS.bytesOf(heap))
                .isLessThanOrEqualTo(HeapBudget.CLIENT_MESSAGES.bytesOf(heap));
    }
}
