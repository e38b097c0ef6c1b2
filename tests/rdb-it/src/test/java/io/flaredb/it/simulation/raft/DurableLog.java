package io.flaredb.it.simulation.raft;

import io.flaredb.raft.RaftPeer;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * A replica's log and snapshot position. It writes through to the real Raft log, which the store
 * also inspects.
 */
final class DurableLog {
    static final long UNKNOWN_TERM = -1;

    private final RaftLog stored;
    private final List<RaftRecord> entries = new ArrayList<>();
    private RaftRecord snapshot;

    DurableLog(RaftLog stored, List<RaftPeer> initialVoters) {
        this.stored = stored;
        this.snapshot = new RaftRecord(0, 0, new Voters(initialVoters, List.of()));
        for (long index = stored.firstIndex(); index <= stored.lastIndex(); index++) {
            entries.add(RaftRecord.decodeEntry(Objects.requireNonNull(stored.read(index))));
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
        return stored.firstIndex();
    }

    long lastIndex() {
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
        for (long each : stored.configurations().reversed()) {
            if (each <= index && each > snapshot.index()) {
                return get(each);
            }
        }
        return snapshot;
    }

    Voters voters() {
        return configurationAt(lastIndex()).voters();
    }

    /** Appends entries, and replaces those with the same or a higher index. */
    void append(List<RaftRecord> added) {
        long first = added.getFirst().index();
        entries.subList((int) (first - firstIndex()), entries.size()).clear();
        stored.truncateSuffix(first - 1);
        stored.append(
                first,
                added.stream()
                        .map(each -> new RaftLog.Entry(each.encodeEntry(), each.isConfiguration()))
                        .toList());
        entries.addAll(added);
    }

    /** Saves a local snapshot, and keeps the entries since the previous one. */
    void compact(RaftRecord next) {
        stored.saveSnapshot(next.encodeSnapshot());
        entries.removeIf(entry -> entry.index() <= snapshot.index());
        stored.truncatePrefix(snapshot.index() + 1);
        snapshot = next;
    }

    /** Continues after a stored snapshot, and discards the entries if they do not lead to it. */
    void continueAfter(RaftRecord installed) {
        snapshot = installed;
        if (lastIndex() < installed.index() || termAt(installed.index()) != installed.term()) {
            entries.clear();
            stored.reset(installed.index() + 1);
        }
    }
}
