package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.TestStores;
import java.nio.file.Path;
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
    private final FakeStoreAdmin admin = new FakeStoreAdmin();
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
        admin.onCreate =
                (region, peer) -> {
                    if (admin.created.size() > 1) {
                        resultOf(
                                TestStores.lifecycleOf(stores.node(2))
                                        .create(region, peer, 0, null));
                    }
                };
        Region updated =
                resultOf(
                        admin.coordinatorOn(stores.node(1), NEW.getId())
                                .addPeer(stores.leader(), 2));

        assertThat(updated.getPeersList()).contains(NEW);
        assertThat(admin.created).hasSizeGreaterThan(1).containsOnly(NEW);
        assertThat(admin.destroyed).isEmpty();
    }
}
