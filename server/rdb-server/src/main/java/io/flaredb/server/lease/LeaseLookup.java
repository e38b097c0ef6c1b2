package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.LeaseStatus;
import java.time.Duration;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/**
 * Reads the state of leases from the leaders of their regions. Every read is linearizable. Never
 * blocks. Thread-safe.
 *
 * @param cluster first needed after the store has joined
 */
public record LeaseLookup(Supplier<ClusterClient> cluster) {
    /** The maximum number of leases in one call. */
    static final int MAX_LEASES = SizeLimits.MAX_BATCH_ENTRIES;

    /** Long enough for an election, and shorter than the client's default timeout. */
    static final Duration TIMEOUT = Duration.ofSeconds(3);

    /** Reads at most {@link #MAX_LEASES} leases. See {@link ClusterClient#readLeases}. */
    CompletableFuture<Void> read(Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each) {
        return cluster.get().readLeases(leaseIds, each, Deadline.after(TIMEOUT));
    }

    /** Returns those of the leases that have ended. Fails if any lease could not be read. */
    CompletableFuture<Set<Bytes>> findEnded(Collection<Bytes> leaseIds, boolean isScreened) {
        Set<Bytes> ended = ConcurrentHashMap.newKeySet();
        BiConsumer<Bytes, LeaseStatus> collect =
                (leaseId, status) -> {
                    if (hasEnded(status)) {
                        ended.add(leaseId);
                    }
                };
        var checked =
                isScreened
                        ? cluster.get()
                                .readLeasesScreened(leaseIds, collect, Deadline.after(TIMEOUT))
                        : read(leaseIds, collect);
        return checked.thenApply(_ -> ended);
    }

    /** Returns whether a status reports that its lease has ended. */
    static boolean hasEnded(LeaseStatus status) {
        return status.getTtlMs() == 0;
    }
}
