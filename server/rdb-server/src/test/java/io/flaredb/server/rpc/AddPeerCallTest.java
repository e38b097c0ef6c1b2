package io.flaredb.server.rpc;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.placement.GrpcStoreAdminClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Status;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the status of an AddPeer call that fails before the configuration change starts. */
@Timeout(60)
class AddPeerCallTest {
    private static Status statusOf(Runnable call) {
        return GrpcStatuses.of(RequestFailure.of(catchThrowable(call::run)));
    }

    @Test
    void returnsFailedPreconditionWhenNewStoreIsDown() {
        StoreAddressCache addresses = new StoreAddressCache();
        addresses.update(
                List.of(
                        StoreStatus.newBuilder()
                                .setStore(Store.newBuilder().setId(4).setAddress("127.0.0.1:1"))
                                .build()));
        GrpcStoreAdminClient storeAdmin =
                new GrpcStoreAdminClient(
                        ServerEnvironment.DEFAULT, addresses, () -> {}, 1, 1, region -> 0);
        Peer peer = Peer.newBuilder().setId(7).setStoreId(4).build();
        Status status =
                statusOf(() ->
                        resultOf(storeAdmin.createReplica(Region.getDefaultInstance(), peer)));
        assertThat(status.getCode()).isEqualTo(Status.Code.FAILED_PRECONDITION);
        assertThat(status.getDescription())
                .isEqualTo("store 4 at 127.0.0.1:1 cannot be reached: connection refused");
    }

    @Test
    void returnsFailedPreconditionWhenPdIsDown() {
        Status status =
                statusOf(() -> {
                    throw PdException.unreachable("PD is unavailable", new RuntimeException());
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.FAILED_PRECONDITION);
        assertThat(status.getDescription()).isEqualTo("PD is unavailable");
    }
}
