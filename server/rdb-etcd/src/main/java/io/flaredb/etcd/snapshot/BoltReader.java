package io.flaredb.etcd.snapshot;

import static io.flaredb.etcd.snapshot.SnapshotFileException.require;

import com.google.common.collect.AbstractIterator;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Reads the buckets of an untrusted bbolt database, in bounded memory and in a time that is linear
 * in its size. Methods and iterators throw {@link SnapshotFileException}.
 */
final class BoltReader {
    /** etcd advises against requests above 10 MiB. */
    private static final int MAX_ENTRY_BYTES = 16 << 20;

    private static final int MAX_DEPTH = 16;
    private static final int MIN_PAGE_BYTES = 512;

    /** An element of a leaf. The position of its value is relative to the file. */
    record Entry(ByteString key, ByteString value, long valuePosition, boolean isBucket) {}

    private record Meta(int pageBytes, long rootId, long pageCount, long transaction) {}

    private final FileChannel file;
    private final Meta meta;

    /** The database is the first {@code sizeBytes} of the file. */
    BoltReader(FileChannel file, long sizeBytes) {
        this.file = file;
        Meta first = readMeta(0, sizeBytes);
        Meta second = readMeta(first.pageBytes(), sizeBytes);
        meta = Long.compareUnsigned(first.transaction(), second.transaction()) < 0 ? second : first;
    }

    private Meta readMeta(long position, long sizeBytes) {
        ByteBuffer page = read(file, position, BoltFormat.HEADER_BYTES + BoltFormat.META_BYTES);
        page.position(BoltFormat.HEADER_BYTES);
        require(
                page.getInt() == BoltFormat.MAGIC && page.getInt() == BoltFormat.VERSION,
                "it is not a little-endian bbolt database of version 2");
        int pageBytes = page.getInt();
        page.getInt(); // flags
        long rootId = page.getLong();
        page.getLong(); // sequence
        page.getLong(); // freelist
        long pageCount = page.getLong();
        long transaction = page.getLong();
        require(page.getLong() == BoltFormat.checksumOf(page), "a meta page has a wrong checksum");
        require(
                pageBytes >= MIN_PAGE_BYTES && pageCount > 0 && pageCount <= sizeBytes / pageBytes,
                "it has %d bytes, but declares %d pages of %d bytes",
                sizeBytes,
                pageCount,
                pageBytes);
        return new Meta(pageBytes, rootId, pageCount, transaction);
    }

    /** Returns a part of a file in a little-endian buffer. */
    static ByteBuffer read(FileChannel file, long position, int sizeBytes) {
        ByteBuffer buffer = BoltFormat.allocate(sizeBytes);
        try {
            while (buffer.hasRemaining()) {
                require(file.read(buffer, position + buffer.position()) >= 0, "it is truncated");
            }
        } catch (IOException e) {
            throw new SnapshotFileException("a read failed", e);
        }
        return buffer.flip();
    }

    /** Returns the entries of a bucket in key order. The bucket must exist. */
    Iterable<Entry> bucket(String name) {
        for (Cursor buckets = new Cursor(page(meta.rootId())); buckets.hasNext(); ) {
            Entry each = buckets.next();
            if (each.key().equals(ByteString.copyFromUtf8(name))) {
                require(
                        each.isBucket() && each.value().size() >= BoltFormat.BUCKET_BYTES,
                        "the bucket \"%s\" is malformed",
                        name);
                long start = each.valuePosition();
                long end = start + each.value().size();
                long rootId = read(file, start, Long.BYTES).getLong();
                return () ->
                        new Cursor(
                                rootId == 0
                                        ? new Page(start + BoltFormat.BUCKET_BYTES, end)
                                        : page(rootId));
            }
        }
        throw new SnapshotFileException("it lacks etcd's bucket \"%s\"".formatted(name));
    }

