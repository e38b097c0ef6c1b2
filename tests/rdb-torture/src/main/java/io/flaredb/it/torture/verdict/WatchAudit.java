package io.flaredb.it.torture.verdict;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Compares the events of watchers with the history of the watched keys. Thread-safe.
 *
 * <p>Each key has one writer, which abandons the key after an unknown outcome. The history of a key
 * is therefore an exact sequence, of which only the end may be uncertain. A watcher must receive a
 * contiguous part of that sequence. It may skip changes only at a resync, and the state that it
 * then receives must be one that the key had at that time. A resync must have a cause; see {@link
 * #unexplainedResyncs}.
 *
 * <p>All times are nanoseconds on one monotonic clock.
 */
public final class WatchAudit {
    /** The version of a put whose outcome is unknown. It matches every version. */
    public static final long UNKNOWN_VERSION = -1;

    private static final long NEVER = Long.MAX_VALUE;

    /** The types of change. */
    public enum Type {
        PUT,
        DELETE,
        EXPIRE
    }

    /**
     * A change of a key.
     *
     * @param version the new version for a put, otherwise the version that the key had
     * @param value unique for each put, otherwise empty
     */
    public record Change(Type type, long version, Bytes value) {
        public static Change put(long version, Bytes value) {
            return new Change(Type.PUT, version, value);
        }

        public static Change delete(long version) {
            return new Change(Type.DELETE, version, Bytes.EMPTY);
        }

        public static Change expire(long version) {
            return new Change(Type.EXPIRE, version, Bytes.EMPTY);
        }

        private boolean matches(Change event) {
            return type == event.type
                    && value.equals(event.value)
                    && (version == UNKNOWN_VERSION || version == event.version);
        }

        @Override
        public String toString() {
            return type + " of version " + version;
        }
    }

    /** A time in which a full disk or a wrong clock allows a store to trim its history early. */
    public record EarlyTrim(long from, long until) {}

    /** A change that took effect between two times, or possibly never if it is not certain. */
    private record Entry(Change change, long from, long until, boolean certain) {}

    /** An event, and the number of starts and resyncs that preceded it. */
    private record Event(Change change, boolean initial, int baselines) {}

    /** The start of a watch or a resync: a point between two times from which events continue. */
    private static final class Baseline {
        final KeyRange range;
        final boolean withState;
        final long from;
        long until = NEVER;
        long reportedAt; // of a resync

        Baseline(KeyRange range, boolean withState, long from) {
            this.range = range;
            this.withState = withState;
            this.from = from;
        }
    }

    @GuardedBy("this")
    private final Map<Bytes, List<Entry>> histories = new TreeMap<>();

    @GuardedBy("this")
    private final List<WatcherLog> watchers = new ArrayList<>();

    /** Records an acknowledged write. */
    public void recordAcknowledged(Bytes key, Change change, long start, long end) {
        add(key, new Entry(change, start, end, true));
    }

    /** Records a change that must take effect at some time after {@code start}: an expiry. */
    public void recordEventual(Bytes key, Change change, long start) {
        add(key, new Entry(change, start, NEVER, true));
    }

    /** Records a change that may never take effect. Only such changes may follow it. */
    public void recordUnknown(Bytes key, Change change, long start) {
        add(key, new Entry(change, start, NEVER, false));
    }

    private synchronized void add(Bytes key, Entry entry) {
        histories.computeIfAbsent(key, _ -> new ArrayList<>()).add(entry);
    }

    /**
     * Adds a watcher. Call it before the watch starts.
     *
     * @param withState whether the watch starts with the current state
     */
    public synchronized WatcherLog addWatcher(
            String name, KeyRange range, boolean withState, long now) {
        WatcherLog log = new WatcherLog(name, new Baseline(range, withState, now));
        watchers.add(log);
        return log;
    }

    /** Returns the number of events that all watchers have recorded. */
    public synchronized long events() {
        return watchers.stream().mapToLong(WatcherLog::eventCount).sum();
    }

    /** Returns the number of resyncs that all watchers have recorded. */
    public synchronized long resyncs() {
        return watchers.stream().mapToLong(WatcherLog::resyncCount).sum();
    }

    /**
     * Returns the first mismatch of each watcher and key. Call it after the writers have stopped. A
     * watcher that has not been closed must have received every certain change.
     */
    public synchronized List<String> mismatches() {
        List<String> found = new ArrayList<>();
        for (WatcherLog watcher : watchers) {
            watcher.check(histories, found);
        }
        return found;
    }

    /**
     * Returns the resyncs that have no documented cause. The watcher's position must be older than
     * the history's age, or precede the end of an early trim. The workload has no other cause: it
     * does not reach the history's size, deletes only small ranges, and recovers no region.
     */
    public synchronized List<String> unexplainedResyncs(long historyAge, List<EarlyTrim> trims) {
        List<String> found = new ArrayList<>();
        for (WatcherLog watcher : watchers) {
            watcher.checkResyncs(histories, historyAge, trims, found);
        }
        return found;
    }

    /** The events of one watcher, including those after it resumed from a cursor. Thread-safe. */
    public static final class WatcherLog {
        private final String name;
        private final KeyRange range;

        @GuardedBy("this")
        private final List<Baseline> baselines = new ArrayList<>();

        @GuardedBy("this")
        private final Map<Bytes, List<Event>> events = new HashMap<>();

        @GuardedBy("this")
        private boolean closed;

        private WatcherLog(String name, Baseline start) {
            this.name = name;
            this.range = start.range;
            baselines.add(start);
        }

        /** Records that the watch is established. Without initial state, it has started by now. */
        public synchronized void recordEstablished(long now) {
            Baseline start = baselines.getFirst();
            if (!start.withState) {
                start.until = Math.min(start.until, now);
            }
        }

        /**
         * Records an event.
         *
         * @param initial whether the event is part of the initial state or of a resync
         */
        public synchronized void recordEvent(Bytes key, Change change, boolean initial) {
            events.computeIfAbsent(key, _ -> new ArrayList<>())
                    .add(new Event(change, initial, baselines.size()));
        }

        public synchronized void recordResync(KeyRange resynced, long now) {
            Baseline resync = new Baseline(resynced, true, baselines.getFirst().from);
            resync.reportedAt = now;
            baselines.add(resync);
        }

        /** Records that the initial state and all resyncs so far are complete. */
        public synchronized void recordSynced(long now) {
            for (Baseline baseline : baselines) {
                if (baseline.withState) {
                    baseline.until = Math.min(baseline.until, now);
                }
            }
        }

        /** Records that the watcher has stopped, so it need not receive further changes. */
        public synchronized void recordClosed() {
            closed = true;
        }

        private synchronized long eventCount() {
            return events.values().stream().mapToLong(List::size).sum();
        }

        private synchronized long resyncCount() {
            return baselines.size() - 1L;
        }

        private synchronized void check(Map<Bytes, List<Entry>> histories, List<String> found) {
            for (Bytes key : events.keySet()) {
                if (!range.contains(key) || !histories.containsKey(key)) {
                    found.add(describe(key, "the key is outside the range or was never written"));
                }
            }
            for (Map.Entry<Bytes, List<Entry>> history : histories.entrySet()) {
                Bytes key = history.getKey();
                if (range.contains(key)) {
                    new Replay(key, history.getValue(), baselines)
                            .run(events.getOrDefault(key, List.of()), closed)
                            .ifPresent(mismatch -> found.add(describe(key, mismatch)));
                }
            }
        }

        private synchronized void checkResyncs(
                Map<Bytes, List<Entry>> histories,
                long historyAge,
                List<EarlyTrim> trims,
                List<String> found) {
            for (int i = 1; i < baselines.size(); i++) {
                long now = baselines.get(i).reportedAt;
                long position = positionTimeBefore(i, histories);
                if (now - position < historyAge
                        && trims.stream()
                                .noneMatch(trim -> trim.from <= now && position <= trim.until)) {
                    found.add(
                            "%s: resync of %s at %.1f s without a cause; its position was at most %.1f s old"
                                    .formatted(
                                            name,
                                            baselines.get(i).range,
                                            now / 1e9,
                                            (now - position) / 1e9));
                }
            }
        }

        /**
         * Returns a time that precedes every change that a resync has skipped: the start of the
         * last write that the watcher had received from that region.
         */
        private synchronized long positionTimeBefore(
                int resync, Map<Bytes, List<Entry>> histories) {
            Baseline baseline = baselines.get(resync);
            long time = baseline.from;
            for (Map.Entry<Bytes, List<Event>> ofKey : events.entrySet()) {
                List<Event> earlier =
                        ofKey.getValue().stream()
                                .filter(event -> event.baselines <= resync)
                                .toList();
                if (baseline.range.contains(ofKey.getKey()) && !earlier.isEmpty()) {
                    long written =
                            histories.getOrDefault(ofKey.getKey(), List.of()).stream()
                                    .filter(entry -> entry.change.matches(earlier.getLast().change))
                                    .mapToLong(Entry::from)
                                    .min()
                                    .orElse(time);
                    time = Math.max(time, written);
                }
            }
            return time;
        }

        private String describe(Bytes key, String mismatch) {
            return "%s, key %s: %s".formatted(name, key, mismatch);
        }
    }

    /**
     * Follows one watcher through the history of one key. A position is the number of changes that
     * precede the watcher. After a baseline, several positions can be possible.
     */
    private static final class Replay {
        private final Bytes key;
        private final List<Entry> history;
        private final List<Baseline> baselines;
        private int appliedBaselines;

        /** The positions from which the next live event may continue. */
        private BitSet positions = new BitSet();

        /** The positions whose state the next initial event may report. */
        private BitSet statePositions = new BitSet();

        /** Whether the watcher has been told that the current state is complete. */
        private boolean synced = true;

        private int lowestPosition;

        Replay(Bytes key, List<Entry> history, List<Baseline> baselines) {
            this.key = key;
            this.history = history;
            this.baselines = baselines;
        }

        Optional<String> run(List<Event> events, boolean closed) {
            for (Event event : events) {
                applyBaselines(event.baselines);
                Optional<String> mismatch = apply(event);
                if (mismatch.isPresent()) {
                    return mismatch;
                }
            }
            applyBaselines(baselines.size());
            return (closed ? hasState() : isComplete())
                    ? Optional.empty()
                    : Optional.of("did not receive " + expected());
        }

        private void applyBaselines(int count) {
            for (; appliedBaselines < count; appliedBaselines++) {
                Baseline baseline = baselines.get(appliedBaselines);
                if (baseline.range.contains(key)) {
                    apply(baseline);
                }
            }
        }

        private void apply(Baseline baseline) {
            positions = new BitSet();
            statePositions = new BitSet();
            synced = baseline.until != NEVER;
            for (int p = lowestPosition; p <= history.size(); p++) {
                boolean recentEnough = p == history.size() || history.get(p).until > baseline.from;
                boolean started = p == 0 || history.get(p - 1).from < baseline.until;
                if (recentEnough && started) {
                    boolean exists = p > 0 && history.get(p - 1).change.type == Type.PUT;
                    (baseline.withState && exists ? statePositions : positions).set(p);
                }
            }
        }

        private Optional<String> apply(Event event) {
            int index =
                    IntStream.concat(
                                    positions.stream().filter(p -> p < history.size()),
                                    IntStream.range(0, history.size()))
                            .filter(i -> history.get(i).change.matches(event.change))
                            .findFirst()
                            .orElse(-1);
            if (index < 0) {
                return Optional.of("received %s, which was not written".formatted(event.change));
            }
            if (event.initial ? !statePositions.get(index + 1) : !positions.get(index)) {
                return Optional.of(
                        "received %s%s, but expected %s"
                                .formatted(
                                        event.change,
                                        event.initial ? " as current state" : "",
                                        expected()));
            }
            lowestPosition = index + 1;
            statePositions.clear();
            positions.clear();
            positions.set(lowestPosition);
            return Optional.empty();
        }

        private boolean hasState() {
            return !synced || !positions.isEmpty();
        }

        private boolean isComplete() {
            int last = positions.length() - 1;
            return last == history.size() || (last >= 0 && !history.get(last).certain);
        }

        private String expected() {
            if (!statePositions.isEmpty()) {
                return history.get(statePositions.nextSetBit(0) - 1).change + " as current state";
            }
            int next = positions.length() - 1;
            return next >= 0 && next < history.size()
                    ? history.get(next).change.toString()
                    : "no further event";
        }
    }
}
