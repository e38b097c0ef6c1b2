package io.flaredb.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class HeapBudgetTest {
    /** The heap of a node with 512 MiB. */
    private static final long MIN_HEAP_MEBIBYTES = 176;

    @Test
    void sharesTogetherFitIntoEverySupportedHeap() {
        for (long mebibytes = MIN_HEAP_MEBIBYTES; mebibytes <= 65_536; mebibytes++) {
            assertThat(percentOf(mebibytes << 20)).as("%d MiB", mebibytes).isLessThan(97);
        }
    }

    @ParameterizedTest
    @CsvSource({"4096, 90", "65536, 60"})
    void sharesTakeLessOfALargeHeap(long heapMebibytes, int maxPercent) {
        assertThat(percentOf(heapMebibytes << 20)).isLessThan(maxPercent);
    }

    private static long percentOf(long heap) {
        long total =
                Stream.of(HeapBudget.values())
                        .filter(HeapBudget::isOnHeap)
                        .mapToLong(share -> share.bytesOf(heap))
                        .sum();
        return 100 * total / heap;
    }

    @ParameterizedTest
    @ValueSource(longs = {128L << 20, 512L << 20, 2L << 30, 64L << 30})
    void requestsThatAStoreForwardsToItselfFitTwice(long heap) {
        assertThat(2 * HeapBudget.FORWARDED_REQUESTS.bytesOf(heap))
                .isLessThanOrEqualTo(HeapBudget.CLIENT_MESSAGES.bytesOf(heap));
    }

    @Test
    void smallestServerReceivesTheLargestBatchWhileItForwardsAnother() {
        assertThat(HeapBudget.CLIENT_MESSAGES.bytesOf(176L << 20)).isGreaterThan(2 * (16L << 20));
    }

    @ParameterizedTest
    @ValueSource(longs = {176L << 20, 512L << 20, 4L << 30})
    void messagesFitIntoTheDirectMemory(long heap) {
        // Small messages may use twice their share.
        long arriving =
                HeapBudget.CLIENT_MESSAGES.bytesOf(heap) + HeapBudget.PEER_MESSAGES.bytesOf(heap);

        assertThat(2 * arriving + HeapBudget.UNSENT_MESSAGES.bytesOf(heap)).isLessThan(heap);
    }
}
