package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The changes of a {@link StorageBatch} to the entries of extensions. Reads include these changes.
 * Keys and values have no size limit here, and a visitor must not write or scan.
 */
public final class ExtensionBatch implements ExtensionReader {
    /** The approximate heap size of a change, in addition to its key and value. */
    private static final int CHANGE_OVERHEAD_BYTES = 128;

    private static final int SCAN_CACHE_BYTES = 8 << 20;

    private final ExtensionReader committed;
    private final NavigableMap<Bytes, Mutation> changes = new TreeMap<>();
    private final KeyRangeSet deleted = new KeyRangeSet();
    private long sizeBytes;
    private int deletions;

    private ExtensionBatch(ExtensionReader committed) {
        this.committed = committed;
    }

    static ExtensionBatch over(ExtensionReader committed) {
        return new ExtensionBatch(new ScanCache(committed, SCAN_CACHE_BYTES));
    }

    /** Writes an entry. The caller must not modify {@code value} afterwards. */
    public void put(Bytes key, byte[] value) {
        sizeBytes += value.length;
        change(key, value);
    }

    /** Deletes an entry if it exists. */
    public void delete(Bytes key) {
        deletions++;
        change(key, null);
    }

    /** Deletes all entries in a range. {@link #changes} does not list them. */
    public void deleteRange(KeyRange range) {
        if (!range.isEmpty()) {
            changes.subMap(range.startInclusive(), KeyRangeSet.endOf(range)).clear();
            deleted.add(range);
        }
    }

    /** Returns a batch on top of this one. Its changes take effect only through {@link #addAll}. */
    public ExtensionBatch newChild() {
        return new ExtensionBatch(this);
    }

    /** Takes over the changes of a {@link #newChild child}. */
    public void addAll(ExtensionBatch child) {
        child.deleted.ranges().forEach(this::deleteRange);
        changes.putAll(child.changes);
        sizeBytes += child.sizeBytes;
        deletions += child.deletions;
    }

    /** Adds the changes to the writes of a commit. */
    void addTo(WriteSet writes) {
        deleted.ranges()
                .forEach(range -> writes.add(new RangeDeletion(ColumnFamily.EXTENSIONS, range)));
        changes.values().forEach(writes::add);
    }

    private void change(Bytes key, byte @Nullable [] value) {
        sizeBytes += CHANGE_OVERHEAD_BYTES + key.size();
        changes.put(key, new Mutation(ColumnFamily.EXTENSIONS, key, value));
    }

    /** Returns the last change of each key, in key order. */
    public Collection<Mutation> changes() {
        return Collections.unmodifiableCollection(changes.values());
    }

    /** Returns the number of deleted entries. Each scan of their range has to skip them. */
    public int deletions() {
        return deletions;
    }

    /** Returns the approximate heap size of the changes. */
    public long sizeBytes() {
        return sizeBytes;
    }

    @Override
    public byte @Nullable [] get(Bytes key) {
        Mutation change = changes.get(key);
        if (change != null) {
            return change.stored();
        }
        return deleted.contains(key) ? null : committed.get(key);
    }

    @Override
    public void scan(KeyRange range, Visitor visitor) {
        if (range.isEmpty()) {
            return;
        }
        Merger merger =
                new Merger(
                        changes.subMap(range.startInclusive(), KeyRangeSet.endOf(range)).values(),
                        visitor);
        committed.scan(range, (key, value) -> deleted.contains(key) || merger.visit(key, value));
        merger.visitChangesBelow(KeyRangeSet.endOf(range));
    }

    /** Merges the changes into a scan of the committed entries. */
    private static final class Merger implements Visitor {
        private final Iterator<Mutation> changes;
        private final Visitor visitor;
        private @Nullable Mutation next;
        private boolean wanted = true;

        Merger(Collection<Mutation> changes, Visitor visitor) {
            this.changes = changes.iterator();
            this.visitor = visitor;
            advance();
        }

        @Override
        public boolean visit(Bytes key, byte[] value) {
            visitChangesBelow(key);
            if (wanted && (next == null || !next.key().equals(key))) {
                wanted = visitor.visit(key, value);
            }
            return wanted;
        }

        void visitChangesBelow(Bytes end) {
            for (; wanted && next != null && next.key().compareTo(end) < 0; advance()) {
                byte[] value = next.stored();
                wanted = value == null || visitor.visit(next.key(), value);
            }
        }

        private void advance() {
            next = changes.hasNext() ? changes.next() : null;
        }
    }
}
