package io.flaredb.etcd.snapshot;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The layout of a bbolt database. Numbers are little-endian. A bucket is a B+ tree, and the root
 * bucket maps names to the other buckets.
 *
 * <pre>
 * page            [id u64][type u16][elements u16][overflow pages u32][elements][keys and values]
 * branch element  [key offset u32][key size u32][child page u64]
 * leaf element    [flags u32][key offset u32][key size u32][value size u32]
 * bucket          [root page u64][sequence u64], and an inline leaf page if the root page is 0
 * meta            [magic u32][version u32][page size u32][flags u32][root bucket]
 *                 [freelist page u64][page count u64][transaction u64][checksum u64]
 * </pre>
 *
 * <p>A key offset is relative to its element. Pages 0 and 1 each have a meta after their header.
 */
final class BoltFormat {
    static final int MAGIC = 0xED0CDAED;
    static final int VERSION = 2;

    static final int HEADER_BYTES = 16;
    static final int ELEMENT_BYTES = 16;
    static final int BUCKET_BYTES = 16;
    static final int META_BYTES = 64;

    static final short BRANCH_PAGE = 0x01;
    static final short LEAF_PAGE = 0x02;
    static final short META_PAGE = 0x04;
    static final short FREELIST_PAGE = 0x10;

    /** The flag of a leaf element whose value is a bucket. */
    static final int BUCKET_FLAG = 1;

    private BoltFormat() {}

    static ByteBuffer allocate(int sizeBytes) {
        return ByteBuffer.allocate(sizeBytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    /** Returns the FNV-1a hash of the fields that precede the checksum in a meta page. */
    static long checksumOf(ByteBuffer metaPage) {
        long hash = 0xcbf29ce484222325L;
        for (int i = 0; i < META_BYTES - Long.BYTES; i++) {
            hash = (hash ^ Byte.toUnsignedInt(metaPage.get(HEADER_BYTES + i))) * 0x100000001b3L;
        }
        return hash;
    }
}
