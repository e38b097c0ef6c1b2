package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.ClientRequestId;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * What a {@link SessionTable} should do, its bounds included, said with plain maps. What it has
 * forgotten when is part of what all replicas agree on, also those of other releases.
 */
final class ModelSessionTable {
    private static final int WINDOW = 8_192;
    private static final long MAX_BYTES = 32L << 20;
    private static final long OVERHEAD_BYTES = 80;

    private final Map<SessionId, Writes> sessions = new LinkedHashMap<>(); // idle first
    private long clock;
    private long rememberedFrom;

    /** What can be seen of a session. */
    record Known(
            SessionId id, long lowest, long lastPlace, long bytes, Map<Long, Bytes> outcomes) {}

    private static final class Writes {
        final TreeMap<Long, Bytes> outcomes = new TreeMap<>();
        long lowest = 1;
        long lastActive;
        long lastPlace;

        void forgetBelow(long sequence) {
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

    long rememberedFrom() {
        return rememberedFrom;
    }

    List<Known> known() {
        return sessions.entrySet().stream()
                .map(entry -> {
                    Writes writes = entry.getValue();
                    return new Known(
                            entry.getKey(),
                            writes.lowest,
                            writes.lastPlace,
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

    void tick(long now) {
        clock = Math.max(clock, now);
    }

    @Nullable DedupResult find(ClientRequestId id) {
        Writes writes = sessions.get(SessionId.of(id));
        if (writes == null
                ? id.sessionStartMillis() < rememberedFrom
                : id.sequence() < writes.lowest) {
            return new DedupResult.Expired(rememberedFrom);
        }
        Bytes outcome = writes == null ? null : writes.outcomes.get(id.sequence());
        if (outcome == null) {
            return null;
        }
        return outcome.equals(Bytes.wrap(ResultCodec.fenced()))
                ? new DedupResult.Fenced()
                : new DedupResult.Duplicate(ResultCodec.decode(outcome.unsafeArray()));
    }

    void touch(ClientRequestId id, long place) {
        Writes writes = sessions.remove(SessionId.of(id));
        if (writes != null) {
            writes.forgetBelow(id.lowestInFlight());
            writes.lastActive = clock;
            writes.lastPlace = place;
            sessions.put(SessionId.of(id), writes);
        }
    }

    void remember(ClientRequestId id, long place, byte[] outcome) {
        Writes writes = sessions.computeIfAbsent(SessionId.of(id), any -> new Writes());
        writes.outcomes.put(id.sequence(), Bytes.wrap(outcome));
        writes.forgetBelow(id.sequence() - WINDOW + 1);
        touch(id, place);
        while (sessions.size() > 1 && bytes() > MAX_BYTES) {
            forget(sessions.keySet().iterator().next());
        }
        while (writes.outcomes.size() > 1 && bytes() > MAX_BYTES) {
            writes.forgetBelow(writes.outcomes.firstKey() + 1);
        }
    }

    private long bytes() {
        return sessions.values().stream().mapToLong(Writes::bytes).sum();
    }

    void forgetIdle(long before) {
        List.copyOf(sessions.entrySet()).stream()
                .takeWhile(entry -> entry.getValue().lastActive < before)
                .forEach(entry -> forget(entry.getKey()));
    }

    private void forget(SessionId id) {
        sessions.remove(id);
        rememberedFrom = Math.max(rememberedFrom, id.startMillis() + 1);
    }
}
