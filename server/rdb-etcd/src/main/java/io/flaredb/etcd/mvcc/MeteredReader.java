package io.flaredb.etcd.mvcc;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.engine.ExtensionReader;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reports the cost of every read: the size of the keys and values, and a fixed amount for finding
 * them. The cost depends only on the stored entries, and not on caches or files.
 */
record MeteredReader(ExtensionReader storage, LongConsumer costBytes) implements ExtensionReader {
    private static final int ENTRY_BYTES = 192;
    private static final int SEEK_BYTES = 1 << 10;

    @Override
    public byte @Nullable [] get(Bytes key) {
        byte[] value = storage.get(key);
        costBytes.accept(SEEK_BYTES + key.size() + (value == null ? 0L : value.length));
        return value;
    }

    @Override
    public void scan(KeyRange range, Visitor visitor) {
        storage.scan(range, startScan(visitor));
    }

    @Override
    public void scanBackward(KeyRange range, Visitor visitor) {
        storage.scanBackward(range, startScan(visitor));
    }

    private Visitor startScan(Visitor visitor) {
        costBytes.accept(SEEK_BYTES);
        return (key, value) -> {
            costBytes.accept((long) ENTRY_BYTES + key.size() + value.length);
            return visitor.visit(key, value);
        };
    }
}
