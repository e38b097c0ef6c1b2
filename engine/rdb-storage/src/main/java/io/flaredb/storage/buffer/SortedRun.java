package io.flaredb.storage.buffer;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.util.AbstractList;
import java.util.Arrays;
import java.util.Map;

/**
 * An immutable view of entries in an {@link EntryArena}, sorted by column family and then by key.
 * Every access creates a new {@link Mutation}.
 */
public final class SortedRun extends AbstractList<Mutation> {
    private final EntryArena arena;
    private final int[] addresses;

    /** The same addresses in memory order, which is faster to read because the CPU can prefetch. */
    private final int[] ascending;

    /**
     * Sorts the entries.
     *
     * @param addresses in any order; this object takes ownership of the array
     */
    SortedRun(EntryArena arena, int[] addresses) {
        Arrays.sort(addresses);
        this.ascending = addresses.clone();
        KeySorter.sort(arena, addresses);
        this.arena = arena;
        this.addresses = addresses;
    }

    @Override
    public Mutation get(int index) {
        return arena.mutation(addresses[index]);
    }

    @Override
    public int size() {
        return addresses.length;
    }

    /** Returns the entries in memory order, which is faster to iterate. */
    public Iterable<Mutation> inAnyOrder() {
        return () -> Arrays.stream(ascending).mapToObj(arena::mutation).iterator();
    }

    /** Encodes the entries as a RocksDB write batch. See {@link WriteBatchEncoder#of}. */
    public byte[] asBatch(Map<ColumnFamily, Integer> ids) {
        return WriteBatchEncoder.of(arena, addresses, ascending, ids);
    }
}
