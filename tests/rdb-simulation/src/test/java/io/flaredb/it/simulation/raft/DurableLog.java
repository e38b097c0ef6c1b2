package io.flaredb.it.simulation.raft;

import io.flaredb.raft.RaftPeer;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;

/**
 * A replica's log and snapshot position. It writes to the real Raft log, which the store also
 * inspects. Only a leader has entries that are not stored yet.
 */
final class DurableLog {
    static final long UNKNOWN_TERM = -1;

    private final RaftLog stored;
    private final List<RaftRecord> entries = new ArrayList<>();
    private final NavigableMap<Long, RaftRecord> configurations = new TreeMap<>();
    private RaftRecord snapshot;

    DurableLog(RaftLog stored, List<RaftPeer> initialVoters) {
        this.stored = stored;
        this.snapshot = new RaftRecord(0, 0, new Voters(initialVoters, List.of()));
        for (long index = stored.firstIndex(); index <= stored.lastIndex(); index++) {
            add(RaftRecord.decodeEntry(Objects.requireNonNull(stored.read(index))));
        }
        byte[] header = stored.snapshot();
        if (header != null) {
            snapshot = RaftRecord.decodeSnapshot(header);
        }
    }

    long term() {
        return stored.hardState().term();
    }

    String vote() {
        return stored.hardState().vote();
    }

    void save(long term, String vote) {
        stored.save(new HardState(term, vote));
    }

    RaftRecord snapshot() {
        return snapshot;
    }

    long firstIndex() {
        return entries.isEmpty() ? stored.firstIndex() : entries.getFirst().index();
    }

    long lastIndex() {
        return firstIndex() + entries.size() - 1;
    }

    long storedIndex() {
        return stored.lastIndex();
    }

    RaftRecord get(long index) {
        return entries.get((int) (index - firstIndex()));
    }

    List<RaftRecord> from(long index, int limit) {
        int first = (int) (index - firstIndex());
        return List.copyOf(entries.subList(first, Math.min(entries.size(), first + limit)));
    }

    long termAt(long index) {
        if (index >= firstIndex() && index <= lastIndex()) {
            return get(index).term();
        }
        if (index == snapshot.index()) {
            return snapshot.term();
        }
        return index == 0 ? 0 : UNKNOWN_TERM;
    }

    /** Returns the record whose voters are in effect at an index. */
    RaftRecord configurationAt(long index) {
        var latest = configurations.floorEntry(index);
        return latest != null && latest.getKey() > snapshot.index() ? latest.getValue() : snapshot;
    }

    Voters voters() {
        return configurationAt(lastIndex()).voters();
    }

    /** Appends entries, and replaces those with the same or a higher index. */
    void append(List<RaftRecord> added) {
        long first = added.getFirst().index();
        entries.subList((int) (first - firstIndex()), entries.size()).clear();
        configurations.tailMap(first).clear();
        stored.truncateSuffix(first - 1);
        added.forEach(this::add);
        sync();
    }

    /** Appends an entry only in memory. */
    void add(RaftRecord entry) {
        entries.add(entry);
        if (entry.isConfiguration()) {
            configurations.put(entry.index(), entry);
        }
    }

    /** Stores the entries that are only in memory. */
    void sync() {
        long first = storedIndex() + 1;
        if (first <= lastIndex()) {
            stored.append(
                    first,
                    from(first, entries.size()).stream()
                            .map(each ->
                                    new RaftLog.Entry(each.encodeEntry(), each.isConfiguration()))
                            .toList());
        }
    }

    /** Saves a local snapshot, and keeps the entries since the previous one. */
    void compact(RaftRecord next) {
        stored.saveSnapshot(next.encodeSnapshot());
        sync(); // SOFAJRaft saves the snapshot without waiting for the log
        stored.truncatePrefix(snapshot.index() + 1);
        entries.removeIf(entry -> entry.index() <= snapshot.index());
        snapshot = next;
    }

    /** Continues after a stored snapshot, and discards the entries if they do not lead to it. */
    void continueAfter(RaftRecord installed) {
        snapshot = installed;
        if (lastIndex() < installed.index() || termAt(installed.index()) != installed.term()) {
            entries.clear();
            configurations.clear();
            stored.reset(installed.index() + 1);
        }
    }
}
