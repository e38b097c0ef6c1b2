package io.flaredb.kv.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Holds the prepared transactions and commit records of one replica in memory, as a copy of the
 * column family {@code transactions}.
 *
 * <p>Only the apply thread changes the table. Readers see a lock as soon as it is applied, and its
 * release only after the batch with its writes has been committed. Thread-safe.
 */
public final class TransactionTable {
    /** The state of a transaction in its anchor region. */
    public enum State {
        PENDING,
        COMMITTED,
        /** Aborted, or committed and finished by all participants. */
        ABSENT
    }

    private final TransactionRecords records;
    private volatile boolean hasLocks;
    private final AtomicLong overtakingFinishes = new AtomicLong();
    private final Set<Runnable> releaseListeners = new CopyOnWriteArraySet<>();

    // Guarded by this.
    private final Map<UUID, PreparedPart> parts = new HashMap<>();
    private final Map<UUID, Command.Decide> commits = new HashMap<>();
    private final LockSet locks = new LockSet();
    private final NavigableMap<Bytes, KeyExpiry> deferredExpiries = new TreeMap<>();
    private final Set<ReadGuard> guards = new HashSet<>();

    /**
     * The keys of the deferred expiries. Overlapping readers could otherwise keep a key alive
     * forever.
     */
    private final LockSet expiring = new LockSet();

    /** The locks that the current batch has released. */
    private final LockSet releasing = new LockSet();

    /** The parts that held those locks. The apply thread may read it without the monitor. */
    private final List<PreparedPart> released = new ArrayList<>();

    // Confined to the apply thread.
    private WriteSet changes = new WriteSet();

    /** Loads a region's table from storage. */
    public TransactionTable(ReplicaStorage storage, RegionId region) {
        this.records = new TransactionRecords(region);
        for (RawEntry entry :
                storage.readRegionState(ColumnFamily.TRANSACTIONS, region, Stream::toList)) {
            TransactionRecords.decode(
                    entry,
                    this::add,
                    this::addCommit,
                    deferred -> deferExpiry(deferred.key(), deferred.expiry()));
        }
        changes = new WriteSet();
    }

    /** Returns false if no key is locked. */
    public boolean hasLocks() {
        return hasLocks;
    }

    /** Returns whether a lock conflicts with a request. */
    public boolean blocks(Footprint request) {
        if (!hasLocks) {
            return false;
        }
        synchronized (this) {
            return blocksCommand(request) || releasing.conflictsWith(request);
        }
    }

    /** Like {@link #blocks}, for the apply thread, which sees the writes of its own batch. */
    public synchronized boolean blocksCommand(Footprint command) {
        return locks.conflictsWith(command) || expiring.conflictsWith(command);
    }

    public synchronized State stateOf(UUID id) {
        if (commits.containsKey(id)) {
            return State.COMMITTED;
        }
        return parts.containsKey(id) ? State.PENDING : State.ABSENT;
    }

    public synchronized @Nullable PreparedPart part(UUID id) {
        return parts.get(id);
    }

    public synchronized List<PreparedPart> parts() {
        return List.copyOf(parts.values());
    }

    /** Returns the leases to which intents attach keys. */
    public Set<Bytes> attachingLeases() {
        List<PreparedPart> unwritten;
        synchronized (this) {
            unwritten = new ArrayList<>(parts.values());
            unwritten.addAll(released);
        }
        return unwritten.stream()
                .flatMap(part -> part.command().attachedKeys().keySet().stream())
                .collect(Collectors.toSet());
    }

    /** Returns the ended leases that have a key whose deletion a lock delays. */
    public synchronized Set<Bytes> deferredLeases() {
        Set<Bytes> leaseIds = new HashSet<>();
        for (KeyExpiry expiry : deferredExpiries.values()) {
            if (expiry instanceof KeyExpiry.Attached(Bytes leaseId)) {
                leaseIds.add(leaseId);
            }
        }
        return leaseIds;
    }

    /** Returns the commits that a participant may not have finished yet. */
    public synchronized List<Command.Decide> commits() {
        return List.copyOf(commits.values());
    }

    /**
     * Adds an action that follows each batch that has released locks. It runs on the apply thread
     * and must not block.
     */
    public void addReleaseListener(Runnable action) {
        releaseListeners.add(action);
    }

    public void removeReleaseListener(Runnable action) {
        releaseListeners.remove(action);
    }

