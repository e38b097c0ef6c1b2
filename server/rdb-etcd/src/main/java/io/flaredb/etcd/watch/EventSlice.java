package io.flaredb.etcd.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.server.watch.SharedPage;
import java.util.ArrayList;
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

    static List<SharedPage.Item<ChangePosition, Event>> itemsOf(HistoryPage page) {
        List<SharedPage.Item<ChangePosition, Event>> items = new ArrayList<>();
        for (int i = 0; i < page.getEventsCount(); i++) {
            Event event = page.getEvents(i);
            items.add(
                    new SharedPage.Item<>(
                            new ChangePosition(event.getKv().getModRevision(), page.getOrdinals(i)),
                            Bytes.wrap(event.getKv().getKey().toByteArray()),
                            event));
        }
        return items;
    }

    /** Includes the item's copy of the key. */
    static long memoryOfItem(SharedPage.Item<ChangePosition, Event> item) {
        return memoryOf(item.event()) + item.event().getKv().getKey().size();
    }

    static ChangePosition nextOf(HistoryPage page) {
        return new ChangePosition(page.getNextRevision(), page.getNextOrdinal());
    }
}
