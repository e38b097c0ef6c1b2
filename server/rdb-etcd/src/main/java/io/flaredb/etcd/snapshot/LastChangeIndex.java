package io.flaredb.etcd.snapshot;

import com.google.common.collect.AbstractIterator;
import com.google.common.collect.Iterables;
import com.google.common.collect.Iterators;
import com.google.common.collect.PeekingIterator;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Finds the last change of each key in a snapshot file, with an external merge sort. Its temporary
 * file holds keys but no values. Methods throw {@link SnapshotFileException}. Not thread-safe.
 */
final class LastChangeIndex {
    /** The offset and size of a change in the snapshot file. */
    record Location(long position, int sizeBytes, boolean isDeletion) {}

    private record Item(ByteString key, int run, Location location) {}

    private static final Comparator<ByteString> KEY_ORDER =
            ByteString.unsignedLexicographicalComparator();

    /** A merge holds one block of each run. */
    private static final int BLOCK_BYTES = 8 << 10;

    private static final int ITEM_OBJECT_BYTES = 128;

    private final FileChannel file;
    private final int maxRunBytes;
    private final Map<ByteString, Location> pending = new TreeMap<>(KEY_ORDER);
    private final List<Iterable<Item>> runs = new ArrayList<>();
    private long pendingBytes;

    /**
     * Creates an index in an empty file.
     *
     * @param maxRunBytes the memory for sorting
     */
    LastChangeIndex(FileChannel file, int maxRunBytes) {
        this.file = file;
        this.maxRunBytes = maxRunBytes;
    }

    /** Records a change, which supersedes the earlier ones of its key. */
    void add(ByteString key, Location location) {
        ByteString bounded = boundedCopyOf(key);
        if (pending.put(bounded, location) == null) {
            pendingBytes += bounded.size() + ITEM_OBJECT_BYTES;
        }
        if (pendingBytes >= maxRunBytes) {
            writeRun();
        }
    }

    /** A key that is too long for an import is acceptable if a later change deletes it. */
    private static ByteString boundedCopyOf(ByteString key) {
        byte[] bytes = key.toByteArray();
        return bytes.length <= KeySpaceLayout.MAX_KEY_BYTES
                ? UnsafeByteOperations.unsafeWrap(bytes)
                : ByteString.copyFrom(bytes, 0, KeySpaceLayout.MAX_KEY_BYTES)
                        .concat(ByteString.copyFrom(Hashing.sha256().hashBytes(bytes).asBytes()));
    }

    /** A run is a sequence of blocks, each of which starts with its size. */
    private void writeRun() {
        try {
            long start = file.position();
            ByteBuffer block = BoltFormat.allocate(BLOCK_BYTES + 2 * KeySpaceLayout.MAX_KEY_BYTES);
            for (var items = pending.entrySet().iterator(); items.hasNext(); ) {
                block.clear().position(Integer.BYTES);
                while (items.hasNext() && block.position() < BLOCK_BYTES) {
                    Map.Entry<ByteString, Location> item = items.next();
                    Location location = item.getValue();
                    item.getKey().copyTo(block.putInt(item.getKey().size()));
                    block.putLong(location.position())
                            .putInt(location.sizeBytes())
                            .put((byte) (location.isDeletion() ? 1 : 0));
                }
                block.putInt(0, block.position() - Integer.BYTES).flip();
                while (block.hasRemaining()) {
                    file.write(block);
                }
            }
            long end = file.position();
            int run = runs.size();
            runs.add(() -> readRun(run, start, end));
        } catch (IOException e) {
            throw new SnapshotFileException(
                    "sorting its keys in the temporary directory failed", e);
        }
        pending.clear();
        pendingBytes = 0;
    }

    private Iterator<Item> readRun(int run, long start, long end) {
        return new AbstractIterator<>() {
            private long position = start;
            private ByteBuffer block = ByteBuffer.allocate(0);

            @Override
            protected @Nullable Item computeNext() {
                if (!block.hasRemaining()) {
                    if (position == end) {
                        return endOfData();
                    }
                    int sizeBytes = BoltReader.read(file, position, Integer.BYTES).getInt();
                    block = BoltReader.read(file, position + Integer.BYTES, sizeBytes);
                    position += Integer.BYTES + sizeBytes;
                }
                ByteString key = ByteString.copyFrom(block, block.getInt());
                return new Item(
                        key, run, new Location(block.getLong(), block.getInt(), block.get() != 0));
            }
        };
    }

    /** Returns the last change of each key that has not been deleted, in key order. */
    Iterator<Location> livePuts() {
        if (!pending.isEmpty()) {
            writeRun();
        }
        PeekingIterator<Item> merged =
                Iterators.peekingIterator(
                        Iterables.mergeSorted(
                                        runs,
                                        Comparator.comparing(Item::key, KEY_ORDER)
                                                .thenComparingInt(Item::run))
                                .iterator());
        return new AbstractIterator<>() {
            @Override
            protected @Nullable Location computeNext() {
                while (merged.hasNext()) {
                    Item item = merged.next();
                    boolean isLast = !merged.hasNext() || !merged.peek().key().equals(item.key());
                    if (isLast && !item.location().isDeletion()) {
                        return item.location();
                    }
                }
                return endOfData();
            }
        };
    }
}
