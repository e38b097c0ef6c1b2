package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.SingleStoreFixture.KEY;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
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
