package io.flaredb.storage.buffer;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.util.AbstractList;
import java.util.Arrays;
import java.util.Map;

/**
 * Some of {@link EntryArena}, by column family and in the order of their keys. Each element is made
 * anew whenever it is asked for. Immutable.
 */
public final class SortedRun extends AbstractList<Mutation> {
    private final EntryArena records;
    private final int[] places;

    /** The same places. What need not go by keys goes by these: memory is read ahead then. */
    private final int[] ascending;

    /**
     * @param places in any order; the array is taken over
     */
    SortedRun(EntryArena records, int[] places) {
        Arrays.sort(places);
        this.ascending = places.clone();
        KeySorter.sort(records, places);
        this.records = records;
        this.places = places;
    }

    @Override
    public Mutation get(int index) {
        return records.change(places[index]);
    }

    @Override
    public int size() {
        return places.length;
    }

    /** The same records, quicker to go through. */
    public Iterable<Mutation> inAnyOrder() {
        return () -> Arrays.stream(ascending).mapToObj(records::change).iterator();
    }

    /** As {@link WriteBatchEncoder#of}. */
    public byte[] asBatch(Map<ColumnFamily, Integer> ids) {
        return WriteBatchEncoder.of(records, places, ascending, ids);
    }
}
