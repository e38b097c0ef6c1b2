package io.flaredb.server.readsnapshot;

import static io.flaredb.server.control.Coroutine.await;
import static io.flaredb.server.readsnapshot.SnapshotProtocol.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.SnapshotStepRequest;
import io.flaredb.proto.kv.SnapshotStepRequest.Step;
import io.flaredb.proto.kv.SnapshotStepResponse;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** One attempt to open a snapshot. Each step is one message per store. */
final class SnapshotCut {
    private final ControlLoop loop;
    private final SnapshotProtocol protocol;
    private final Supplier<Map<SnapshotHandle, CompletableFuture<Long>>> waiting;
    private final List<Bytes> stores = new ArrayList<>();
    private List<Long> holdIds = List.of(); // in the order of the stores
    private int delayMillis;

    /**
     * The requests that are {@code waiting} when the writes pause share the cut, which completes
     * their futures.
     */
    SnapshotCut(
            ControlLoop loop,
            SnapshotProtocol protocol,
            Supplier<Map<SnapshotHandle, CompletableFuture<Long>>> waiting) {
        this.loop = loop;
        this.protocol = protocol;
        this.waiting = waiting;
    }

    /** Returns the snapshot's timestamp. Call it in a procedure. */
    long run() {
        protocol.locate(this::addStore);
        await("RATE_LIMITING", loop.after(Duration.ofMillis(delayMillis)));
        await("CHECKING_ORACLE", protocol.timestamp());
        var prepared = await("PREPARING", broadcast(request(Step.STEP_PREPARE)));
        holdIds = prepared.stream().map(SnapshotStepResponse::getHoldId).toList();
        long timestamp = 0;
        try {
            protocol.checkCoverage(await("DRAINING", broadcast(request(Step.STEP_DRAIN))));
            Map<SnapshotHandle, CompletableFuture<Long>> sharing = waiting.get();
            if (sharing.isEmpty()) {
                throw new ChangeRejectedException("its client has stopped waiting");
            }
            await("HOLDING", broadcast(request(Step.STEP_HOLD)));
            timestamp = await("ALLOCATING_TIMESTAMP", protocol.timestamp());
            await("CUTTING", broadcast(request(Step.STEP_CUT, timestamp, sharing.keySet())));
            for (CompletableFuture<Long> each : sharing.values()) {
                each.complete(timestamp);
            }
            return timestamp;
        } catch (RuntimeException | Error e) {
            abort(timestamp);
            throw e;
        }
    }

    private void addStore(Bytes key, SnapshotStepResponse located) {
        stores.add(key);
        delayMillis = Math.max(delayMillis, located.getDelayMs());
    }

    /** Does not wait, because holds and pins also end by themselves. */
    private void abort(long timestamp) {
        var aborted = Futures.forEach(sendToAll(request(Step.STEP_ABORT)), sent -> sent);
        if (timestamp != 0) {
            var everyHandle = new SnapshotHandle("", 0, 0, false);
            Futures.always(
                    aborted, () -> loop.spawn(() -> protocol.release(timestamp, everyHandle)));
        }
    }

    /** Fails as soon as one store does, so that the others can resume. */
    private CompletableFuture<List<SnapshotStepResponse>> broadcast(
            SnapshotStepRequest.Builder step) {
        var sent = sendToAll(step);
        var all =
                CompletableFuture.allOf(sent.toArray(CompletableFuture<?>[]::new))
                        .thenApply(_ -> sent.stream().map(CompletableFuture::resultNow).toList());
        for (var each : sent) {
            each.handle((_, failure) -> failure != null && all.completeExceptionally(failure));
        }
        return all;
    }

    private List<CompletableFuture<SnapshotStepResponse>> sendToAll(
            SnapshotStepRequest.Builder step) {
        return IntStream.range(0, stores.size())
                .mapToObj(i ->
                        protocol.send(
                                stores.get(i),
                                step.setHoldId(holdIds.isEmpty() ? 0 : holdIds.get(i))))
                .toList();
    }
}
