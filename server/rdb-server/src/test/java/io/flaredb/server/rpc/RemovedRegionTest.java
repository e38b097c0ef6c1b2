package io.flaredb.server.rpc;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests reads that are still queued when their replica is removed. */
@Timeout(60)
class RemovedRegionTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    @TempDir Path dataDir;
    private final CountDownLatch busy = new CountDownLatch(1);
    private GrpcStoreFixture store;

    @BeforeEach
    void start() {
        store =
                new GrpcStoreFixture(
                        dataDir, new ReadLimits(1, 1 << 20, 10_000, 1 << 20), failure -> {});
        RawPutRequest put =
                RawPutRequest.newBuilder()
                        .setContext(store.context())
                        .setKey(KEY)
                        .setValue(KEY)
                        .build();
        assertThat(FlareKvGrpc.newBlockingStub(store.channel()).rawPut(put).hasRegionError())
                .isFalse();
    }

    @AfterEach
    void stop() {
        busy.countDown();
        store.close();
    }

    private void removeReplica() {
        RegionPeer replica = store.node().regions().iterator().next();
        resultOf(
                TestStores.lifecycleOf(store.node())
                        .remove(
                                replica.descriptor().toBuilder().clearPeers().build(),
                                replica.self()));
    }

    @Test
    void returnsRegionNotFoundInsteadOfEmptyResult() {
        RegionPeer region = store.node().regions().iterator().next();
        DirectCalls.blockReadThread(store.node(), busy);
        CompletableFuture<RawGetResponse> waiting =
                DirectCalls.get(store.node(), region, DirectCalls.EMBEDDED);
        removeReplica();
        busy.countDown();

        assertThat(waiting.join().getRegionError().hasRegionNotFound()).isTrue();
    }
}
