package io.flaredb.server.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeaseLookupTest {
    private static final List<Bytes> UNKNOWN = List.of(Bytes.utf8("0000000000000001"));

    /** A deposed leader with a slow clock would report a lease of the new leader as ended. */
    @Test
    void reportsTheEndOfALeaseOnlyWithAQuorumInEveryReadMode(@TempDir Path dir) {
        try (TestStores stores = new TestStores(dir, 1, 2)) {
            stores.startWithLeaseReads(1);
            stores.startWithLeaseReads(2);
            long leaderId = stores.awaitStableLeader().self().getStoreId();
            StoreNode leader = stores.node(leaderId);
            assertThat(leader.leaseLookup().findEnded(UNKNOWN).join()).containsAll(UNKNOWN);

            stores.stop(3 - leaderId);

            assertThatThrownBy(leader.leaseLookup().findEnded(UNKNOWN)::join)
                    .isInstanceOf(CompletionException.class);
        }
    }
}
