package io.flaredb.storage;

import java.util.AbstractList;
import java.util.Arrays;
import java.util.Map;

/**
 * Some of {@link PackedRecords}, by column family and in the order of their keys. Each element is
 * made anew whenever it is asked for. Immutable.
 */
final class SortedRecords extends AbstractList<RecordChange> {
    private final PackedRecords records;
    private final int[] places;

    /** The same places. What need not go by keys goes by these: memory is read ahead then. */
    private final int[] ascending;

    /**
     * @param places in any order; the array is taken over
     */
    SortedRecords(PackedRecords records, int[] places) {
        Arrays.sort(places);
        this.ascending = places.clone();
        KeyOrder.sort(records, places);
        this.records = records;
        this.places = places;
    }

    @Override
    public RecordChange get(int index) {
        return records.change(places[index]);
    }

    @Override
    public int size() {
        return places.length;
    }

    /** The same records, quicker to go through. */
    Iterable<RecordChange> inAnyOrder() {
        return () -> Arrays.stream(ascending).mapToObj(records::change).iterator();
    }

    /** As {@link BatchBytes#of}. */
    byte[] asBatch(Map<ColumnFamily, Integer> ids) {
        return BatchBytes.of(records, places, ascending, ids);
    }
}
