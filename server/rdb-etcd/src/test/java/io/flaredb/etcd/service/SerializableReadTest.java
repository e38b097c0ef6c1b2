package io.flaredb.etcd.service;

import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.net.HostAndPort;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.StorageOptions;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class SerializableReadTest {
    @Test
    void followerReadsNothingOlderThanItHasReturnedAndContinuesWithoutALeader(
            @TempDir Path directory) {
        TestKeySpace space = new TestKeySpace(directory.resolve("first"));
        FlareDb admin = space.connectNative();
        admin.cluster().pauseScheduler("balance-replicas");
        admin.cluster().pauseScheduler("balance-leaders");
        try (StoreServer store = startStore(directory.resolve("second"), space)) {
            var follower =
                    new KeySpaceClient(
                            store.node(), EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME));
            try (space;
                    admin) {
                long storeId = store.node().identity().storeId();
                admin.cluster()
                        .regions()
                        .forEach(region -> admin.cluster().addPeer(region.id(), storeId));

                for (int i = 0; i < 100; i++) {
                    long revision = write(follower);
                    assertThat(read(follower, i % 2 == 0 ? 0 : revision)).isEqualTo(revision);
                }
                assertThatThrownBy(() -> read(follower, 1_000))
                        .hasMessageEndingWith("a future revision");
                write(follower);
            }

            assertThat(read(follower, 0)).isPositive();
        }
    }

    private static long write(KeySpaceClient client) {
        var request = KeySpaceRequest.newBuilder().setPut(put("k", "v")).build();
        return client.execute(request, KeySpaceClient.AS_NODE).join().getRevision();
    }

    private static long read(KeySpaceClient client, long revision) {
        var request =
                KeySpaceRequest.newBuilder()
                        .setRange(get("k").setSerializable(true).setRevision(revision))
                        .build();
        return client.execute(request, KeySpaceClient.AS_NODE).join().getRevision();
    }

    private static StoreServer startStore(Path directory, TestKeySpace space) {
        return StoreServer.start(
                directory,
                new HostAndPort("127.0.0.1", 0),
                List.of(space.cluster().address()),
                StoreOptions.defaults()
                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                        .withInitialRegions(new InitialRegions(1, List.of())),
                unused -> {});
    }
}
