package io.flaredb.server.transaction;

import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.ScanDigest;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * Prepares transactions in the regions that this store leads. It reads their ranges after it has
 * locked them, on the read pool, so that a large range does not delay the region's log.
 * Thread-safe.
 */
final class Preparer {
    /** The limit on entries does not bound the work, because their values can be large. */
    static final Duration MAX_SCAN_TIME = Duration.ofSeconds(8);

    private static final Duration SLICE = Duration.ofMillis(20);
    private static final int PAGE_KEYS = 4_096;
    private static final int PAGE_BYTES = 256 * 1024;

    private final StorageEngine engine;
    private final Executor readPool;
    private final LongSupplier nanoClock;
    private final Consumer<Throwable> onCorruption;

    Preparer(
            StorageEngine engine,
            Executor readPool,
            LongSupplier nanoClock,
            Consumer<Throwable> onCorruption) {
        this.engine = engine;
        this.readPool = readPool;
        this.nanoClock = nanoClock;
        this.onCorruption = onCorruption;
    }

    CompletableFuture<Vote> prepare(
            LeaderTenure tenure,
            Command.Prepare part,
            Function<Command, CompletableFuture<CommandResult>> propose) {
        return propose.apply(part)
                .thenCompose(result -> {
                    if (part.ranges().isEmpty()
                            || !(result instanceof CommandResult.Prepared prepared
                                    && prepared.matched())) {
                        return CompletableFuture.completedFuture(new Vote(result, 0));
                    }
                    return new DigestScan(tenure, part, result)
                            .start()
                            .thenApply(vote -> {
                                tenure.checkIsCurrent(); // only a follower installs a snapshot
                                return vote;
                            });
                });
    }

    /** Reads the ranges of one part in time slices, which run sequentially. */
    private final class DigestScan {
        private final LeaderTenure tenure;
        private final UUID id;
        private final CommandResult result;
        private final Deque<KeyRange> unread;
        private final ScanDigest digest = new ScanDigest();
        private final CompletableFuture<Vote> vote = new CompletableFuture<>();
        private final long startNanos = nanoClock.getAsLong();
        private int keys;

        DigestScan(LeaderTenure tenure, Command.Prepare part, CommandResult result) {
            this.tenure = tenure;
            this.id = part.id();
            this.result = result;
            this.unread = new ArrayDeque<>(part.ranges());
        }

        CompletableFuture<Vote> start() {
            readPool.execute(this::runSlice);
            return vote;
        }

        private void runSlice() {
            try {
                long sliceStartNanos = nanoClock.getAsLong();
                if (sliceStartNanos - startNanos > MAX_SCAN_TIME.toNanos()) {
                    throw RegionErrors.serverIsBusy(
                            RejectionReason.COMMIT_INTERRUPTED,
                            "validating the transaction's scans took more than %d s; scan less data"
                                    .formatted(MAX_SCAN_TIME.toSeconds()));
                }
                do {
                    readPage();
                } while (!vote.isDone()
                        && nanoClock.getAsLong() - sliceStartNanos < SLICE.toNanos());
                if (!vote.isDone()) {
                    readPool.execute(this::runSlice);
                }
            } catch (RuntimeException | Error e) {
                vote.completeExceptionally(e);
                if (e instanceof DataCorruptionException) {
                    onCorruption.accept(e);
                }
            }
        }

        private void readPage() {
            KeyRange range = unread.pop();
            ScanPage<CasEntry> page =
                    engine.scanVersioned(
                            new RangeScan(
                                    range,
                                    PAGE_KEYS,
                                    PAGE_BYTES,
                                    /* reverse= */ false,
                                    /* keysOnly= */ true));
            page.entries().forEach(entry -> digest.add(entry.key(), entry.version()));
            keys += page.entries().size();
            if (keys > SizeLimits.MAX_TRANSACTION_SCANNED_KEYS
                    || tenure.transactions().part(id) == null) {
                vote.complete(Vote.CONFLICT);
            } else if (page.resumeKey() != null) {
                unread.push(new KeyRange(page.resumeKey(), range.endExclusive()));
            } else if (unread.isEmpty()) {
                vote.complete(new Vote(result, digest.value()));
            }
        }
    }
}
