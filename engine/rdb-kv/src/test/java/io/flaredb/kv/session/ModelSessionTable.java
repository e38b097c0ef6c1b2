package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.ResultCodec;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A reference model of {@link SessionTable}, including its limits. All replicas must expire the
 * same records at the same index, even if they run different releases.
 */
final class ModelSessionTable {
    private static final int WINDOW = 8_192;
    private static final long MAX_BYTES = 32L << 20;
    private static final long OVERHEAD_BYTES = 80;

    private final Map<SessionId, Writes> sessions = new LinkedHashMap<>(); // LRU order
    private long clock;
    private long retainedFrom;

    /** The observable state of a session. */
    record Known(
            SessionId id, long lowest, long lastPosition, long bytes, Map<Long, Bytes> outcomes) {}

    private static final class Writes {
        final TreeMap<Long, Bytes> outcomes = new TreeMap<>();
        long lowest = 1;
        long lastActive;
        long lastPosition;

        void expireBelow(long sequence) {
            lowest = Math.max(lowest, sequence);
            outcomes.headMap(lowest).clear();
        }

        long bytes() {
            long bytes = 0;
            for (Bytes outcome : outcomes.values()) {
                bytes += OVERHEAD_BYTES + outcome.size();
            }
            return bytes;
        }
    }

    long retainedFrom() {
        return retainedFrom;
    }

    List<Known> known() {
        return sessions.entrySet().stream()
                .map(entry -> {
                    Writes writes = entry.getValue();
                    return new Known(
                            entry.getKey(),
                            writes.lowest,
                            writes.lastPosition,
                            writes.bytes(),
                            writes.outcomes);
                })
                .toList();
    }

    Map<SessionId, Map<Long, Bytes>> outcomes() {
        Map<SessionId, Map<Long, Bytes>> all = new HashMap<>();
        sessions.forEach((id, writes) -> all.put(id, writes.outcomes));
        return all;
    }

    void advanceClock(long now) {
        clock = Math.max(clock, now);
    }

    @Nullable DedupResult find(ClientRequestId id) {
        Writes writes = sessions.get(SessionId.of(id));
        if (writes == null
                ? id.sessionStartMillis() < retainedFrom
                : id.sequence() < writes.lowest) {
            return new DedupResult.Expired(retainedFrom);
        }
        Bytes outcome = writes == null ? null : writes.outcomes.get(id.sequence());
        if (outcome == null) {
            return null;
        }
        return outcome.equals(Bytes.wrap(ResultCodec.fenced()))
                ? new DedupResult.Fenced()
                : new DedupResult.Duplicate(ResultCodec.decode(outcome.unsafeArray()));
    }

    void touch(ClientRequestId id, long position) {
        Writes writes = sessions.remove(SessionId.of(id));
        if (writes != null) {
            writes.expireBelow(id.lowestInFlight());
            writes.lastActive = clock;
            writes.lastPosition = position;
            sessions.put(SessionId.of(id), writes);
        }
    }

    void record(ClientRequestId id, long position, byte[] outcome) {
        Writes writes = sessions.computeIfAbsent(SessionId.of(id), any -> new Writes());
        writes.outcomes.put(id.sequence(), Bytes.wrap(outcome));
        writes.expireBelow(id.sequence() - WINDOW + 1);
        touch(id, position);
        while (sessions.size() > 1 && bytes() > MAX_BYTES) {
            evict(sessions.keySet().iterator().next());
        }
        while (writes.outcomes.size() > 1 && bytes() > MAX_BYTES) {
            writes.expireBelow(writes.outcomes.firstKey() + 1);
        }
    }

    private long bytes() {
        return sessions.values().stream().mapToLong(Writes::bytes).sum();
    }

    void expireIdle(long before) {
        List.copyOf(sessions.entrySet()).stream()
                .takeWhile(entry -> entry.getValue().lastActive < before)
                .forEach(entry -> evict(entry.getKey()));
    }

    private void evict(SessionId id) {
        sessions.remove(id);
        retainedFrom = Math.max(retainedFrom, id.startMillis() + 1);
    }
}
