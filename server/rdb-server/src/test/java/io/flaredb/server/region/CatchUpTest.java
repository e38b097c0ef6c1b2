package io.flaredb.server.region;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.TestStores;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests adding a replica that is initially unresponsive although its store is up. */
@Timeout(180)
class CatchUpTest {
    private static final Peer NEW = Peer.newBuilder().setId(7).setStoreId(2).build();

    @TempDir Path dir;
    private final List<Peer> createRequests = new CopyOnWriteArrayList<>();
    private final List<Peer> destroyed = new CopyOnWriteArrayList<>();
    private TestStores stores = new TestStores(Path.of("unused"));

    @BeforeEach
    void start() {
        stores = new TestStores(dir, 1);
        stores.start(1);
        stores.start(2);
    }

    @AfterEach
    void stop() {
        stores.close();
    }

    @Test
    void addsReplicaOnceItResponds() {
        StoreAdminClient storeAdmin =
                new StoreAdminClient() {
                    @Override
                    public void createReplica(Region region, Peer peer) {
                        createRequests.add(peer);
                        if (createRequests.size() > 1) {
                            stores.node(2)
                                    .router()
                                    .createReplica(stores.clusterId(), region, peer, 0);
                        }
                    }

                    @Override
                    public void destroyReplica(Region region, Peer peer) {
                        destroyed.add(peer);
                    }
                };
        Region updated =
                new ConfChangeCoordinator(storeAdmin, NEW::getId, Duration.ofSeconds(1))
                        .addPeer(stores.leader(), 2);

        assertThat(updated.getPeersList()).contains(NEW);
        assertThat(createRequests).hasSizeGreaterThan(1).containsOnly(NEW);
        assertThat(destroyed).isEmpty();
    }
}
