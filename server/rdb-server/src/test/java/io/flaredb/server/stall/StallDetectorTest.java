package io.flaredb.server.stall;

import static org.awaitility.Awaitility.await;

import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StallDetectorTest {
    @TempDir Path directory;

    @Test
    void leaderWithBlockedEventLoopsIsReplaced() {
        CompletableFuture<Void> release = new CompletableFuture<>();
        try (TestStores stores = new TestStores(directory, 1, 2, 3)) {
            LongStream.of(1, 2, 3).forEach(stores::start);
            long blocked = stores.awaitStableLeader().self().getStoreId();
            stores.node(blocked).detectStalls(stores.loops(blocked));
            try {
                stores.loops(blocked).all().forEach(loop -> loop.execute(release::join));

                await().atMost(TestStores.DEADLINE)
                        .until(() ->
                                LongStream.of(1, 2, 3)
                                        .filter(id -> id != blocked)
                                        .mapToObj(stores::node)
                                        .flatMap(node -> node.regions().stream())
                                        .anyMatch(RegionPeer::isLeader));
            } finally {
                release.complete(null);
            }
        }
    }
}
