package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.EntrySnapshot;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Reads the committed entries of extensions. Each call sees one point in time; {@link #atSnapshot}
 * extends that to several calls. Thread-safe.
 */
public final class ExtensionStorage implements ExtensionReader {
    private static final ColumnFamily FAMILY = ColumnFamily.EXTENSIONS;

    private final KvReader reader;

    ExtensionStorage(KvReader reader) {
        this.reader = reader;
    }

    @Override
    public byte @Nullable [] get(Bytes key) {
        return reader.read(FAMILY, key, Integer.MAX_VALUE, KvReader.Source.ALL);
    }

    /** Never blocks. Returns null if the key is absent or the read would need RocksDB. */
    public byte @Nullable [] getFromMemory(Bytes key) {
        return reader.read(FAMILY, key, Integer.MAX_VALUE, KvReader.Source.MEMORY);
    }

    @Override
    public void scan(KeyRange range, Visitor visitor) {
        reader.atSnapshot(snapshot -> visit(snapshot, range, false, visitor));
    }

    /** Returns the first namespace that has an entry in a range, or null if there is none. */
    public @Nullable Namespace firstNamespace(KeyRange range) {
        List<Bytes> first = new ArrayList<>();
        scan(range, (key, _) -> !first.add(key));
        return first.isEmpty() ? null : Namespace.containing(first.getFirst());
    }

    /** Returns the namespaces that have an entry in a range, in key order. */
    public List<Namespace> namespacesIn(KeyRange range) {
        List<Namespace> found = new ArrayList<>();
        KeyRange rest = range;
        for (Namespace next; (next = firstNamespace(rest)) != null; ) {
            found.add(next);
            rest = new KeyRange(next.range().endExclusive(), rest.endExclusive());
        }
        return found;
    }

    /** Runs a query on a snapshot, which is valid only during the call. */
    public <T> T atSnapshot(Function<ExtensionReader, T> query) {
        return reader.atSnapshot(snapshot -> query.apply(new SnapshotView(snapshot)));
    }

    private record SnapshotView(EntrySnapshot snapshot) implements ExtensionReader {
        @Override
        public byte @Nullable [] get(Bytes key) {
            return snapshot.get(FAMILY, key);
        }

        @Override
        public void scan(KeyRange range, Visitor visitor) {
            visit(snapshot, range, false, visitor);
        }

        @Override
        public void scanBackward(KeyRange range, Visitor visitor) {
            visit(snapshot, range, true, visitor);
        }
    }

    /** Returns false if the visitor has ended the scan. */
    static boolean visit(
            EntrySnapshot snapshot, KeyRange range, boolean isBackward, Visitor visitor) {
        if (range.isEmpty()) {
            return true;
        }
        try (EntryCursor cursor = snapshot.cursor(FAMILY, range, isBackward)) {
            boolean wanted = true;
            while (wanted && cursor.next()) {
                wanted = visitor.visit(Bytes.wrap(cursor.key()), cursor.value());
            }
            return wanted;
        }
    }
}
