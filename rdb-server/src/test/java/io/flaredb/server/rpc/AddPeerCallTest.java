package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.server.placement.GrpcStoreAdminClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.request.RequestFailure;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Status;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What a caller is told of a change that failed before the region's group was asked for it. */
@Timeout(60)
class AddPeerCallTest {
    private static Status statusOf(Runnable call) {
        return GrpcStatuses.of(RequestFailure.of(catchThrowable(call::run)));
    }

    @Test
    void nothingHasHappenedWhereTheNewStoreIsDown() {
        StoreAddressCache directory = new StoreAddressCache();
        directory.update(
                List.of(
                        StoreStatus.newBuilder()
                                .setStore(Store.newBuilder().setId(4).setAddress("127.0.0.1:1"))
                                .build()));
        GrpcStoreAdminClient links =
                new GrpcStoreAdminClient(
                        directory, InsecureChannelCredentials.create(), () -> {}, 1, region -> 0);
        Peer peer = Peer.newBuilder().setId(7).setStoreId(4).build();
        Status status = statusOf(() -> links.createReplica(Region.getDefaultInstance(), peer));
        assertThat(status.getCode()).isEqualTo(Status.Code.FAILED_PRECONDITION);
        assertThat(status.getDescription())
                .isEqualTo("store 4 at 127.0.0.1:1 cannot be reached: connection refused");
    }

    @Test
    void nothingHasHappenedWhereThePlacementDriverIsDown() {
        Status status =
                statusOf(() -> {
                    throw PdException.unreachable("it is away", new RuntimeException());
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.FAILED_PRECONDITION);
        assertThat(status.getDescription()).isEqualTo("it is away");
    }
}
