package io.flaredb.client.internal.consistency;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.PinnedSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.SnapshotUpdateResponse;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** A snapshot that renews itself until the last of its readers has released it. Thread-safe. */
public final class SharedSnapshot {
    /** Short, because the snapshot of a killed process counts against the limit of its user. */
    private static final Duration LIFETIME = Duration.ofSeconds(30);

    private static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(5);
    private static final Duration MAX_RELEASE_WAIT = Duration.ofSeconds(1);

    private final KvSender kv;
    private final KeyRange range;
    private final KvSender reads;
    private final SnapshotUpdateRequest handle;
    private final AtomicInteger readers;
    private final CompletableFuture<Boolean> released = new CompletableFuture<>();

    private SharedSnapshot(
            KvSender kv, long timestamp, KeyRange range, long handleId, int readers) {
        var request =
                SnapshotUpdateRequest.newBuilder().setHandleId(handleId).setTimestamp(timestamp);
        this.kv = kv;
        this.range = range;
        this.reads = new PinnedSender(kv, timestamp, range, new AtomicBoolean());
        this.handle = KvMessageMapper.withRange(KvMethod.SNAPSHOT_RELEASE, request.build(), range);
        this.readers = new AtomicInteger(readers);
    }

    static CompletableFuture<SharedSnapshot> open(
            KvSender kv, Timer timer, KeyRange range, int readers, Deadline deadline) {
        long handleId = UUID.randomUUID().getLeastSignificantBits(); // never 0
        var request =
                SnapshotOpenRequest.newBuilder()
                        .setHandleId(handleId)
                        .setLifetimeMs(LIFETIME.toMillis());
        return kv.read(
                        KvMethod.SNAPSHOT_OPEN,
                        range.startInclusive(),
                        KvMessageMapper.withRange(KvMethod.SNAPSHOT_OPEN, request.build(), range),
                        deadline)
                .thenApply(opened -> {
                    var snapshot =
                            new SharedSnapshot(kv, opened.getTimestamp(), range, handleId, readers);
                    timer.poll(
                            snapshot.released,
                            RENEWAL_INTERVAL.toNanos(),
                            snapshot::renew,
                            () -> {});
                    return snapshot;
                });
    }

    /** Returns the sender that reads the snapshot. */
    public KvSender reads() {
        return reads;
    }

    /** Returns the time until the next renewal. If all renewals fail, a read reports the loss. */
    private long renew() {
        var _ = update(KvMethod.SNAPSHOT_RENEW);
        return RENEWAL_INTERVAL.toNanos();
    }

    /**
     * Ends the use by one reader. The last reader should wait for the result, because its process
     * may exit next. The future never fails, and completes within a second.
     */
    public CompletableFuture<Boolean> release() {
        if (readers.decrementAndGet() > 0) {
            return CompletableFuture.completedFuture(true);
        }
        released.complete(true);
        return Futures.settled(update(KvMethod.SNAPSHOT_RELEASE))
                .completeOnTimeout(true, MAX_RELEASE_WAIT.toNanos(), TimeUnit.NANOSECONDS);
    }

    private CompletableFuture<?> update(
            KvMethod<SnapshotUpdateRequest, SnapshotUpdateResponse> method) {
        Deadline deadline = Deadline.after(RENEWAL_INTERVAL);
        return kv.read(method, range.startInclusive(), handle, deadline);
    }
}
