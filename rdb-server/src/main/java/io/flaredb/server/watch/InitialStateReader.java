package io.flaredb.server.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.AppliedPage;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Reads the pages of a watch's initial state on the store's read pool. Thread-safe. */
final class InitialStateReader {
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

    private final StorageEngine engine;
    private final ReadPool pool;
    private final Consumer<Throwable> onCorruption;

    InitialStateReader(StorageEngine engine, ReadPool pool, Consumer<Throwable> onCorruption) {
        this.engine = engine;
        this.pool = pool;
        this.onCorruption = onCorruption;
    }

    /** Returns the position after the last entry that a replica has applied. Never blocks. */
    HistoryPosition appliedPosition(RegionPeer peer) {
        return HistoryPosition.afterEntry(engine.appliedIndex(peer.id()));
    }

    /**
     * Reads the first page of a range. Never blocks.
     *
     * @param maxBytes the size at which the page ends. Its first entry may be larger
     */
    CompletableFuture<Page> read(RegionPeer peer, KeyRange range, int maxBytes) {
        int limit = Math.clamp(maxBytes / Watcher.EVENT_OVERHEAD_BYTES, 1, 1_000);
        RangeScan scan = new RangeScan(range, limit, maxBytes);
        try {
            return CompletableFuture.supplyAsync(() -> scan(peer, scan), pool::submit);
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private Page scan(RegionPeer peer, RangeScan scan) {
        long snapshotInstalls = peer.snapshotInstallCount();
        AppliedPage read;
        try {
            read = engine.scanVersioned(peer.id(), scan);
        } catch (DataCorruptionException e) {
            onCorruption.accept(e);
            throw e;
        }
        peer.checkDataUnchanged(snapshotInstalls);
        long sizeBytes = 0;
        for (CasEntry entry : read.page().entries()) {
            sizeBytes += Watcher.EVENT_OVERHEAD_BYTES + entry.key().size() + entry.value().size();
        }
        return new Page(
                read.page().entries(),
                read.page().resumeKey(),
                HistoryPosition.afterEntry(read.appliedIndex()),
                sizeBytes);
    }
}
