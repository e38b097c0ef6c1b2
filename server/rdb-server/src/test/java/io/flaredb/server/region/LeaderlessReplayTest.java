package io.flaredb.server.region;

import static org.awaitility.Awaitility.await;

import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.storage.raftlog.CommitPosition;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeaderlessReplayTest {
    /** Such an entry does not advance the applied index of the region's data. */
    @Test
    void replayEndsAtAnEntryThatChangesNoData(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1, 2)) {
            List.of(1L, 2L).forEach(stores::start);
            RegionPeer leader = stores.awaitStableLeader();
            long survivor = leader.self().getStoreId();
            leader.propose(new RaftCommand.ComputeHash(1)).join();
            RaftLog log = stores.node(survivor).engine().raftLogs().log(leader.id());
            log.save(new CommitPosition(log.lastIndex(), leader.term(), 0));
            List.of(survivor, 3 - survivor).forEach(stores::stop);

            StoreNode restarted = stores.start(survivor);

            await().atMost(TestStores.DEADLINE)
                    .until(() ->
                            restarted.regions().stream().anyMatch(each -> !each.isReplaying()));
        }
    }
}
