package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests reads that are still queued for a read thread when their caller disconnects. */
@Timeout(60)
class AbandonedReadTest {
    @TempDir Path dataDir;
    private final CountDownLatch release = new CountDownLatch(1);
    private GrpcStoreFixture store;

    @BeforeEach
    void start() {
        store = new GrpcStoreFixture(dataDir, new ReadLimits(1, 1 << 20, 10_000, 1 << 20), e -> {});
        DirectCalls.blockReadThread(store.node(), release);
    }

    @AfterEach
    void stop() {
        release.countDown();
        store.close();
    }

    @Test
    void skipsReadOfCancelledUnaryCall() {
        FakeCall<RawGetResponse> cancelled = new FakeCall<>();
        FakeCall<RawGetResponse> waiting = new FakeCall<>();

        assertSkipsOnlyCancelledRead(
                new UnaryResponder<>(
                        cancelled,
                        Runnable::run,
                        new MemoryBudget(HeapBudget.UNSENT_RESPONSES, 1),
                        ""),
                cancelled,
                new UnaryResponder<>(
                        waiting,
                        Runnable::run,
                        new MemoryBudget(HeapBudget.UNSENT_RESPONSES, 1),
                        ""));
    }

    @Test
    void skipsReadOfCancelledStream() {
        FakeCall<BatchCommandsResponse> cancelled = new FakeCall<>();

        assertSkipsOnlyCancelledRead(stream(cancelled), cancelled, stream(new FakeCall<>()));
    }

    private void assertSkipsOnlyCancelledRead(
            RequestContext cancelled, FakeCall<?> itsCall, RequestContext waiting) {
        RegionPeer region = store.node().regions().iterator().next();
        var skipped = DirectCalls.get(store.node(), region, cancelled);
        var executed = DirectCalls.get(store.node(), region, waiting);

        itsCall.onCancel.run();
        release.countDown();

        assertThat(executed.join().hasRegionError()).isFalse();
        assertThat(skipped)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .withMessageContaining("CANCELLED");
    }

    private ServerCommandStream stream(FakeCall<BatchCommandsResponse> call) {
        return new ServerCommandStream(
                store.node().handler(),
                call,
                Runnable::run,
                new MemoryBudget(HeapBudget.UNSENT_RESPONSES, 1),
                _ -> {});
    }
}
