package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.client.FlareDb;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.placement.GrpcPdClient;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that stores and clients read every page of the placement driver's store list. */
class StoreListPagingTest {
    private static final int STORES = 257;

    @Test
    void storesAndClientsFollowThePages(@TempDir Path directory) {
        try (PlacementDriverServer server =
                        PlacementDriverServer.start(
                                new HostAndPort("127.0.0.1", 0),
                                directory,
                                PdOptions.defaults(),
                                failure -> {});
                GrpcPdClient pd =
                        new GrpcPdClient(
                                List.of(server.address()), InsecureChannelCredentials.create());
                FlareDb db =
                        FlareDb.connect(server.address().toString(), LocalCluster.CLIENT_OPTIONS)) {
            for (int i = 1; i <= STORES; i++) {
                pd.register(
                        RegisterStoreRequest.newBuilder()
                                .setVersion(ClusterVersion.LOCAL)
                                .setStoreUuid(ByteString.copyFromUtf8("%016d".formatted(i)))
                                .setAddress("a:" + i)
                                .build());
            }
            assertThat(pd.stores(server.clusterId())).hasSize(STORES).doesNotHaveDuplicates();
            assertThat(db.cluster().stores()).hasSize(STORES);
        }
    }
}
