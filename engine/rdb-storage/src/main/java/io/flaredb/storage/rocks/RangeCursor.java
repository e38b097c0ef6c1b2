package io.flaredb.storage.rocks;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageException;
import java.util.stream.Stream;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;

/**
 * Iterates over a key range of one column family, in either direction, at a single point in time.
 *
 * <p>The cursor starts before the first entry. It is confined to one thread and must be closed
 * before its store.
 */
public final class RangeCursor implements EntryCursor {
    private static final byte[] NO_BYTES = {};

    private final RocksStore store;
    private final ColumnFamily family;
    private final boolean reverse;
    private final boolean empty;
    private final Slice start;
    private final Slice end;
    private final ReadOptions options;
    private final RocksIterator iterator;
    private boolean started;

    /**
     * Opens a cursor.
     *
     * @param base copied. Without a snapshot, the cursor sees every write committed so far
     */
    public RangeCursor(
            RocksStore store,
            ColumnFamily family,
            KeyRange range,
            ReadOptions base,
            boolean reverse) {
        this.store = store;
        this.family = family;
        this.reverse = reverse;
        this.empty = range.isEmpty();
        this.start = new Slice(range.startInclusive().unsafeArray());
        this.end = new Slice(range.endExclusive().unsafeArray());
        this.options = new ReadOptions(base);
        // Without the bounds, RocksDB would step over tombstones outside the range.
        if (!empty) {
            options.setIterateLowerBound(start);
            if (!range.endExclusive().isEmpty()) {
                options.setIterateUpperBound(end);
            }
        }
        try {
            this.iterator = store.iterator(family, options);
        } catch (RuntimeException | Error e) {
            options.close();
            start.close();
            end.close();
            throw e;
        }
    }

    /**
     * Moves to the next entry. Must not be called again after it has returned false.
     *
     * @return false at the end of the range
     * @throws StorageException if RocksDB cannot read the entry
     */
    @Override
    public boolean next() {
        if (empty) {
            return false;
        }
        if (started) {
            if (reverse) {
                iterator.prev();
            } else {
                iterator.next();
            }
        } else if (reverse) {
            iterator.seekToLast();
        } else {
            iterator.seekToFirst();
        }
        started = true;
        if (iterator.isValid()) {
            return true;
        }
        store.checkEnd(iterator);
        return false;
    }

    @Override
    public byte[] key() {
        return iterator.key();
    }

    @Override
    public byte[] value() {
        byte[] value = iterator.value();
        store.largeValues().observe(family, value.length);
        return value;
    }

    @Override
    public int valueSize() {
        int size = iterator.value(NO_BYTES);
        store.largeValues().observe(family, size);
        return size;
    }

    @Override
    public byte[] valuePrefix(int length) {
        if (length == 0) {
            return NO_BYTES;
        }
        byte[] prefix = new byte[length];
        iterator.value(prefix);
        return prefix;
    }

    /** Returns the remaining entries as a sequential stream that advances this cursor. */
    public Stream<RawEntry> entries() {
        return Stream.generate(this::next)
                .takeWhile(found -> found)
                .map(_ -> new RawEntry(Bytes.wrap(key()), Bytes.wrap(value())));
    }

    @Override
    public void close() {
        iterator.close();
        options.close();
        start.close();
        end.close();
    }
}
