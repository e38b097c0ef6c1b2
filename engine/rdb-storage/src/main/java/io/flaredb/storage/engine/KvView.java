package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasValue;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads the key spaces, either live or as pinned. {@link AbstractKvView} and {@link StorageEngine}
 * document the methods.
 */
public interface KvView {
    @Nullable Bytes get(Bytes key);

    @Nullable CasValue getVersioned(Bytes key);

    @Nullable Bytes getLease(Bytes leaseId);

    BatchPage<RawEntry> getAll(List<Bytes> keys, long maxBytes);

    BatchPage<CasEntry> getAllVersioned(List<Bytes> keys, long maxBytes);

    ScanPage<RawEntry> scan(RangeScan scan);

    ScanPage<CasEntry> scanVersioned(RangeScan scan);

    CountPage count(KeyRange range, int limit);

    CountPage countVersioned(KeyRange range, int limit);

    /** Reads a page of {@link io.flaredb.storage.ColumnFamily#EXTENSIONS}. */
    ScanPage<RawEntry> scanExtensions(RangeScan scan);
}
