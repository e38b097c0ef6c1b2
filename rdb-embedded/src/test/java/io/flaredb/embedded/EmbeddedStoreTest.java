package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.retry.Deadline;
import io.flaredb.pd.PlacementDriver;
import io.flaredb.pd.PlacementDriverOptions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.region.RegionErrors;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedStoreTest {
    @TempDir Path dir;

    /** All pauses end on the timer's thread: a slow disk must not hold it up. */
    @Test
    void readsAgainOnAReadThreadAndNotOnTheTimers() {
        FatalErrorLatch fatal = new FatalErrorLatch();
        PlacementDriver driver =
                PlacementDriver.open(dir.resolve("pd"), PlacementDriverOptions.defaults(), fatal);
        StoreNode node = StoreNode.open(dir.resolve("store"), StoreOptions.defaults(), fatal);
        List<Thread> threads = new CopyOnWriteArrayList<>();
        try (Timer timer = new Timer("test-timer");
                EmbeddedStore store = new EmbeddedStore(driver, node, fatal, timer)) {
            store.read(
                            Runnable::run,
                            Deadline.after(Duration.ofSeconds(30)),
                            engine -> {
                                threads.add(Thread.currentThread());
                                if (threads.size() == 1) {
                                    throw RegionErrors.serverIsBusy(Duration.ofMillis(1));
                                }
                                return "read";
                            })
                    .join();
        }

        assertThat(threads).hasSize(2).first().isSameAs(Thread.currentThread());
        assertThat(threads.getLast().getName()).startsWith("read-");
    }
}
