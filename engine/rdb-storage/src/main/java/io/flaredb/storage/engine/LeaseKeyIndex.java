package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/**
 * The attached CAS keys of all replicas of a store, ordered by lease. Thread-safe.
 *
 * <pre>
 * [u64 0][lease ID][key]    empty value
 * </pre>
 *
 * <p>The index is derived from the expiry index, and is not replicated. It is in {@link
 * ColumnFamily#TRANSACTIONS} under the region ID 0, because an earlier release ignores those keys
 * but would refuse another column family.
 *
 * <p>Invariant: every attached key of a complete replica has an entry. A range deletion does not
 * read its keys, so it leaves <i>stale</i> entries, until {@link #removeStale} finds them.
 */
public final class LeaseKeyIndex {
    private static final ColumnFamily FAMILY = ColumnFamily.TRANSACTIONS;
    private static final Bytes PREFIX = Bytes.wrap(new byte[Long.BYTES]);
    private static final KeyRange ENTRIES = KeyRange.startingWith(PREFIX);
    private static final int KEY_POSITION = Long.BYTES + ExpiryLimits.LEASE_ID_BYTES;
    private static final int PAGE_ENTRIES = 1_000;
    private static final int PAGE_BYTES = 256 * 1024;

    /** Writes that attach keys wait while this many entries are checked. */
    private static final int ENTRIES_PER_LOCK = 32;

    /** A key that is attached to a lease, unless the entry is stale. */
    public record Entry(Bytes leaseId, Bytes key) {}

    private final StorageEngine engine;

    /** Shared while entries are added, and exclusive while stale ones are removed. */
    private final ReadWriteLock lock = new ReentrantReadWriteLock();

    private final AtomicBoolean needsCheck = new AtomicBoolean(true);
    private volatile @Nullable Bytes nextToCheck; // null between two checks of all entries

    LeaseKeyIndex(StorageEngine engine) {
        this.engine = engine;
    }

    /** Reads one page of the keys of a lease within a range. It can include stale entries. */
    public ScanPage<Bytes> keys(Bytes leaseId, KeyRange range, int limit, long maxBytes) {
        Bytes prefix = PREFIX.concat(leaseId);
        Bytes end =
                range.endExclusive().isEmpty()
                        ? KeyRange.startingWith(prefix).endExclusive()
                        : prefix.concat(range.endExclusive());
        ScanPage<Bytes> page =
                engine.scan(
                        FAMILY,
                        new RangeScan(
                                new KeyRange(prefix.concat(range.startInclusive()), end),
                                limit,
                                maxBytes),
                        (stored, _) -> stored.slice(KEY_POSITION));
        Bytes resume = page.resumeKey();
        return new ScanPage<>(page.entries(), resume == null ? null : resume.slice(KEY_POSITION));
    }

    /**
     * Reads one page of the entries of all leases. It can include stale entries.
     *
     * @param after a lease ID, or null to start with the first lease
     */
    public ScanPage<Entry> entriesAfter(@Nullable Bytes after) {
        return readPage(
                after == null
                        ? PREFIX
                        : KeyRange.startingWith(PREFIX.concat(after)).endExclusive());
    }

    private ScanPage<Entry> readPage(Bytes start) {
        return engine.scan(
                FAMILY,
                new RangeScan(
                        new KeyRange(start, ENTRIES.endExclusive()), PAGE_ENTRIES, PAGE_BYTES),
                (stored, _) ->
                        new Entry(
                                stored.slice(Long.BYTES, KEY_POSITION),
                                stored.slice(KEY_POSITION)));
    }

    /** Returns whether a key is attached to a lease now. */
    public boolean isAttached(Bytes key, Bytes leaseId) {
        return new KeyExpiry.Attached(leaseId).equals(engine.reader().header(key).expiry());
    }

