package io.flaredb.server.history;

import io.flaredb.kv.apply.KvChange;

/**
 * A change with its position in the history of a region.
 *
 * @param ordinal the number of earlier changes of the same log entry
 * @param lastOfEntry whether the log entry has no later change
 */
public record HistoryEvent(KvChange change, int ordinal, boolean lastOfEntry) {
    /** The approximate heap size of an event and its change, without the key and the value. */
    private static final long OVERHEAD_BYTES = 160;

    /** Returns the position from which a watcher receives this event. */
    public HistoryPosition before() {
        return new HistoryPosition(change.logIndex(), ordinal);
    }

    /**
     * Returns the position from which a watcher receives the following events. After the last
     * change of an entry, it does not refer to that entry, so it outlasts a restart of the replica.
     */
    public HistoryPosition after() {
        return lastOfEntry
                ? HistoryPosition.afterEntry(change.logIndex())
                : new HistoryPosition(change.logIndex(), ordinal + 1);
    }

    /** Returns the approximate heap size in bytes. */
    long sizeBytes() {
        return OVERHEAD_BYTES
                + switch (change) {
                    case KvChange.Put put -> put.key().size() + put.value().size();
                    case KvChange.Delete delete -> delete.key().size();
                    case KvChange.Expire expire -> expire.key().size();
                    case KvChange.DeleteRange deletion ->
                            deletion.range().startInclusive().size()
                                    + deletion.range().endExclusive().size();
                };
    }
}
