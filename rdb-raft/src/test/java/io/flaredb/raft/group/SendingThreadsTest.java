package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.rpc.HostAndPort;
import java.nio.file.Path;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SendingThreadsTest {
    @TempDir Path dir;

    /** Whoever sends something asks where to. */
    private static final class Addresses extends ConcurrentHashMap<Long, HostAndPort> {
        private static final long serialVersionUID = 1;

        private final transient Queue<String> askedBy = new ConcurrentLinkedQueue<>();

        @Override
        public @Nullable HostAndPort get(Object storeId) {
            askedBy.add(Thread.currentThread().getName());
            return super.get(storeId);
        }
    }

    @Test
    void noThreadIsWokenToSendAnEntry() {
        int writes = 50;
        Addresses addresses = new Addresses();
        try (TestCluster cluster = new TestCluster(dir, 1_000_000)) {
            for (long id = 1; id <= 3; id++) {
                Path folder = dir.resolve("store" + id);
                cluster.stores.put(id, new TestStore(folder, cluster.options(id), addresses));
            }
            cluster.startAll(TestCluster.REGION, 1, 2, 3);
            cluster.keepLeader();
            cluster.put("first", "x");
            addresses.askedBy.clear();
            for (int i = 0; i < writes; i++) {
                cluster.put("key" + i, "x");
            }
            assertThat(addresses.askedBy)
                    .filteredOn(thread -> thread.startsWith("raft-queues-"))
                    .hasSizeGreaterThanOrEqualTo(writes);
            assertThat(addresses.askedBy)
                    .filteredOn(thread -> thread.startsWith("raft-shared-"))
                    .hasSizeLessThan(writes / 2);
        }
    }
}
