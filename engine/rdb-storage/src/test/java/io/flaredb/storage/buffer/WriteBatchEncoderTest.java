package io.flaredb.storage.buffer;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

class WriteBatchEncoderTest {
    private static final int[] LENGTHS = {0, 1, 127, 128, 300, 16_383, 16_384, 3_000_000};

    @TempDir Path dir;

    @Test
    void matchesRocksDbWriteBatchEncoding() throws RocksDBException {
        long seed = TestSeed.get();
        List<Mutation> changes = changes(new Random(seed));
        try (Options options = new Options().setCreateIfMissing(true);
                RocksDB rocks = RocksDB.open(options, dir.toString());
                ColumnFamilyHandle other =
                        rocks.createColumnFamily(new ColumnFamilyDescriptor(new byte[] {1}));
                WriteBatch batch = new WriteBatch()) {
            for (Mutation change : changes) {
                ColumnFamilyHandle family =
                        change.family() == ColumnFamily.RAW
                                ? rocks.getDefaultColumnFamily()
                                : other;
                if (change.stored() == null) {
                    batch.delete(family, change.key().unsafeArray());
                } else {
                    batch.put(family, change.key().unsafeArray(), change.stored());
                }
            }
            Map<ColumnFamily, Integer> ids =
                    Map.of(ColumnFamily.RAW, 0, ColumnFamily.CAS, other.getID());
            EntryArena arena = new EntryArena();
            int[] addresses =
                    changes.stream()
                            .mapToInt(change -> arena.append(change, EntryArena.NONE))
                            .toArray();
            assertThat(WriteBatchEncoder.of(arena, addresses, addresses, ids))
                    .as("seed %d", seed)
                    .isEqualTo(batch.data());
        }
    }

    private static List<Mutation> changes(Random random) {
        List<Mutation> changes = new ArrayList<>();
        for (ColumnFamily family : List.of(ColumnFamily.RAW, ColumnFamily.CAS)) {
            for (int length : LENGTHS) {
                changes.add(change(family, random, 1 + random.nextInt(200), bytes(random, length)));
                changes.add(change(family, random, 1 + length % 20_000, null));
            }
        }
        return changes;
    }

    private static Mutation change(
            ColumnFamily family, Random random, int keyLength, byte @Nullable [] stored) {
        return new Mutation(family, Bytes.wrap(bytes(random, keyLength)), stored);
    }

    private static byte[] bytes(Random random, int length) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        return bytes;
    }
}
