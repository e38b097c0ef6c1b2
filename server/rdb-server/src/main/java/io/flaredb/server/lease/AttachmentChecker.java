package io.flaredb.server.lease;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Iterables;
import com.google.common.collect.SetMultimap;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.kv.lease.LeaseRanges;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.rpc.bytes.LeaseRangeMessages;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;

/** Checks the writes that attach keys to the leases of other regions. Never blocks. Thread-safe. */
public final class AttachmentChecker {
    private final LeaseLookup lookup;
    private final MemoryBudget budget = new MemoryBudget(HeapBudget.LEASE_WAITS);

    /** The writes between their check and their result, by lease ID. Guarded by itself. */
    private final SetMultimap<Bytes, CompletableFuture<Void>> writes = HashMultimap.create();

    AttachmentChecker(LeaseLookup lookup) {
        this.lookup = lookup;
    }

    /**
     * The check of one write.
     *
     * @param endedLease completes with a lease that has ended, or empty if all are live and list
     *     the keys. Fails with ServerIsBusy if the region of a lease is unavailable.
     * @param end must run when the write has its result. The deletion of the leases' keys waits for
     *     it, and so cannot miss a key.
     */
    public record Check(CompletableFuture<Optional<Bytes>> endedLease, Runnable end) {
        private static final Check NOT_NEEDED =
                new Check(CompletableFuture.completedFuture(Optional.empty()), () -> {});
    }

    /**
     * Begins to check the leases of other regions; the state machine checks those of its own. A
     * deletion on another leader does not wait for the write, so it must be proposed in the tenure
     * in which it was checked.
     *
     * @param attached the keys of the write, by lease ID
     * @param mustNotSeeBoundaries whether the check must not reveal the regions of the IDs
     * @throws RegionException ServerIsBusy, if too many requests are waiting
     */
    public Check begin(
            Map<Bytes, List<Bytes>> attached,
            KeyRange region,
            String user,
            int sizeBytes,
            BooleanSupplier mustNotSeeBoundaries) {
        boolean isScreened =
                !attached.keySet().stream().allMatch(AlignedLeaseIds::isAligned)
                        && mustNotSeeBoundaries.getAsBoolean();
        Map<Bytes, List<Bytes>> keysByLease = new LinkedHashMap<>(attached);
        keysByLease.keySet().removeIf(id -> isOwn(id, region, isScreened));
        if (keysByLease.isEmpty()) {
            return Check.NOT_NEEDED;
        }
        var reserved = budget.tryReserveRequest(user, sizeBytes, false);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(RejectionReason.WAIT_MEMORY);
        }
        CompletableFuture<Void> finished = new CompletableFuture<>();
        // Register first: a deletion that misses this write began before the check, which then sees
        // the end.
        register(keysByLease.keySet(), finished);
        NavigableSet<Bytes> ended = new ConcurrentSkipListSet<>();
        CompletableFuture<Void> checked = CompletableFuture.completedFuture(null);
        for (List<Bytes> leaseIds :
                Iterables.partition(keysByLease.keySet(), LeaseLookup.MAX_LEASES_WITH_RANGES)) {
            checked =
                    Futures.after(
                            checked, () -> check(leaseIds, keysByLease, region, isScreened, ended));
        }
        return new Check(
                checked.handle((_, failure) -> {
                    if (failure != null) {
                        throw LeaseLookup.unavailable(failure);
                    }
                    return ended.stream().findFirst();
                }),
                () -> {
                    unregister(keysByLease.keySet(), finished);
                    reserved.close();
                    finished.complete(null);
                });
    }

    /** A screened check must not depend on which side of the region's boundary an ID lies. */
    private static boolean isOwn(Bytes leaseId, KeyRange region, boolean isScreened) {
        if (!isScreened || AlignedLeaseIds.isAligned(leaseId)) {
            return region.contains(leaseId);
        }
        KeyRange neighborhood = AlignedLeaseIds.neighborhood(leaseId);
        return neighborhood.intersect(region).equals(neighborhood);
    }

    /** Reads leases, and adds the ranges that they lack. Collects those that have ended. */
    private CompletableFuture<Void> check(
            List<Bytes> leaseIds,
            Map<Bytes, List<Bytes>> keysByLease,
            KeyRange region,
            boolean isScreened,
            Set<Bytes> ended) {
        Map<Bytes, List<KeyRange>> missing = new ConcurrentHashMap<>();
        BiConsumer<Bytes, LeaseStatus> onStatus =
                (leaseId, status) -> {
                    if (LeaseLookup.hasEnded(status)) {
                        ended.add(leaseId);
                        return;
                    }
                    List<KeyRange> listed = LeaseRangeMessages.rangesOf(status);
                    List<KeyRange> ranges =
                            LeaseRanges.missing(
                                    listed,
                                    Objects.requireNonNull(keysByLease.get(leaseId)),
                                    region);
                    if (!ranges.isEmpty()) {
                        missing.put(leaseId, LeaseRanges.abbreviated(listed, ranges, region));
                    }
                };
        return lookup.readRanges(leaseIds, isScreened, onStatus)
                .thenCompose(_ ->
                        missing.isEmpty() || !ended.isEmpty()
                                ? CompletableFuture.completedFuture(null)
                                : lookup.addRanges(missing, ended::add));
    }

    /** Completes when the writes that have begun to check these leases have their results. */
    CompletableFuture<Void> awaitWrites(Collection<Bytes> leaseIds) {
        List<CompletableFuture<Void>> pending = new ArrayList<>();
        synchronized (writes) {
            leaseIds.forEach(leaseId -> pending.addAll(writes.get(leaseId)));
        }
        return Futures.forEach(pending, write -> write);
    }

    private void register(Set<Bytes> leaseIds, CompletableFuture<Void> write) {
        synchronized (writes) {
            leaseIds.forEach(leaseId -> writes.put(leaseId, write));
        }
    }

    private void unregister(Set<Bytes> leaseIds, CompletableFuture<Void> write) {
        synchronized (writes) {
            leaseIds.forEach(leaseId -> writes.remove(leaseId, write));
        }
    }
}
