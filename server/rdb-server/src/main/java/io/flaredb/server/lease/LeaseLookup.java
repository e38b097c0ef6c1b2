package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Calls the leaders of the regions of leases. Every read is linearizable. Never blocks.
 * Thread-safe.
 */
public final class LeaseLookup {
    /** Keeps a request or a response with key ranges small. */
    public static final int MAX_LEASES_WITH_RANGES = 250;

    /** Long enough for an election, and shorter than the client's default timeout. */
    static final Duration TIMEOUT = Duration.ofSeconds(3);

    private final Supplier<ClusterClient> cluster;

    /**
     * Creates the service.
     *
     * @param cluster first needed after the store has joined
     */
    public LeaseLookup(Supplier<ClusterClient> cluster) {
        this.cluster = cluster;
    }

    /** Reports those of the leases that have ended. Fails if any lease could not be read. */
    CompletableFuture<Void> findEnded(Collection<Bytes> leaseIds, Consumer<Bytes> onEnded) {
        BiConsumer<Bytes, LeaseStatus> onStatus =
                (leaseId, status) -> {
                    if (hasEnded(status)) {
                        onEnded.accept(leaseId);
                    }
                };
        return cluster.get()
                .readLeases(
                        leaseIds, /* withKeyRanges= */ false, onStatus, Deadline.after(TIMEOUT));
    }

    /**
     * Reads distinct leases with their key ranges.
     *
     * @param isScreened whether the read must not reveal the regions of the IDs
     */
    CompletableFuture<Void> readRanges(
            Collection<Bytes> leaseIds, boolean isScreened, BiConsumer<Bytes, LeaseStatus> each) {
        ClusterClient client = cluster.get();
        return isScreened
                ? client.readLeasesScreened(leaseIds, each, Deadline.after(TIMEOUT))
                : client.readLeases(
                        leaseIds, /* withKeyRanges= */ true, each, Deadline.after(TIMEOUT));
    }

    /** See {@link ClusterClient#addLeaseRanges}. */
    CompletableFuture<Void> addRanges(Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded) {
        return cluster.get().addLeaseRanges(added, onEnded, Deadline.after(TIMEOUT));
    }

    /** Returns whether a status reports that its lease has ended. */
    static boolean hasEnded(LeaseStatus status) {
        return status.getTtlMs() == 0;
    }

    /**
     * The error of a lease's region must not make the client change its route to the key's region.
     */
    static RegionException unavailable(Throwable failure) {
        return RegionErrors.serverIsBusy(
                RejectionReason.LEASE_UNAVAILABLE,
                "cannot check the lease: "
                        + Objects.requireNonNullElse(
                                Futures.unwrap(failure).getMessage(),
                                "its region has not responded"));
    }
}