    /**
     * Counts the increments that have finished while another one of the same key was prepared. That
     * one may have committed first, in which case the stored sum is in no serial order. The count
     * changes before such a sum can be read.
     */
    public long overtakingFinishes() {
        return overtakingFinishes.get();
    }

    /** Starts to guard a read of several keys. The caller must close the guard. */
    public synchronized ReadGuard guard(Footprint read) {
        ReadGuard guard = new ReadGuard(read, blocks(read));
        guards.add(guard);
        return guard;
    }

    /**
     * Detects intents during a read. Such an intent may have committed in its anchor region, and
     * the read could then contain a later write without it.
     */
    public final class ReadGuard implements AutoCloseable {
        private final Footprint read;
        private volatile boolean blocked;

        private ReadGuard(Footprint read, boolean blocked) {
            this.read = read;
            this.blocked = blocked;
        }

        /**
         * Throws {@link BlockedException} if any of the keys has had an intent since the guard
         * began.
         */
        public void check() {
            if (blocked) {
                throw new BlockedException(RejectionReason.KEY_LOCKED);
            }
        }

        @Override
        public void close() {
            synchronized (TransactionTable.this) {
                guards.remove(this);
            }
        }
    }

    public synchronized void add(PreparedPart part) {
        hasLocks = true;
        parts.put(part.command().id(), part);
        locks.add(part.footprint());
        for (ReadGuard guard : guards) {
            if (!guard.blocked && locks.conflictsWith(guard.read)) {
                guard.blocked = true;
            }
        }
        changes.add(records.part(part.command().id(), part));
    }

    /**
     * Releases a part's locks, and returns the deferred expiries that no lock delays any longer.
     */
    public synchronized List<ExpiryEntry> remove(PreparedPart part) {
        parts.remove(part.command().id());
        locks.remove(part.footprint());
        if (part.footprint().incrementedKeys().stream().anyMatch(locks::isIncremented)) {
            overtakingFinishes.incrementAndGet();
        }
        releasing.add(part.footprint());
        released.add(part);
        changes.add(records.part(part.command().id(), null));
        return deferredExpiries.isEmpty() ? List.of() : takeUnlockedExpiries(part.command());
    }

    private List<ExpiryEntry> takeUnlockedExpiries(Command.Prepare part) {
        Set<Bytes> keys = new TreeSet<>(part.keys());
        for (KeyRange range : part.ranges()) {
            deferredExpiries.tailMap(range.startInclusive()).keySet().stream()
                    .takeWhile(range::contains)
                    .forEach(keys::add);
        }
        List<ExpiryEntry> unlocked = new ArrayList<>();
        for (Bytes key : keys) {
            KeyExpiry expiry = deferredExpiries.get(key);
            Footprint deletion = Footprint.writing(key);
            if (expiry != null && !locks.conflictsWith(deletion)) {
                deferredExpiries.remove(key);
                expiring.remove(deletion);
                releasing.add(deletion);
                changes.add(records.deferredExpiry(key, null));
                unlocked.add(new ExpiryEntry(key, expiry));
            }
        }
        return unlocked;
    }

    /** Records that a locked key is due to expire. The key accepts no new locks. */
    public synchronized void deferExpiry(Bytes key, KeyExpiry expiry) {
        if (deferredExpiries.put(key, expiry) == null) {
            expiring.add(Footprint.writing(key));
        }
        changes.add(records.deferredExpiry(key, expiry));
    }

    public synchronized void addCommit(Command.Decide decision) {
        commits.put(decision.id(), decision);
        changes.add(records.commit(decision.id(), decision));
    }

    public synchronized void removeCommit(UUID id) {
        if (commits.remove(id) != null) {
            changes.add(records.commit(id, null));
        }
    }

    /** Returns whether the table has changes that storage does not have yet. */
    public boolean isDirty() {
        return !changes.isEmpty();
    }

    /** Adds the changes to the batch that has caused them. */
    public void writeTo(StorageBatch batch) {
        if (isDirty()) {
            batch.writeRegionState(changes);
        }
    }

    /** Publishes the releases of a batch after its commit. */
    public void committed() {
        if (isDirty()) {
            changes = new WriteSet();
        }
        if (!released.isEmpty()) {
            synchronized (this) {
                released.clear();
                releasing.clear();
                hasLocks = !parts.isEmpty();
            }
            releaseListeners.forEach(Runnable::run);
        }
    }
}
