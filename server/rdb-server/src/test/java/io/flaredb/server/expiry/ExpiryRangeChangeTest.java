package io.flaredb.server.expiry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.server.region.RaftGroups;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests that the leader deletes the keys of its current range, and no others. */
@Timeout(120)
class ExpiryRangeChangeTest {
    private static final Bytes KEPT = Bytes.utf8("a");
    private static final Bytes MOVED = Bytes.utf8("x");

    @TempDir Path dir;

    @Test
    void deadlinesFollowTheRange() {
        try (ExpiryFixture cluster = new ExpiryFixture(dir, 1)) {
            cluster.put(MOVED, 1_000);
            cluster.put(KEPT, 1_000);
            cluster.put(Bytes.utf8("first"), 1);
            cluster.advance(10);
            cluster.awaitExpired(Bytes.utf8("first")); // the deadlines are now queued

            RaftGroups.changeRange(cluster.leader(), "", "m");
            cluster.advance(2_000);

            assertDeletesOnlyItsOwnKeys(cluster);
        }
    }

    @Test
    void attachmentsFollowTheRange() {
        try (ExpiryFixture cluster = new ExpiryFixture(dir, 1)) {
            Bytes lease =
                    ((CommandResult.LeaseGranted)
                                    cluster.write(
                                                    new Command.GrantLease(
                                                            1, 60_000, 1, 1, "", false))
                                            .join())
                            .leaseId();
            cluster.write(new Command.CasPut(MOVED, MOVED, new ExpiryChange.Attach(lease))).join();
            cluster.write(new Command.CasPut(KEPT, KEPT, new ExpiryChange.Attach(lease))).join();

            RaftGroups.changeRange(cluster.leader(), "", "m");
            cluster.write(new Command.RevokeLease(lease, null, false)).join();

            assertDeletesOnlyItsOwnKeys(cluster);
        }
    }

    private static void assertDeletesOnlyItsOwnKeys(ExpiryFixture cluster) {
        cluster.awaitExpired(KEPT);
        assertThat(cluster.node(1).engine().getVersioned(MOVED)).isNotNull();
        RaftGroups.changeRange(cluster.leader(), "", "");
        cluster.awaitExpired(MOVED);
    }
}
