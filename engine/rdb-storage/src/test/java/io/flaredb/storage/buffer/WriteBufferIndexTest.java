package io.flaredb.storage.buffer;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class WriteBufferIndexTest {
    /** Sizes around the inline value limit, and one above the chunk size. */
    private static final int[] VALUE_SIZES = {0, 1, 128, 1_023, 1_024, 1_025, 70_000};

    private final WriteBufferIndex table = new WriteBufferIndex(0);

    /** A mutation with value equality. */
    private record Seen(ColumnFamily family, Bytes key, @Nullable Bytes value) {
        static @Nullable Seen of(@Nullable Mutation change) {
            if (change == null) {
                return null;
            }
            byte[] stored = change.stored();
            return new Seen(
                    change.family(), change.key(), stored == null ? null : Bytes.wrap(stored));
        }
    }

    @Test
    void matchesReferenceMap() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        Map<Mutation, Mutation> last =
                new TreeMap<>(Comparator.comparing(Mutation::family).thenComparing(Mutation::key));
        for (int round = 0; round < 300; round++) {
            List<Mutation> batch = new ArrayList<>();
            for (int i = random.nextInt(40); i > 0; i--) {
                batch.add(change(random));
            }
            table.add(batch);
            batch.forEach(change -> last.put(change, change));
            for (int i = 0; i < 20; i++) {
                Mutation probe = change(random);
                table.prefetch(probe.family(), List.of(probe.key(), change(random).key()));
                assertThat(Seen.of(table.find(probe.family(), probe.key())))
                        .isEqualTo(Seen.of(last.get(probe)));
            }
        }
        assertThat(table.inOrder().stream().map(Seen::of))
                .containsExactlyElementsOf(last.values().stream().map(Seen::of).toList());
        assertThat(table.inOrder().inAnyOrder())
                .map(Seen::of)
                .containsExactlyInAnyOrderElementsOf(last.values().stream().map(Seen::of).toList());
    }

    private static Mutation change(Random random) {
        int number = random.nextInt(500);
        String key = number < 10 ? ("" + number).repeat(SizeLimits.MAX_KEY_BYTES) : "k" + number;
        byte[] value = new byte[VALUE_SIZES[random.nextInt(VALUE_SIZES.length)]];
        random.nextBytes(value);
        return new Mutation(
                ColumnFamily.values()[random.nextInt(ColumnFamily.values().length)],
                Bytes.utf8(key),
                random.nextInt(8) == 0 ? null : value);
    }

    @Test
    void distinguishesKeysWithTheSameHash() {
        Map<Integer, Bytes> byHash = new HashMap<>();
        Bytes one = null;
        Bytes other = Bytes.EMPTY;
        for (int i = 0; one == null; i++) {
            other = Bytes.utf8("key " + i);
            one = byHash.put(WriteBufferIndex.hash(ColumnFamily.RAW, other.unsafeArray()), other);
        }

        Mutation first = new Mutation(ColumnFamily.RAW, one, new byte[] {1});
        table.add(List.of(first));
        assertThat(table.find(ColumnFamily.RAW, other)).isNull();

        Mutation second = new Mutation(ColumnFamily.RAW, other, new byte[] {2});
        table.add(List.of(second));
        assertThat(Seen.of(table.find(ColumnFamily.RAW, one))).isEqualTo(Seen.of(first));
        assertThat(Seen.of(table.find(ColumnFamily.RAW, other))).isEqualTo(Seen.of(second));
    }

    @Test
    void countsMemoryOfOverwrittenEntries() {
        for (int size : VALUE_SIZES) {
            long before = table.bytes();
            table.add(List.of(new Mutation(ColumnFamily.RAW, Bytes.utf8("k"), new byte[size])));
            assertThat(table.bytes() - before).isGreaterThan(size);
        }
    }
}
