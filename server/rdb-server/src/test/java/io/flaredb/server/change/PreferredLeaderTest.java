package io.flaredb.server.change;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the initial transfer of a new region to its preferred leader. */
@Timeout(120)
class PreferredLeaderTest {
    private static final int CONSECUTIVE_WRITES = 1_000;

    @TempDir Path dir;

    @Test
    void acceptsWritesWhenPreferredLeaderIsDown() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            stores.start(1); // registers, but has no quorum
            stores.stop(1);
            stores.start(2);
            stores.start(3);

            // Only one or two writes would fit between repeated transfer attempts.
            await().atMost(TestStores.DEADLINE)
                    .until(() -> acceptsWrites(stores.leader(), CONSECUTIVE_WRITES));
        }
    }

    private static boolean acceptsWrites(RegionPeer leader, int count) {
        try {
            for (int i = 0; i < count; i++) {
                Bytes key = Bytes.utf8("k" + i);
                leader.propose(new RaftCommand.Write(new Command.RawPut(key, key))).join();
            }
            return true;
        } catch (CompletionException e) {
            return false;
        }
    }
}
