package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.ScanDigest;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Prepares transactions in the regions that this store leads. It reads their ranges after it has
 * locked them, on the read pool, so that a large range does not delay the region's log.
 * Thread-safe.
 */
record Preparer(StorageEngine engine, ReadPool readPool, Consumer<Throwable> onCorruption) {
    private static final int PAGE_KEYS = 4_096;
    private static final int PAGE_BYTES = 256 * 1024;
    private static final Vote CONFLICT =
            new Vote(new CommandResult.Prepared(false, List.of(), List.of()), 0);

    CompletableFuture<Vote> prepare(
            RegionPeer region,
            Command.Prepare part,
            Function<Command, CompletableFuture<CommandResult>> propose) {
        long snapshotInstalls = region.snapshotInstallCount();
        long epochVersion = region.epochVersion();
        return propose.apply(part)
                .thenCompose(result -> {
                    if (part.ranges().isEmpty()
                            || !(result instanceof CommandResult.Prepared prepared
                                    && prepared.matched())) {
                        return CompletableFuture.completedFuture(new Vote(result, 0));
                    }
                    return CompletableFuture.supplyAsync(
                            () -> {
                                try {
                                    Vote vote = scan(region, part, result);
                                    region.checkDataUnchanged(snapshotInstalls, epochVersion);
                                    return vote;
                                } catch (DataCorruptionException e) {
                                    onCorruption.accept(e);
                                    throw e;
                                }
                            },
                            readPool::submit);
                });
    }

    private Vote scan(RegionPeer region, Command.Prepare part, CommandResult result) {
        ScanDigest digest = new ScanDigest();
        int keys = 0;
        for (KeyRange range : part.ranges()) {
            Bytes start = range.startInclusive();
            while (start != null) {
                ScanPage<CasEntry> page =
                        engine.scanVersioned(
                                new RangeScan(
                                        new KeyRange(start, range.endExclusive()),
                                        PAGE_KEYS,
                                        PAGE_BYTES,
                                        /* reverse= */ false,
                                        /* keysOnly= */ true));
                page.entries().forEach(entry -> digest.add(entry.key(), entry.version()));
                keys += page.entries().size();
                if (keys > SizeLimits.MAX_TRANSACTION_SCANNED_KEYS
                        || region.stateMachine().transactions().part(part.id()) == null) {
                    return CONFLICT;
                }
                start = page.resumeKey();
            }
        }
        return new Vote(result, digest.value());
    }
}
