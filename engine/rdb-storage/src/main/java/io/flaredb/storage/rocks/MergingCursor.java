package io.flaredb.storage.rocks;

import io.flaredb.storage.buffer.BufferSnapshot;
import io.flaredb.storage.mutation.Mutation;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Merges buffered puts and deletions into a RocksDB cursor. For equal keys, the buffer wins. */
final class MergingCursor implements EntryCursor {
    /** RocksDB skips deletions faster and eventually drops them, so this many start a drain. */
    static final int DELETIONS_BEFORE_DRAIN = 1_024;

    private final BufferSnapshot.Cursor buffered;
    private final RangeCursor stored;
    private final boolean reverse;
    private final Runnable scheduleDrain;

    // The position of each source, or null at its end.
    private @Nullable Mutation mutation;
    private byte @Nullable [] storedKey;

    // Which sources are at the current key.
    private boolean atBuffered = true;
    private boolean atStored = true;

    private int skippedDeletions;

    MergingCursor(
            BufferSnapshot.Cursor buffered,
            RangeCursor stored,
            boolean reverse,
            Runnable scheduleDrain) {
        this.buffered = buffered;
        this.stored = stored;
        this.reverse = reverse;
        this.scheduleDrain = scheduleDrain;
    }

    @Override
    public boolean next() {
        advance();
        while (atBuffered && Objects.requireNonNull(mutation).stored() == null) {
            if (++skippedDeletions == DELETIONS_BEFORE_DRAIN) {
                scheduleDrain.run();
            }
            advance();
        }
        return atBuffered || atStored;
    }

    private void advance() {
        if (atBuffered) {
            mutation = buffered.next();
        }
        if (atStored) {
            storedKey = stored.next() ? stored.key() : null;
        }
        int order = 0;
        if (mutation != null && storedKey != null) {
            int ascending = Arrays.compareUnsigned(mutation.key().unsafeArray(), storedKey);
            order = reverse ? -ascending : ascending;
        }
        atBuffered = mutation != null && order <= 0;
        atStored = storedKey != null && order >= 0;
    }

    @Override
    public byte[] key() {
        return atBuffered
                ? Objects.requireNonNull(mutation).key().unsafeArray()
                : Objects.requireNonNull(storedKey);
    }

    @Override
    public byte[] value() {
        return atBuffered
                ? Objects.requireNonNull(Objects.requireNonNull(mutation).stored())
                : stored.value();
    }

    @Override
    public int valueSize() {
        return atBuffered ? value().length : stored.valueSize();
    }

    @Override
    public byte[] valuePrefix(int length) {
        return atBuffered ? Arrays.copyOf(value(), length) : stored.valuePrefix(length);
    }

    @Override
    public void close() {
        stored.close();
    }
}
