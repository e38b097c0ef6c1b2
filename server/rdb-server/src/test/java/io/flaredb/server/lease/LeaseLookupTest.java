package io.flaredb.server.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.net.HostAndPort;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.cluster.ClusterClient;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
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
            // The PD is unreachable, which must not affect the leases that the store leads.
            try (var cluster =
                    ClusterClient.connect(
                            List.of(HostAndPort.parse("127.0.0.1:1")),
                            InsecureChannelCredentials.create(),
                            leader.localRegions())) {
                var lookup = new LeaseLookup(() -> cluster);
                List<Bytes> ended = new CopyOnWriteArrayList<>();
                lookup.findEnded(UNKNOWN, ended::add).join();
                assertThat(ended).isEqualTo(UNKNOWN);

                stores.stop(3 - leaderId);

                assertThatThrownBy(lookup.findEnded(UNKNOWN, _ -> {})::join)
                        .isInstanceOf(CompletionException.class);
            }
        }
    }
}
