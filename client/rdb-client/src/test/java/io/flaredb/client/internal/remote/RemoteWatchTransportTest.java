package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.SingleStoreFixture.KEY;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class RemoteWatchTransportTest {
    private final AtomicInteger attempts = new AtomicInteger();

    private final class UnavailableStore extends FlareWatchGrpc.FlareWatchImplBase {
        @Override
        public void watchRegion(
                WatchRegionRequest request, StreamObserver<WatchRegionResponse> out) {
            attempts.incrementAndGet();
            out.onError(Status.UNAVAILABLE.asRuntimeException());
        }
    }

    /** Confirms each watch, and sends further responses only when the test asks. */
    private static final class ManualStore extends FlareWatchGrpc.FlareWatchImplBase {
        static final WatchRegionResponse PROGRESS =
                WatchRegionResponse.newBuilder()
                        .setPosition(WatchPosition.newBuilder().setLogIndex(1))
                        .build();

        final List<WatchRegionRequest> requests = new CopyOnWriteArrayList<>();
        private final List<StreamObserver<WatchRegionResponse>> streams = new ArrayList<>();

        @Override
        public synchronized void watchRegion(
                WatchRegionRequest request, StreamObserver<WatchRegionResponse> out) {
            ((ServerCallStreamObserver<WatchRegionResponse>) out).setOnCancelHandler(() -> {});
            requests.add(request);
            streams.add(out);
            out.onNext(PROGRESS);
        }

        synchronized void sendProgress() {
            streams.forEach(stream -> stream.onNext(PROGRESS));
        }

        long count(Bytes key) {
            return requests.stream()
                    .filter(request -> KvMessageMapper.toBytes(request.getStartKey()).equals(key))
                    .count();
        }
    }

    @Test
    void furtherStreamAsksForInfrequentProgressAndIsLostWithTheOthers() {
        ScriptedPlacementDriver driver = new ScriptedPlacementDriver();
        ManualStore store = new ManualStore();
        Bytes lastKey = Bytes.utf8("last");
        try (ScriptedServer server = ScriptedServer.start(driver, store);
                FlareDb db = FlareDb.connect(server.address(), SingleStoreFixture.LONG_TIMEOUT)) {
            driver.everythingOn(server.address());
            for (int i = 0; i < RemoteWatchTransport.MAX_FREQUENT_STREAMS; i++) {
                db.watches().watch(KEY, event -> {});
                store.sendProgress();
            }
            db.watches().watch(lastKey, event -> {});

            assertThat(store.requests.get(0).getInfrequentProgress()).isFalse();
            assertThat(store.requests).anyMatch(WatchRegionRequest::getInfrequentProgress);
            // The stream's own limit is a minute.
            await().atMost(Duration.ofSeconds(50)).until(() -> store.count(lastKey) > 1);
        }
    }

    @Test
    void backsOffInProportionToTheOutage() {
        ScriptedPlacementDriver driver = new ScriptedPlacementDriver();
        try (ScriptedServer server = ScriptedServer.start(driver, new UnavailableStore());
                FlareDb db = FlareDb.connect(server.address())) {
            driver.everythingOn(server.address());
            assertThatThrownBy(() -> db.watches().watch(KEY, event -> {}))
                    .isInstanceOf(UnavailableException.class);
            assertThat(attempts).hasValueBetween(1, 26); // the bound if every delay is the shortest
        }
    }
}
