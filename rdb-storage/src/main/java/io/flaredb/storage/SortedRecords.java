package io.flaredb.storage;

import java.util.AbstractList;
import java.util.Map;

/**
 * Some of {@link PackedRecords}, by column family and in the order of their keys. Each element is
 * made anew whenever it is asked for. Immutable.
 */
final class SortedRecords extends AbstractList<RecordChange> {
    private final PackedRecords records;
    private final int[] places;

    /**
     * @param places in any order; the array is taken over
     */
    SortedRecords(PackedRecords records, int[] places) {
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

    /** As {@link BatchBytes#of}. */
    byte[] asBatch(Map<ColumnFamily, Integer> ids) {
        return BatchBytes.of(records, places, ids);
    }
}
