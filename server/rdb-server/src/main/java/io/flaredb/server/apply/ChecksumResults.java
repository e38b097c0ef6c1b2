package io.flaredb.server.apply;

import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Retains a replica's most recent consistency check results. A caller may request a result before
 * the replica has applied the check's log entry. Thread-safe.
 */
public final class ChecksumResults {
    private static final int MAX_RESULTS = 32;

    private final Map<Long, CompletableFuture<Result>> byId = new LinkedHashMap<>();

    /**
     * The checksum of a replica.
     *
     * @param index the log index of the check's entry
     */
    public record Result(long index, RegionChecksum checksum) {}

    /** Returns a future that completes when the replica has computed the checksum. */
    public synchronized CompletableFuture<Result> get(long checkId) {
        CompletableFuture<Result> result = byId.get(checkId);
        if (result == null) {
            result = new CompletableFuture<>();
            byId.put(checkId, result);
            if (byId.size() > MAX_RESULTS) {
                byId.remove(byId.keySet().iterator().next());
            }
        }
        return result;
    }

    /** Completes a check's result when {@code computed} completes. Never blocks. */
    void track(long checkId, long index, CompletableFuture<RegionChecksum> computed) {
        CompletableFuture<Result> result = get(checkId);
        computed.whenComplete((checksum, failure) -> {
            if (failure == null) {
                result.complete(new Result(index, checksum));
            } else {
                result.completeExceptionally(failure);
            }
        });
    }
}