    /**
     * Indexes the attached keys of the whole store, durably on return. Call it before the replicas
     * start, if a release without this index may have written the directory.
     */
    public void build() {
        if (addKeysIn(KeyRange.ALL)) {
            engine.replicas().flush();
        }
    }

    /**
     * Indexes the attached keys of a range that is not being written. Returns whether it has any.
     */
    boolean addKeysIn(KeyRange range) {
        boolean found = false;
        Bytes start = range.startInclusive();
        while (start != null) {
            ScanPage<ExpiryEntry> page =
                    engine.scanExpiries(
                            new KeyRange(start, range.endExclusive()), PAGE_ENTRIES, PAGE_BYTES);
            WriteSet writes = new WriteSet();
            for (ExpiryEntry entry : page.entries()) {
                if (entry.expiry() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                    writes.add(addition(leaseId, entry.key()));
                }
            }
            if (!writes.isEmpty()) {
                found = true;
                whileAdding(() -> engine.replicas().stageRegionState(writes));
            }
            start = page.resumeKey();
        }
        return found;
    }

    /** Adds the effects of a batch's expiry updates to its writes, and then commits the batch. */
    void commitWith(List<ExpiryUpdate> updates, WriteSet writes, Runnable commit) {
        boolean attaches = false;
        boolean deletesRange = false;
        for (ExpiryUpdate update : updates) {
            if (!(update instanceof ExpiryUpdate.KeyChanged changed)) {
                deletesRange = true;
                continue;
            }
            if (changed.before() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                writes.add(removal(leaseId, changed.key()));
            }
            if (changed.after() instanceof KeyExpiry.Attached(Bytes leaseId)) {
                writes.add(addition(leaseId, changed.key()));
                attaches = true;
            }
        }
        if (attaches) {
            whileAdding(commit);
        } else {
            commit.run();
        }
        if (deletesRange) {
            onRangeDeleted();
        }
    }

    /** Call it after the deletion is visible. */
    void onRangeDeleted() {
        needsCheck.set(true);
    }

    /**
     * Checks the next page of entries, if any may be stale, and removes those that are. One thread
     * at a time may call it.
     *
     * @return whether it has found a stale entry
     */
    public boolean removeStale() {
        Bytes start = nextToCheck;
        if (start == null && !needsCheck.getAndSet(false)) {
            return false;
        }
        start = start == null ? PREFIX : start;
        nextToCheck = start; // in case this page fails
        ScanPage<Entry> page = readPage(start);
        List<Entry> suspects = page.entries().stream().filter(this::isStale).toList();
        for (int i = 0; i < suspects.size(); i += ENTRIES_PER_LOCK) {
            List<Entry> part = suspects.subList(i, Math.min(i + ENTRIES_PER_LOCK, suspects.size()));
            // Waiting for one slow commit would make the commits of all other regions wait too.
            if (!lock.writeLock().tryLock()) {
                return true;
            }
            try {
                removeIfStale(part);
            } finally {
                lock.writeLock().unlock();
            }
        }
        nextToCheck = page.resumeKey();
        return !suspects.isEmpty();
    }

    private void removeIfStale(List<Entry> entries) {
        WriteSet writes = new WriteSet();
        entries.stream()
                .filter(this::isStale)
                .forEach(entry -> writes.add(removal(entry.leaseId(), entry.key())));
        engine.replicas().stageRegionState(writes);
    }

    private boolean isStale(Entry entry) {
        return !isAttached(entry.key(), entry.leaseId());
    }

    private static Mutation addition(Bytes leaseId, Bytes key) {
        return new Mutation(FAMILY, PREFIX.concat(leaseId).concat(key), Bytes.EMPTY.unsafeArray());
    }

    static Mutation removal(Bytes leaseId, Bytes key) {
        return new Mutation(FAMILY, PREFIX.concat(leaseId).concat(key), null);
    }

    private void whileAdding(Runnable action) {
        lock.readLock().lock();
        try {
            action.run();
        } finally {
            lock.readLock().unlock();
        }
    }
}
