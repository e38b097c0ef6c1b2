package io.flaredb.client.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * One run of a transaction's body. It reads CAS keys in any regions, and sees its own writes. A
 * value that it has written has version 0, because the commit assigns the versions.
 *
 * <p>A transaction may get and write 10,000 keys, with 16 MiB of keys and written values. It may
 * make 1,000 scans that read 100,000 entries in total. The call that exceeds a limit throws {@link
 * io.flaredb.client.InvalidRequestException}, as does any call after the body has returned. Reads
 * fail like those of {@link io.flaredb.client.CasKv}. Thread-safe.
 *
 * @see io.flaredb.client.FlareDb#transaction
 */
public interface Transaction extends TransactionWriter {
    /**
     * Reads a key, if it exists. The transaction commits only if the key is still unchanged or
     * still absent.
     */
    Optional<VersionedValue> get(Bytes key);

    /** Reads the keys that exist, in the given order, with one request per region. */
    Map<Bytes, VersionedValue> batchGet(Collection<Bytes> keys);

    /** Reads all entries of a range, in key order. */
    default List<VersionedEntry> scan(KeyRange range) {
        return scan(range, ScanOptions.DEFAULT);
    }

    /** Reads the first {@code limit} entries of a range, in key order. */
    default List<VersionedEntry> scan(KeyRange range, int limit) {
        return scan(range, ScanOptions.DEFAULT.withLimit(limit));
    }

    /**
     * Reads entries into memory. The transaction commits only if no key was added, changed or
     * deleted in the range. If the limit ends the scan, that applies only up to the last entry.
     */
    List<VersionedEntry> scan(KeyRange range, ScanOptions options);
}
