package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import java.util.List;

/**
 * Consecutive events in the form in which one watcher receives them.
 *
 * @param next the position at which the watcher continues
 */
record EventSlice(List<Event> events, ChangePosition next) {
    /** Covers the objects of a decoded event. */
    private static final int EVENT_OVERHEAD_BYTES = 160;

    static long memoryOf(Event event) {
        return EVENT_OVERHEAD_BYTES + (long) event.getSerializedSize();
    }

    static long memoryOf(List<Event> events) {
        long sizeBytes = 0;
        for (Event event : events) {
            sizeBytes += memoryOf(event);
        }
        return sizeBytes;
    }

    static ChangePosition nextOf(HistoryPage page) {
        return new ChangePosition(page.getNextRevision(), page.getNextOrdinal());
    }
}
