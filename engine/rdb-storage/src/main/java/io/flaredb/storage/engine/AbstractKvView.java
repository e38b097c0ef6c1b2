package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.rocks.EntrySnapshot;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements the reads of several keys, each of which uses one snapshot. Thread-safe. */
public abstract class AbstractKvView implements KvView {
    AbstractKvView() {}

    /** Runs a query on a snapshot, which is valid only during the call. */
    abstract <T extends @Nullable Object> T atSnapshot(Function<EntrySnapshot, T> query);

    abstract DeadlineConverter toRegionTime();

    /**
     * Reads raw keys at a single point in time.
     *
     * @param maxBytes the maximum size of the returned keys and values. The first entry found is
     *     returned even if it is larger
     */
    @Override
    public BatchPage<RawEntry> getAll(List<Bytes> keys, long maxBytes) {
        return getAll(ColumnFamily.RAW, keys, maxBytes, KvReader::rawEntry);
    }

    /** Reads CAS keys like {@link #getAll}. A version counts as 8 bytes. */
    @Override
    public BatchPage<CasEntry> getAllVersioned(List<Bytes> keys, long maxBytes) {
        return toRegionTime().page(getAll(ColumnFamily.CAS, keys, maxBytes, KvReader::casEntry));
    }

    /**
     * Reads one page of raw entries at a single point in time. A keys-only page also ends after it
     * has skipped 64 MiB of values, which bounds the work of one call.
     */
    @Override
    public ScanPage<RawEntry> scan(RangeScan scan) {
        return scan(ColumnFamily.RAW, scan, KvReader::rawEntry);
    }

    /** Reads one page of CAS entries like {@link #scan(RangeScan)}. */
    @Override
    public ScanPage<CasEntry> scanVersioned(RangeScan scan) {
        return toRegionTime().page(scan(ColumnFamily.CAS, scan, KvReader::casEntry));
    }

    @Override
    public ScanPage<RawEntry> scanExtensions(RangeScan scan) {
        return scan(ColumnFamily.EXTENSIONS, scan, KvReader::rawEntry);
    }

    /**
     * Counts raw keys from the start of a range, at a single point in time. Counting stops after
     * {@code limit} keys or 64 MiB of values, which bounds the work of one call.
     *
     * @param limit at least 1
     */
    @Override
    public CountPage count(KeyRange range, int limit) {
        return atSnapshot(snapshot -> KvReader.count(snapshot, ColumnFamily.RAW, range, limit));
    }

    /** Counts CAS keys like {@link #count}. */
    @Override
    public CountPage countVersioned(KeyRange range, int limit) {
        return atSnapshot(snapshot -> KvReader.count(snapshot, ColumnFamily.CAS, range, limit));
    }

    private <E> BatchPage<E> getAll(
            ColumnFamily family,
            List<Bytes> keys,
            long maxBytes,
            BiFunction<Bytes, byte[], E> decode) {
        return atSnapshot(snapshot -> KvReader.getAll(snapshot, family, keys, maxBytes, decode));
    }

    <E> ScanPage<E> scan(ColumnFamily family, RangeScan scan, BiFunction<Bytes, byte[], E> decode) {
        return atSnapshot(snapshot -> KvReader.scan(snapshot, family, scan, decode));
    }
}
