package io.flaredb.server.apply;

import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * The checksums a replica was asked for lately. Whoever asks for one may come before the entry that
 * makes the replica compute it. Thread-safe.
 */
public final class ChecksumResults {
    private static final int REMEMBERED = 32;

    private final Map<Long, CompletableFuture<Result>> byId = new LinkedHashMap<>();

    /**
     * What a replica computed.
     *
     * @param index of the entry that asked for it
     */
    public record Result(long index, RegionChecksum checksum) {}

    /** The result of a check; not there before the replica comes to it. */
    public synchronized CompletableFuture<Result> get(long checkId) {
        CompletableFuture<Result> result = byId.get(checkId);
        if (result == null) {
            result = new CompletableFuture<>();
            byId.put(checkId, result);
            if (byId.size() > REMEMBERED) {
                byId.remove(byId.keySet().iterator().next());
            }
        }
        return result;
    }

    /** What comes of a check. Returns at once. */
    void track(long checkId, long index, CompletableFuture<RegionChecksum> computed) {
        CompletableFuture<Result> result = get(checkId);
        computed.whenComplete((digest, failure) -> {
            if (failure == null) {
                result.complete(new Result(index, digest));
            } else {
                result.completeExceptionally(failure);
            }
        });
    }
}
