package io.flaredb.server.lease;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Iterables;
import com.google.common.collect.SetMultimap;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.lease.LeaseRanges;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.rpc.bytes.LeaseRangeMessages;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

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
     * Makes sure that the leases of a write are live and list its keys, and then proposes the
     * write. The deletion of their keys waits for the write, so it cannot miss a key. A deletion on
     * another leader does not wait, so the write must be proposed in the tenure in which it was
     * checked.
     *
     * @param keysByLease the leases of other regions; the state machine checks those of its own
     * @param isScreened whether the check must not reveal the regions of the IDs
     * @param propose receives null to propose {@code command}, or the command that replaces it
     *     because a lease has ended
     * @return fails with ServerIsBusy if the region of a lease is unavailable
     * @throws RegionException ServerIsBusy, if too many requests are waiting
     */
    public <R> CompletableFuture<R> attach(
            LeaderTenure tenure,
            Command command,
            String user,
            Map<Bytes, List<Bytes>> keysByLease,
            boolean isScreened,
            Function<@Nullable Command, CompletableFuture<R>> propose) {
        var reserved =
                budget.tryReserveRequest(
                        user, RaftCommandCodec.sizeOf(new RaftCommand.Write(command)), false);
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
                            checked,
                            () -> check(leaseIds, keysByLease, tenure.range(), isScreened, ended));
        }
        return checked.exceptionally(
                        failure -> {
                            throw LeaseLookup.unavailable(failure);
                        })
                .thenCompose(_ ->
                        propose.apply(
                                ended.isEmpty()
                                        ? null
                                        : new Command.RejectEndedLease(ended.first())))
                .whenComplete((_, _) -> {
                    unregister(keysByLease.keySet(), finished);
                    reserved.close();
                    finished.complete(null);
                });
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
