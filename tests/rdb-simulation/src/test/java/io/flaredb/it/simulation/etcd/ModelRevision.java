package io.flaredb.it.simulation.etcd;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeyValue;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One revision of the model.
 *
 * @param keys the keys that exist after it
 * @param events its changes in order, each with the previous entry
 */
record ModelRevision(long number, SortedMap<String, KeyValue> keys, List<Event> events) {
    static final ModelRevision FIRST = new ModelRevision(1, new TreeMap<>(), List.of());

    /** Returns whether the {@code key} and {@code range_end} of a request select a key. */
    static boolean selects(ByteString key, ByteString rangeEnd, ByteString candidate) {
        Comparator<ByteString> order = ByteString.unsignedLexicographicalComparator();
        return rangeEnd.isEmpty()
                ? candidate.equals(key)
                : order.compare(candidate, key) >= 0
                        && (rangeEnd.toStringUtf8().equals("\0")
                                || order.compare(candidate, rangeEnd) < 0);
    }

    List<KeyValue> select(ByteString key, ByteString rangeEnd) {
        return keys.values().stream()
                .filter(each -> selects(key, rangeEnd, each.getKey()))
                .toList();
    }

    List<ByteString> keysOfLease(long id) {
        return keys.values().stream()
                .filter(each -> each.getLease() == id)
                .map(KeyValue::getKey)
                .toList();
    }
}
