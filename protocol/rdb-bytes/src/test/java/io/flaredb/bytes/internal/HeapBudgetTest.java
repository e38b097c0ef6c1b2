package io.flaredb.bytes.internal;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.EnumSet;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class HeapBudgetTest {
    @ParameterizedTest
    @CsvSource({"384, 96", "512, 87.5", "1024, 87.5", "4096, 87.5", "65536, 75"})
    void budgetsTogetherFitIntoTheHeap(long heapMebibytes, double maxPercent) {
        long heap = heapMebibytes << 20;

        long total = Stream.of(HeapBudget.values()).mapToLong(budget -> budget.bytesOf(heap)).sum();

        assertThat(total).isLessThanOrEqualTo((long) (heap * maxPercent / 100));
    }

    @ParameterizedTest
    @ValueSource(longs = {128L << 20, 512L << 20, 2L << 30, 64L << 30})
    void requestsThatAStoreForwardsToItselfFitTwice(long heap) {
        assertThat(2 * HeapBudget.FORWARDED_REQUESTS.bytesOf(heap))
                .isLessThanOrEqualTo(HeapBudget.CLIENT_MESSAGES.bytesOf(heap));
    }

    @ParameterizedTest
    @ValueSource(longs = {256L << 20, 512L << 20, 4L << 30})
    void budgetsWithoutMessageBuffersLeaveAQuarterOfTheHeap(long heap) {
        var messages = EnumSet.of(HeapBudget.CLIENT_MESSAGES, HeapBudget.PEER_MESSAGES);

        assertThat(
                        EnumSet.complementOf(messages).stream()
                                .mapToLong(budget -> budget.bytesOf(heap))
                                .sum())
                .isLessThanOrEqualTo(heap * 3 / 4);
    }
}
