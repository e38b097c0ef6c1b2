package io.flaredb.client.internal.backups;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.kv.BackupEntry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.LongConsumer;

/**
 * Groups entries into batches for one region each, and keeps a bounded number of them in flight.
 * Not thread-safe.
 */
final class LoadPipeline {
    private static final int BATCH_BYTES = 512 << 10;

    /** A store's congestion window is about this large. More would only wait there. */
    private static final int MAX_IN_FLIGHT_BYTES = 4 << 20;

    private static final int MAX_IN_FLIGHT_BATCHES = 8;

    private record SentBatch(CompletableFuture<Void> outcome, int sizeBytes) {}

    private final NavigableMap<Bytes, KeyRange> regionsByStart = new TreeMap<>();
    private final BiFunction<KeyRange, List<BackupEntry>, CompletableFuture<Void>> sender;
    private final LongConsumer onLoaded;
    private final Queue<SentBatch> inFlight = new ArrayDeque<>();
    private List<BackupEntry> batch = new ArrayList<>();
    private KeyRange region;
    private int batchBytes;
    private long sentBytes;
    private long loadedBytes;

    /**
     * Creates a pipeline.
     *
     * @param regions must cover the key space
     * @param onLoaded receives the total size of the committed entries
     */
    LoadPipeline(
            List<KeyRange> regions,
            BiFunction<KeyRange, List<BackupEntry>, CompletableFuture<Void>> sender,
            LongConsumer onLoaded) {
        regions.forEach(range -> regionsByStart.put(range.startInclusive(), range));
        this.region = regions.get(0);
        this.sender = sender;
        this.onLoaded = onLoaded;
    }

    void add(BackupEntry entry) {
        Bytes key = KvMessageMapper.toBytes(entry.getKey());
        if (!region.contains(key)) {
            flush();
            region = Objects.requireNonNull(regionsByStart.floorEntry(key)).getValue();
        }
        if (ChainReader.sizeOf(entry) >= BATCH_BYTES // it may fill a request by itself
                || (!batch.isEmpty() && batch.get(0).getExtension() != entry.getExtension())) {
            flush();
        }
        batch.add(entry);
        batchBytes += ChainReader.sizeOf(entry);
        if (batchBytes >= BATCH_BYTES || batch.size() == SizeLimits.MAX_BATCH_ENTRIES) {
            flush();
        }
    }

    /** Waits until all entries are committed. */
    void finish() {
        flush();
        while (!inFlight.isEmpty()) {
            awaitOldest();
        }
    }

    private void flush() {
        if (batch.isEmpty()) {
            return;
        }
        while (inFlight.size() == MAX_IN_FLIGHT_BATCHES
                || sentBytes - loadedBytes >= MAX_IN_FLIGHT_BYTES) {
            awaitOldest();
        }
        inFlight.add(new SentBatch(sender.apply(region, batch), batchBytes));
        sentBytes += batchBytes;
        batch = new ArrayList<>();
        batchBytes = 0;
    }

    private void awaitOldest() {
        SentBatch oldest = inFlight.remove();
        FutureWaiter.read(oldest.outcome());
        loadedBytes += oldest.sizeBytes();
        onLoaded.accept(loadedBytes);
    }
}
