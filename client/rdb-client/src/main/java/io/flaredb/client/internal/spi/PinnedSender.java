package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Names a snapshot in every read that it sends, until the snapshot is closed. */
public final class PinnedSender implements KvSender {
    private final KvSender sender;
    private final long timestamp;
    private final KeyRange range;
    private final AtomicBoolean closed;

    /** Creates a sender that rejects reads outside of the range, and once the flag is set. */
    public PinnedSender(KvSender sender, long timestamp, KeyRange range, AtomicBoolean closed) {
        this.sender = sender;
        this.timestamp = timestamp;
        this.range = range;
        this.closed = closed;
    }

    /** Creates a sender that leaves all checks to the stores. */
    public PinnedSender(KvSender sender, long timestamp) {
        this(sender, timestamp, KeyRange.ALL, new AtomicBoolean());
    }

    @Override
    public KvSender forBlockingCallers() {
        return new PinnedSender(sender.forBlockingCallers(), timestamp, range, closed);
    }

    @Override
    public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        return sender.locate(key, deadline);
    }

    @Override
    public <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline) {
        return closed.get()
                ? CompletableFuture.failedFuture(new SnapshotLostException(timestamp))
                : sender.read(
                        method, key, region -> request.apply(pinned(region)), result, deadline);
    }

    @Override
    public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline) {
        return CompletableFuture.failedFuture(
                new InvalidRequestException("a snapshot is read-only"));
    }

    private RegionRef pinned(RegionRef region) {
        // Such a region would report the snapshot as lost. The others check each key.
        if (region.range().intersect(range).isEmpty()) {
            throw new InvalidRequestException(
                    "the read is not within the range of the snapshot, from %s to %s; open a snapshot of a wider range"
                            .formatted(range.startInclusive(), range.endExclusive()));
        }
        return region.withFields(
                RegionContext.newBuilder().setSnapshotTimestamp(timestamp).build());
    }
}
