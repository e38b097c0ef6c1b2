package io.flaredb.server.change;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import java.lang.management.ManagementFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** Bounds the cost of idle and of removed regions. {@code -Dflaredb.cycles} sets the length. */
@Tag("full")
@Isolated("measures the JVM's heap and threads")
@Timeout(7_200)
class SplitAndMergeCycleTest extends SplitAndMergeFixture {
    private static final int CYCLES = Integer.getInteger("flaredb.cycles", 300);

    private long heapAfter(int cycles) {
        for (int i = 0; i < cycles; i++) {
            long child = split();
            put(child, "y");
            merge(child);
        }
        assertConverges(LEFT);
        return liveHeap();
    }

    private static long liveHeap() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    @Test
    @SuppressWarnings("SystemOut") // the measurement
    void threadsAndHeapStayBounded() {
        startCluster(1);
        long heapBefore = heapAfter(50);
        int threadsBefore = Thread.activeCount();
        long growth = heapAfter(CYCLES) - heapBefore;
        System.out.printf(
                "%d cycles: heap grew by %d bytes; threads %d -> %d%n",
                CYCLES, growth, threadsBefore, Thread.activeCount());
        assertThat(Thread.activeCount()).isLessThan(threadsBefore + 30);
        assertThat(growth).isLessThan((1 << 20) + 1_024L * CYCLES);
    }

    @Test
    void idleReplicaCostsOneThreadAndLittleHeap() {
        int replicas = 256;
        startCluster(1);
        long heapBefore = heapAfter(10);
        int threadsBefore = Thread.activeCount();

        for (int i = replicas; i > 0; i--) {
            split(LEFT, Bytes.utf8("%03d".formatted(i)));
        }

        assertThat(Thread.activeCount() - threadsBefore).isLessThan(replicas + 64);
        assertThat((liveHeap() - heapBefore) / replicas).isLessThan(128 << 10);
    }
}
