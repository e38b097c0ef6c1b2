package io.flaredb.server.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.history.HistoryPage;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.AppliedPage;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the pages of a watch's initial state and of the stored history on the store's read pool.
 * Thread-safe.
 */
final class WatchPageReader {
    private final StorageEngine engine;
    private final ReadPool pool;
    private final Consumer<Throwable> onCorruption;

    WatchPageReader(StorageEngine engine, ReadPool pool, Consumer<Throwable> onCorruption) {
        this.engine = engine;
        this.pool = pool;
        this.onCorruption = onCorruption;
    }

    /**
     * The keys of a range at one position of the region's history.
     *
     * @param resumeKey the start of the next page, or null if this is the last one
     * @param sizeBytes the approximate size of the entries
     */
    record Page(
            List<CasEntry> entries,
            @Nullable Bytes resumeKey,
            HistoryPosition position,
            long sizeBytes) {}

    /**
     * Returns the position after a replica's log. No valid position is beyond that of the leader.
     * The applied index is no such bound: entries without effect advance it only in a snapshot
     * install.
     */
    HistoryPosition logEnd(RegionPeer peer) {
        return HistoryPosition.afterEntry(
                Math.max(
                                engine.appliedIndex(peer.id()),
                                engine.raftLogs().log(peer.id()).lastIndex())
                        + engine.applyState(peer.id()).historyOffset());
    }

    /** Returns the position after the changes that a replica has applied. */
    HistoryPosition appliedEnd(RegionPeer peer) {
        var applied = engine.applyState(peer.id());
        return HistoryPosition.afterEntry(applied.appliedIndex() + applied.historyOffset());
    }

    /**
     * Reads the first page of a range. Never blocks.
     *
     * @param maxBytes the size at which the page ends. Its first entry may be larger
     */
    CompletableFuture<Page> read(RegionPeer peer, KeyRange range, int maxBytes) {
        int limit = Math.clamp(maxBytes / Watcher.EVENT_OVERHEAD_BYTES, 1, 1_000);
        RangeScan scan = new RangeScan(range, limit, maxBytes);
        return submit(
                peer,
                () -> {
                    long offset = engine.applyState(peer.id()).historyOffset();
                    AppliedPage read = engine.scanVersioned(peer.id(), scan);
                    if (offset != engine.applyState(peer.id()).historyOffset()) {
                        throw RegionErrors.serverIsBusy(
                                RejectionReason.RANGE_CHANGE); // a merge is ending the watch
                    }
                    return toPage(read, offset);
                });
    }

    /** Reads the first page of a backlog. The result is empty if there is a gap. Never blocks. */
    CompletableFuture<Optional<HistoryPage>> read(
            RegionPeer peer,
            CatchUpReader.Backlog<HistoryPosition> backlog,
            KeyRangeSet keys,
            int maxBytes) {
        return submit(
                peer,
                () ->
                        Optional.ofNullable(
                                peer.history()
                                        .read(
                                                backlog.range(),
                                                keys::contains,
                                                backlog.from(),
                                                backlog.until(),
                                                maxBytes)));
    }

    private <T> CompletableFuture<T> submit(RegionPeer peer, Supplier<T> read) {
        return Futures.started(
                () -> CompletableFuture.supplyAsync(() -> readChecked(peer, read), pool::submit));
    }

    private <T> T readChecked(RegionPeer peer, Supplier<T> read) {
        long snapshotInstalls = peer.metadata().snapshotInstallCount();
        long epochVersion = peer.epochVersion();
        try {
            T result = read.get();
            peer.checkDataUnchanged(snapshotInstalls, epochVersion);
            return result;
        } catch (DataCorruptionException e) {
            // An install replaces stubs and their records separately.
            peer.checkDataUnchanged(snapshotInstalls, epochVersion);
            onCorruption.accept(e);
            throw e;
        }
    }

    private static Page toPage(AppliedPage read, long historyOffset) {
        long sizeBytes = 0;
        for (CasEntry entry : read.page().entries()) {
            sizeBytes += Watcher.EVENT_OVERHEAD_BYTES + entry.key().size() + entry.value().size();
        }
        return new Page(
                read.page().entries(),
                read.page().resumeKey(),
                HistoryPosition.afterEntry(read.appliedIndex() + historyOffset),
                sizeBytes);
    }
}
