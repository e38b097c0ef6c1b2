package io.flaredb.etcd.watch;

import com.google.protobuf.CodedOutputStream;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.WatchResponse;
import java.util.ArrayList;
import java.util.List;

/** Collects the events of one watcher until they form complete revisions or fragments. */
final class EventBuffer {
    /** etcd fragments at 2 MiB. The difference is for the other fields of a response. */
    private static final int FRAGMENT_BYTES = (2 << 20) - 64;

    private List<Event> events = new ArrayList<>();
    private long memoryBytes;

    boolean isEmpty() {
        return events.isEmpty();
    }

    long memoryBytes() {
        return memoryBytes;
    }

    long firstRevision() {
        return events.getFirst().getKv().getModRevision();
    }

    void add(List<Event> more) {
        events.addAll(more);
        memoryBytes += EventSlice.memoryOf(more);
    }

    /** Discards the events after a revision, and returns whether there were any. */
    boolean truncateAfter(long revision) {
        int count = events.size();
        while (!events.isEmpty() && events.getLast().getKv().getModRevision() > revision) {
            memoryBytes -= EventSlice.memoryOf(events.removeLast());
        }
        return events.size() < count;
    }

    /** Removes a full fragment, which never has the last event. Returns none if there is none. */
    List<Event> takeFragment() {
        long sizeBytes = 0;
        for (int i = 0; i < events.size(); i++) {
            sizeBytes +=
                    CodedOutputStream.computeMessageSize(
                            WatchResponse.EVENTS_FIELD_NUMBER, events.get(i));
            if (i > 0 && sizeBytes >= FRAGMENT_BYTES) {
                List<Event> fragment = List.copyOf(events.subList(0, i));
                events.subList(0, i).clear();
                memoryBytes -= EventSlice.memoryOf(fragment);
                return fragment;
            }
        }
        return List.of();
    }

    List<Event> takeAll() {
        List<Event> all = events;
        events = new ArrayList<>();
        memoryBytes = 0;
        return all;
    }
}
