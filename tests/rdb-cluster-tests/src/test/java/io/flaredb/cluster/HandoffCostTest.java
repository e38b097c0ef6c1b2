package io.flaredb.cluster;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.management.ThreadMXBean;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.HeldLock;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Measures work as the bytes that the process allocates, which does not depend on its speed. */
@Isolated
@Timeout(120)
class HandoffCostTest {
    private static final int HANDOFFS = 100;

    @Test
    void handoffCostsTheSameInAShortAndInALongQueue(@TempDir Path dir) throws Exception {
        try (FlareDb db = FlareDb.openEmbedded(dir, LocalCluster.CLIENT_OPTIONS)) {
            long shortQueue = bytesPerHandoff(db, 2 * HANDOFFS);
            long longQueue = bytesPerHandoff(db, 20 * HANDOFFS);

            assertThat(longQueue).isLessThan(3 * shortQueue);
        }
    }

    private static long bytesPerHandoff(FlareDb db, int contenders) throws InterruptedException {
        Bytes name = utf8(contenders + "-contenders");
        DistributedLock lock = db.recipes().lock(name, Duration.ofMinutes(10));
        BlockingQueue<HeldLock> holders = new LinkedBlockingQueue<>();
        for (int i = 0; i < contenders; i++) {
            lock.async().acquire().thenAccept(holders::add);
        }
        await().until(() -> db.cas().count(KeyRange.startingWith(name)) == contenders);
        for (int i = 0; i < 10; i++) { // lets the client's view catch up
            holders.take().close();
        }
        ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getTotalThreadAllocatedBytes();
        for (int i = 0; i < HANDOFFS; i++) {
            holders.take().close();
        }
        return (threads.getTotalThreadAllocatedBytes() - before) / HANDOFFS;
    }
}
