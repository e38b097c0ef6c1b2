package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.ExpireAttached.Attachment;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.engine.LeaseKeyIndex;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/**
 * Deletes the keys of ended leases from the regions that this store leads, one page per call. Never
 * blocks. Thread-safe.
 */
public final class LeaseKeyDeleter {
    /** The approximate heap size of each lease ID in a request. */
    private static final int ID_BYTES = 128;

    /**
     * The outcome of one call.
     *
     * @param blocked the leases with a key that a transaction delays
     */
    public record Result(KeyPage deleted, List<Bytes> blocked) {}

    private final Executor workers;
    private final LeaseKeyIndex index;
    private final LeaseLookup lookup;
    private final AttachmentChecker checker;
    private final Consistency consistency;
    private final MemoryBudget budget;

    LeaseKeyDeleter(
            Executor workers,
            LeaseKeyIndex index,
            LeaseLookup lookup,
            AttachmentChecker checker,
            Consistency consistency,
            MemoryBudget budget) {
        this.workers = workers;
        this.index = index;
        this.lookup = lookup;
        this.checker = checker;
        this.consistency = consistency;
        this.budget = budget;
    }

    /**
     * Deletes the first page of the keys of leases that are known to have ended. No write attaches
     * a key to them afterwards.
     *
     * @param range only its part in the region counts
     * @return fails with ServerIsBusy if memory is short, or a transaction delays a key of the only
     *     lease
     */
    public CompletableFuture<Result> deletePage(
            LeaderTenure tenure, List<Bytes> leaseIds, KeyRange range) {
        return deletePage(
                tenure, leaseIds, range, "", () -> CompletableFuture.completedFuture(true));
    }

    /** Like {@link #deletePage}, but the page is empty if the lease is live. */
    public CompletableFuture<Result> deletePageIfEnded(
            LeaderTenure tenure, Bytes leaseId, KeyRange range, String user) {
        List<Bytes> leaseIds = List.of(leaseId);
        return deletePage(
                tenure,
                leaseIds,
                range,
                user,
                () -> {
                    AtomicBoolean hasEnded = new AtomicBoolean();
                    return lookup.findEnded(leaseIds, _ -> hasEnded.set(true))
                            .exceptionally(failure -> {
                                throw LeaseLookup.unavailable(failure);
                            })
                            .thenApply(_ -> hasEnded.get());
                });
    }

    private CompletableFuture<Result> deletePage(
            LeaderTenure tenure,
            List<Bytes> leaseIds,
            KeyRange range,
            String user,
            Supplier<CompletableFuture<Boolean>> haveEnded) {
        var reserved = reserve(user, (long) ID_BYTES * leaseIds.size());
        // A deposed leader would miss keys.
        var confirmed =
                Futures.after(
                        checker.awaitWrites(leaseIds), () -> tenure.peer().readIndex(consistency));
        return Futures.always(confirmed, reserved::close)
                .thenComposeAsync(
                        _ -> readAndDelete(tenure, leaseIds, range, user, haveEnded), workers)
                .exceptionally(failure -> {
                    throw tenure.isCurrent()
                            ? RegionErrors.of(tenure.peer(), failure)
                            : tenure.endedError();
                });
    }

    private CompletableFuture<Result> readAndDelete(
            LeaderTenure tenure,
            List<Bytes> leaseIds,
            KeyRange range,
            String user,
            Supplier<CompletableFuture<Boolean>> haveEnded) {
        // Before the index is read, because an intent becomes a key when it is released.
        Set<Bytes> attaching = tenure.transactions().attachingLeases();
        KeyPage page = KeyPage.read(index, leaseIds, range.intersect(tenure.range()));
        return delete(tenure, page, user, haveEnded)
                .thenApply(deleted -> {
                    Set<Bytes> deferred = tenure.transactions().deferredLeases();
                    tenure.checkIsCurrent();
                    List<Bytes> blocked =
                            leaseIds.stream()
                                    .filter(id -> attaching.contains(id) || deferred.contains(id))
                                    .toList();
                    if (leaseIds.size() == 1 && !blocked.isEmpty()) {
                        throw RegionErrors.serverIsBusy(
                                RejectionReason.KEY_LOCKED); // the sender retries it soon
                    }
                    return new Result(deleted, blocked);
                });
    }

    private CompletableFuture<KeyPage> delete(
            LeaderTenure tenure,
            KeyPage page,
            String user,
            Supplier<CompletableFuture<Boolean>> haveEnded) {
        if (page.attachments().isEmpty()) {
            return CompletableFuture.completedFuture(page);
        }
        var reserved = reserve(user, page.sizeBytes());
        CompletableFuture<KeyPage> deleted =
                Futures.started(haveEnded)
                        .thenCompose(ended ->
                                ended
                                        ? Futures.thenReturn(
                                                propose(tenure, page.attachments()), page)
                                        : CompletableFuture.completedFuture(
                                                new KeyPage(List.of(), 1, null)));
        return Futures.always(deleted, reserved::close);
    }

    /** Deletes those of the keys that are still attached to their leases, which have ended. */
    static CompletableFuture<ApplyResult> propose(
            LeaderTenure tenure, List<Attachment> attachments) {
        RaftCommand command = new RaftCommand.ExpireAttached(attachments);
        if (!tenure.peer().space().hasSpaceFor(command)) {
            throw RegionErrors.storeNotWritable(
                    "disk full, and the space reserved for deletes is exhausted");
        }
        return tenure.propose(command);
    }

    private MemoryBudget.Reservation reserve(String user, long sizeBytes) {
        var reserved = budget.tryReserveRequest(user, sizeBytes, false);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(RejectionReason.WAIT_MEMORY);
        }
        return reserved;
    }
}
