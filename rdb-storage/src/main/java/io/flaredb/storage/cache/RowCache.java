package io.flaredb.storage.cache;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.VarHandle;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Small records that were read, so that the next read of each is spared RocksDB: its search through
 * a memtable misses the processor's caches at every step. Outside the heap, where the collector
 * would copy each record that has been written; {@link CacheLayout} draws how they lie there.
 *
 * <p>What is read here is what RocksDB would answer, at every moment. Whoever changes records shuts
 * their sets before RocksDB has the change ({@link #shut}) and opens them with the new contents
 * afterwards ({@link #open}); meanwhile reads pass the cache by. Records that were in the write
 * buffer are only {@link #replace replaced}, since they were read there until now. Whoever brings a
 * record from RocksDB must have asked for a stamp before ({@link #stamp}): if its set was shut or
 * changed since then, or any records were replaced, it may be old and is dropped. A read holds only
 * if the set's state was the same before and after (a seqlock).
 *
 * <p>Any thread.
 */
public final class RowCache implements AutoCloseable {
    /** The stamp of a set that is shut. */
    static final long NO_STAMP = -1;

    // A state, from its lowest bit: one who changes slots; 24 bits of how many have the set shut;
    // whether some had it shut at the same time; how many changes there were.
    private static final long LOCKED = 1;
    private static final long SHUT = 1 << 1;
    private static final long SHUT_MASK = (1 << 25) - SHUT;
    private static final long CONTENDED = 1 << 25;
    private static final long CHANGE = 1 << 26;
    private static final long NOT_OPEN_MASK = CHANGE - 1;

    private static final int SPINS = 100;

    /** More than a processor waits for at the same time; together they fit its nearest cache. */
    private static final int FETCHED_AT_ONCE = 32;

    private static final VarHandle STATE = ValueLayout.JAVA_LONG.varHandle();

    private final Arena arena = Arena.ofShared();
    private final MemorySegment memory;
    private final CacheLayout slots;
    private final AtomicLong replacements = new AtomicLong(); // how often records were replaced

    @SuppressWarnings("UnusedVariable") // or the compiler would leave out what fetches
    private long fetched;

    private volatile boolean used; // whether anything was ever kept
    private volatile boolean closed;

    /**
     * @param bytes of memory, taken at once, at most 1 TiB; 0: nothing is ever kept
     */
    public RowCache(long bytes) {
        memory =
                arena.allocate(
                        bytes / CacheLayout.SET_BYTES * CacheLayout.SET_BYTES,
                        CacheLayout.CACHE_LINE_BYTES);
        slots = new CacheLayout(memory);
    }

    /** The stored record's first bytes; null: it is not here, or the cache is closed. */
    public byte @Nullable [] get(ColumnFamily family, byte[] key, int mostBytes) {
        if (isOutside(key)) {
            return null;
        }
        long hash = KeyHash.of(family, key);
        long set = slots.setOf(hash);
        long state = state(set);
        if ((state & NOT_OPEN_MASK) != 0) {
            return null;
        }
        int slot = slots.find(set, hash, family, key);
        if (slot == CacheLayout.NONE) {
            return null;
        }
        byte[] stored = slots.value(set, slot, key, mostBytes);
        VarHandle.loadLoadFence();
        return state(set) == state ? stored : null;
    }

    /** To be asked for before a record is read from RocksDB, for {@link #keep}. */
    public long stamp(ColumnFamily family, byte[] key) {
        if (isOutside(key)) {
            return NO_STAMP;
        }
        long state = state(slots.setOf(KeyHash.of(family, key)));
        return (state & NOT_OPEN_MASK) == 0 ? state | lastReplacement() : NO_STAMP;
    }

    /** In the bits of a state that are zero while a set is open. */
    private long lastReplacement() {
        return replacements.get() & NOT_OPEN_MASK;
    }

    /** Keeps what was read from RocksDB, in another record's place if need be. */
    public void keep(ColumnFamily family, byte[] key, byte[] stored, long stamp) {
        if (stamp == NO_STAMP || isOutside(key) || !fits(key, stored)) {
            return;
        }
        long hash = KeyHash.of(family, key);
        long set = slots.setOf(hash);
        long state = stamp & ~NOT_OPEN_MASK;
        if (!used) {
            used = true;
        }
        if (!STATE.compareAndSet(memory, set, state, state | LOCKED)) {
            return;
        }
        VarHandle.storeStoreFence();
        try {
            if (slots.find(set, hash, family, key) == CacheLayout.NONE) {
                int free = slots.free(set);
                int slot = free == CacheLayout.NONE ? slots.nextToGo(set) : free;
                slots.write(set, slot, hash, family, key, stored);
                VarHandle.fullFence(); // who replaces records counts first, then looks for this one
                if ((stamp & NOT_OPEN_MASK) != lastReplacement()) {
                    slots.empty(set, slot);
                }
            }
        } finally { // also if the caller's stack is full
            STATE.getAndAdd(memory, set, CHANGE - LOCKED);
        }
    }

    /** Before RocksDB has the changes. To be followed by {@link #open}, whatever happens. */
    public void shut(List<Mutation> changes) {
        for (Mutation change : changes) {
            if (!isOutside(change)) {
                shut(slots.setOf(hash(change)));
            }
        }
    }

    /**
     * After RocksDB has the changes.
     *
     * @param done false: it does not have them, or nobody knows
     */
    public void open(List<Mutation> changes, boolean done) {
        for (Mutation change : changes) {
            if (!isOutside(change)) {
                long hash = hash(change);
                long set = slots.setOf(hash);
                long state = lock(set);
                // Of two batches that may have had the same key nobody knows here which was first.
                put(set, hash, change, done && (state & CONTENDED) == 0);
                reopen(set);
            }
        }
    }

    /**
     * After RocksDB has the changes, instead of {@link #shut} and {@link #open}: where nobody has
     * asked for these records here since they were changed, nor does before this returns.
     */
    public void replace(Iterable<Mutation> changes) {
        replacements.incrementAndGet();
        if (!used) {
            return; // nobody reads from a replica that only follows
        }
        Mutation[] next = new Mutation[FETCHED_AT_ONCE];
        long[] hashes = new long[FETCHED_AT_ONCE];
        int count = 0;
        for (Mutation change : changes) { // each is made when it is asked for: only once
            if (!isOutside(change)) {
                next[count] = change;
                hashes[count++] = hash(change);
            }
            if (count == FETCHED_AT_ONCE) {
                replace(next, hashes, count);
                count = 0;
            }
        }
        replace(next, hashes, count);
    }

    /** Changes nothing, but how these records begin is quicker to {@link #get} just afterwards. */
    public void prefetch(ColumnFamily family, List<Bytes> keys) {
        if (used && !closed) {
            long[] hashes = new long[keys.size()];
            for (int i = 0; i < hashes.length; i++) {
                hashes[i] = KeyHash.of(family, keys.get(i).unsafeArray());
            }
            fetch(hashes, hashes.length, CacheLayout.CACHE_LINE_BYTES);
        }
    }

    /**
     * Makes the processor fetch what is needed: it waits for the memory of many records at the same
     * time, as long as what it does next does not depend on any.
     *
     * @param bytes of each slot, from its beginning
     */
    private void fetch(long[] hashes, int count, int bytes) {
        long touched = 0;
        for (int i = 0; i < count; i++) {
            touched += slots.touchTags(slots.setOf(hashes[i]));
        }
        for (int i = 0; i < count; i++) {
            touched += slots.touchSlot(slots.setOf(hashes[i]), hashes[i], bytes);
        }
        fetched = touched;
    }

    private void replace(Mutation[] changes, long[] hashes, int count) {
        fetch(hashes, count, CacheLayout.SLOT_BYTES);
        for (int i = 0; i < count; i++) {
            replace(changes[i], hashes[i]);
        }
    }

    private void replace(Mutation change, long hash) {
        long set = slots.setOf(hash);
        // Most are not here, and to lock a set takes longer than to look.
        if (find(set, hash, change) != CacheLayout.NONE) {
            long state = lock(set);
            put(set, hash, change, (state & NOT_OPEN_MASK) == 0);
            STATE.getAndAdd(memory, set, CHANGE - LOCKED);
        }
    }

    /** Only in the place of what was read: many records are written and never read. */
    private void put(long set, long hash, Mutation change, boolean known) {
        byte[] key = change.key().unsafeArray();
        byte[] stored = change.stored();
        int slot = find(set, hash, change);
        if (slot == CacheLayout.NONE) {
            return;
        }
        if (known && stored != null && fits(key, stored)) {
            slots.write(set, slot, hash, change.family(), key, stored);
        } else {
            slots.empty(set, slot);
        }
    }

    private int find(long set, long hash, Mutation change) {
        return slots.find(set, hash, change.family(), change.key().unsafeArray());
    }

    /** A write that may change any number of keys. */
    public interface BulkChange<X extends Exception> {
        void run() throws X;
    }

    /** Runs a bulk change. Reads bypass the cache meanwhile, and the cache is empty afterwards. */
    public <X extends Exception> void emptyAround(BulkChange<X> change) throws X {
        for (long set = 0; set < memory.byteSize() && !closed; set += CacheLayout.SET_BYTES) {
            shut(set);
        }
        try {
            change.run();
        } finally {
            for (long set = 0; set < memory.byteSize() && !closed; set += CacheLayout.SET_BYTES) {
                lock(set);
                slots.empty(set);
                reopen(set);
            }
        }
    }

    private void shut(long set) {
        long state;
        long shut;
        do {
            state = state(set);
            shut = (state + SHUT) | ((state & SHUT_MASK) == 0 ? 0 : CONTENDED);
        } while (!STATE.compareAndSet(memory, set, state, shut));
    }

    /** Never waits for long: between this and the unlocking there is nothing but a copy. */
    @SuppressWarnings("ThreadPriorityCheck") // it yields only after it has spun in vain
    private long lock(long set) {
        for (int spins = 0; ; spins++) {
            long state = state(set);
            if ((state & LOCKED) == 0 && STATE.compareAndSet(memory, set, state, state | LOCKED)) {
                VarHandle.storeStoreFence();
                return state;
            }
            if (spins < SPINS) {
                Thread.onSpinWait();
            } else {
                Thread.yield(); // the thread that has it may not be running
            }
        }
    }

    /** Undoes {@link #lock} and one {@link #shut(long)}. */
    private void reopen(long set) {
        long state;
        long opened;
        do {
            state = state(set);
            opened = state - LOCKED - SHUT + CHANGE;
            if ((opened & SHUT_MASK) == 0) {
                opened &= ~CONTENDED;
            }
        } while (!STATE.compareAndSet(memory, set, state, opened));
    }

    private static long hash(Mutation change) {
        return KeyHash.of(change.family(), change.key().unsafeArray());
    }

    private boolean isOutside(Mutation change) {
        return !change.family().isKeyedByUserKey() || isOutside(change.key().unsafeArray());
    }

    private boolean isOutside(byte[] key) {
        return closed || key.length > CacheLayout.LARGEST_BYTES || memory.byteSize() == 0;
    }

    private static boolean fits(byte[] key, byte[] stored) {
        return key.length + stored.length <= CacheLayout.LARGEST_BYTES;
    }

    private long state(long set) {
        return (long) STATE.getVolatile(memory, set);
    }

    /** Gives the memory back. What is read or changed at the same time may fail. */
    @Override
    public void close() {
        if (!closed) {
            closed = true;
            arena.close();
        }
    }
}
