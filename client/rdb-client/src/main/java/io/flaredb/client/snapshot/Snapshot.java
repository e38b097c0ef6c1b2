package io.flaredb.client.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * A consistent read-only view of all keys, or of a range, at one timestamp. Its own read methods
 * read CAS keys, and {@link #raw} reads raw keys.
 *
 * <p>It contains every write that was acknowledged before it was opened, and never a write without
 * the writes that completed before that write began. A transaction or CAS batch is visible
 * completely or not at all. Entries report the TTL that remained at the timestamp, and do not
 * expire.
 *
 * <p>A snapshot is not durable. It survives leader changes and restarts while one replica of each
 * region keeps running. The stores cannot free overwritten or deleted data while it is open, so
 * close it. Thread-safe.
 */
public interface Snapshot extends SnapshotReader<VersionedValue, VersionedEntry>, AutoCloseable {
    /** The lifetime unless the caller chooses one: 5 minutes. */
    Duration DEFAULT_LIFETIME = Duration.ofMinutes(5);

    /** The shortest lifetime: 1 second. */
    Duration MIN_LIFETIME = Duration.ofSeconds(1);

    /** The longest lifetime: 1 hour. */
    Duration MAX_LIFETIME = Duration.ofHours(1);

    /** The age at which a snapshot expires even if it is renewed: 24 hours. */
    Duration MAX_AGE = Duration.ofDays(1);

    /**
     * Returns the TSO timestamp. A transaction is visible exactly if its commit timestamp is lower.
     * Snapshots that are opened concurrently may have the same timestamp.
     */
    long timestamp();

    /** Returns the raw keys at the same timestamp. */
    SnapshotReader<Bytes, KeyValue> raw();

    /**
     * Returns the CAS entries of a range for a copy that has no leases. Unlike in {@link
     * #scan(KeyRange)}, an entry with a lease also has a TTL: the time that the lease had left at
     * the timestamp, or zero if it had ended. The entries of {@linkplain
     * io.flaredb.client.lease.LeaseId#isOfLock locks} have no TTL, and must not be copied.
     *
     * <p>A lease can be in any region, so reading one needs a snapshot of all keys. The iterator
     * otherwise throws {@link io.flaredb.client.InvalidRequestException}. It throws {@link
     * io.flaredb.client.AccessDeniedException} if the caller may not inspect a lease.
     */
    Iterable<VersionedEntry> scanWithLeaseTtls(KeyRange range);

    /**
     * Restarts the lifetime, up to {@link #MAX_AGE}. Reads do not renew a snapshot. A renewal does
     * not pause writes.
     *
     * @throws SnapshotLostException if the snapshot has ended
     * @throws io.flaredb.client.UnavailableException if a region is unavailable; a retry is safe
     */
    void renew();

    /** The asynchronous form of {@link #renew}. */
    CompletableFuture<Void> renewAsync();

    /**
     * Releases the snapshot, waiting for at most the client's timeout. It throws nothing: in a
     * region that is unavailable, the snapshot expires instead. Idempotent.
     */
    @Override
    void close();

    /** The asynchronous form of {@link #close}. The future does not fail. */
    CompletableFuture<Void> closeAsync();
}
