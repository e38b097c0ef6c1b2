package io.flaredb.server.apply;

import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Retains a replica's most recent consistency check results. Thread-safe. */
public final class ChecksumResults {
    private static final int MAX_RESULTS = 32;

    private final Map<Long, CompletableFuture<Result>> byId = new LinkedHashMap<>();

    private volatile Consumer<Result> listener = result -> {};
    private volatile @Nullable Result confirmed;

    /**
     * The checksum of a replica.
     *
     * @param index the log index of the check's entry
     * @param bounds the replica's key range and epoch version at that index
     * @param generation identifies the data; see {@link
     *     io.flaredb.storage.engine.ReplicaStorage#generation}
     * @param isUncheckedCopy see {@link io.flaredb.storage.meta.RegionVariable#UNCHECKED_COPY}
     */
    public record Result(
            long checkId,
            long index,
            RegionBounds bounds,
            long generation,
            boolean isUncheckedCopy,
            RegionChecksum checksum) {
        public GetHashResponse toResponse() {
            return GetHashResponse.newBuilder()
                    .setIndex(index)
                    .setChecksum(checksum.checksum())
                    .setRawKeys(checksum.rawKeys())
                    .setCasKeys(checksum.casKeys())
                    .setUncheckedCopy(isUncheckedCopy)
                    .build();
        }
    }

    /** Records that independent replicas have the same checksum. */
    public void confirm(Result result) {
        confirmed = result;
    }

    /** Returns whether data is confirmed. A snapshot or a merge brings data that is not. */
    boolean isConfirmed(RegionBounds bounds, long generation) {
        Result last = confirmed;
        return last != null && last.bounds.equals(bounds) && last.generation == generation;
    }

    /** Sets the receiver of all later results. It must not block. */
    public void setListener(Consumer<Result> value) {
        listener = value;
    }

    /** Returns the result of a check, or null unless the replica has applied it recently. */
    public synchronized @Nullable CompletableFuture<Result> find(long checkId) {
        return byId.get(checkId);
    }

    /** Records a check whose entry the replica is applying. Never blocks. */
    synchronized void track(long checkId, CompletableFuture<Result> computed) {
        byId.put(checkId, computed);
        if (byId.size() > MAX_RESULTS) {
            byId.remove(byId.keySet().iterator().next());
        }
        computed.thenAccept(listener);
    }
}
