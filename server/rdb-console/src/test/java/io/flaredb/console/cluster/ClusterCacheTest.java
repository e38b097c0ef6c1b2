package io.flaredb.console.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterCacheTest {
    @Test
    void pagesShareOneRefreshAndNeverSeeTheHealthOfAnEarlierVisit(@TempDir Path directory) {
        try (FlareDb db = FlareDb.openEmbedded(directory)) {
            var clock = new AtomicLong();
            List<Runnable> tasks = new ArrayList<>();
            var cache = new ClusterCache(db::cluster, clock::get, tasks::add);
            assertThat(cache.report()).isEmpty();
            assertThat(cache.report()).isEmpty();
            assertThat(tasks).hasSize(4);

            tasks.forEach(Runnable::run);
            assertThat(cache.report().orElseThrow().health().regions()).hasSize(1);
            assertThat(tasks).hasSize(4);

            clock.addAndGet(TimeUnit.MINUTES.toNanos(1));
            assertThat(cache.report()).isEmpty();
            assertThat(tasks).hasSize(8);
        }
    }
}
