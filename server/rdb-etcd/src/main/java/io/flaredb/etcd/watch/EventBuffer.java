package io.flaredb.etcd.watch;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.WatchResponse;
import java.util.ArrayList;
import java.util.List;

/** Collects the events of one watcher until they form complete revisions or fragments. */
final class EventBuffer {
    /** etcd fragments at 2 MiB. The difference is for the other fields of a response. */
    private static final int FRAGMENT_BYTES = (2 << 20) - 64;

    private static final int MAX_DECODED_BYTES = 256 << 10;
    private static final int ENCODED_OVERHEAD_BYTES = 48;

    private List<Event> events = new ArrayList<>();
    private long memoryBytes;

    /** The events that precede {@link #events}. Encoded events need a fraction of the memory. */
    private List<ByteString> encoded = new ArrayList<>();

    private long encodedBytes;

    boolean isEmpty() {
        return events.isEmpty();
    }

    /** Returns the size of the events that are not encoded. */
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

    long encodedBytes() {
        return encodedBytes;
    }

    /** Encodes all events but the last if they are large. Returns whether they were. */
    boolean encodeIfLarge() {
        if (memoryBytes <= MAX_DECODED_BYTES || events.size() == 1) {
            return false;
        }
        List<Event> all = takeAll();
        add(List.of(all.removeLast()));
        all.forEach(this::encode);
        return true;
    }

    private void encode(Event event) {
        encoded.add(event.toByteString());
        encodedBytes += ENCODED_OVERHEAD_BYTES + (long) event.getSerializedSize();
    }

    List<ByteString> takeAllEncoded() {
        events.forEach(this::encode);
        List<ByteString> all = encoded;
        clear();
        return all;
    }

    void clear() {
        takeAll();
        encoded = new ArrayList<>();
        encodedBytes = 0;
    }

    List<Event> takeAll() {
        List<Event> all = events;
        events = new ArrayList<>();
        memoryBytes = 0;
        return all;
    }
}
