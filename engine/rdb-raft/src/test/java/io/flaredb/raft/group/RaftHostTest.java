package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.testing.TestStore;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RaftHostTest {
    @TempDir Path dir;

    @Test
    void catchUpMarginRequiresLatestConfigurationEntry() {
        try (StorageEngine engine = StorageEngine.open(dir, TestStore.SMALL)) {
            RaftLog log = engine.raftLogs().log(new RegionId(1));
            assertThat(JRaftHost.catchUpMargin(log)).isZero();
            append(log, false, 9);
            assertThat(JRaftHost.catchUpMargin(log)).isEqualTo(9);
            append(log, true, 1);
            assertThat(JRaftHost.catchUpMargin(log)).isZero();
            append(log, false, 5);
            assertThat(JRaftHost.catchUpMargin(log)).isEqualTo(5);
            append(log, false, 600);
            assertThat(JRaftHost.catchUpMargin(log)).isEqualTo(500);
        }
    }

    private static void append(RaftLog log, boolean configuration, int count) {
        List<RaftLog.Entry> entries = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            entries.add(new RaftLog.Entry(new byte[1], configuration));
        }
        log.append(log.lastIndex() + 1, entries);
    }
}