    private Page page(long id) {
        require(
                id > 1 && id < meta.pageCount(),
                "it refers to page %d, but has %d pages",
                id,
                meta.pageCount());
        ByteBuffer header = read(file, id * meta.pageBytes(), BoltFormat.HEADER_BYTES);
        long endId =
                id
                        + 1
                        + Integer.toUnsignedLong(
                                header.getInt(BoltFormat.HEADER_BYTES - Integer.BYTES));
        require(
                header.getLong() == id && endId <= meta.pageCount(),
                "page %d has a malformed header",
                id);
        return new Page(id * meta.pageBytes(), endId * meta.pageBytes());
    }

    /** A branch or a leaf, with a position among its elements. */
    private final class Page {
        private final long start;
        private final long end;
        private final boolean isLeaf;
        private final ByteBuffer elements;
        private long unreadStart;

        Page(long start, long end) {
            this.start = start;
            this.end = end;
            ByteBuffer header = read(file, start, BoltFormat.HEADER_BYTES).position(Long.BYTES);
            short type = header.getShort();
            int elementBytes = Short.toUnsignedInt(header.getShort()) * BoltFormat.ELEMENT_BYTES;
            isLeaf = type == BoltFormat.LEAF_PAGE;
            unreadStart = start + BoltFormat.HEADER_BYTES + elementBytes;
            require(
                    (isLeaf || (type == BoltFormat.BRANCH_PAGE && elementBytes > 0))
                            && unreadStart <= end,
                    "the page at byte %d is malformed",
                    start);
            elements = read(file, start + BoltFormat.HEADER_BYTES, elementBytes);
        }

        Page nextChild() {
            elements.getLong(); // the key
            return page(elements.getLong());
        }

        Entry nextEntry() {
            long position = start + BoltFormat.HEADER_BYTES + elements.position();
            boolean isBucket = elements.getInt() == BoltFormat.BUCKET_FLAG;
            position += Integer.toUnsignedLong(elements.getInt());
            int keyBytes = elements.getInt();
            long sizeBytes =
                    Integer.toUnsignedLong(keyBytes) + Integer.toUnsignedLong(elements.getInt());
            require(
                    position >= unreadStart && position + sizeBytes <= end,
                    "an entry of the page at byte %d overlaps other data",
                    start);
            require(
                    sizeBytes <= MAX_ENTRY_BYTES,
                    "an entry is %d bytes; the maximum is %d",
                    sizeBytes,
                    MAX_ENTRY_BYTES);
            unreadStart = position + sizeBytes;
            ByteBuffer content = read(file, position, (int) sizeBytes);
            ByteString key = ByteString.copyFrom(content, keyBytes);
            return new Entry(
                    key, UnsafeByteOperations.unsafeWrap(content), position + keyBytes, isBucket);
        }
    }

    private final class Cursor extends AbstractIterator<Entry> {
        private final Deque<Page> path = new ArrayDeque<>();
        private long unvisitedBytes = meta.pageCount() * meta.pageBytes();
        private ByteString lastKey = ByteString.EMPTY;

        Cursor(Page root) {
            path.push(root);
        }

        @Override
        protected @Nullable Entry computeNext() {
            while (!path.isEmpty()) {
                Page page = path.getFirst();
                if (!page.elements.hasRemaining()) {
                    path.pop();
                } else if (page.isLeaf) {
                    Entry entry = page.nextEntry();
                    require(
                            ByteString.unsignedLexicographicalComparator()
                                            .compare(lastKey, entry.key())
                                    < 0,
                            "the keys of the page at byte %d are out of order",
                            page.start);
                    lastKey = entry.key();
                    return entry;
                } else {
                    Page child = page.nextChild();
                    unvisitedBytes -= child.end - child.start;
                    require(
                            path.size() < MAX_DEPTH && unvisitedBytes >= 0,
                            "its pages do not form a tree");
                    path.push(child);
                }
            }
            return endOfData();
        }
    }
}
