package io.flaredb.storage.buffer;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class KeySorterTest {
    private final long seed = TestSeed.get();
    private final Random random = new Random(seed);

    @Test
    void sortsRandomKeys() {
        for (int round = 0; round < 2_000; round++) {
            int length = 1 + random.nextInt(20);
            int letters = 1 + random.nextInt(256);
            Set<Bytes> keys = new HashSet<>();
            for (int i = random.nextInt(300); i >= 0; i--) {
                byte[] key = new byte[1 + random.nextInt(length)];
                for (int at = 0; at < key.length; at++) {
                    key[at] = (byte) random.nextInt(letters);
                }
                keys.add(Bytes.wrap(key));
            }
            assertSorts(keys);
        }
    }

    /** Zero padding gives all these keys the same sort word. */
    @Test
    void sortsKeysThatDifferOnlyInTrailingZeros() {
        assertSorts(IntStream.range(0, 200).mapToObj(i -> Bytes.wrap(new byte[i])).toList());
    }

    @Test
    void sortsKeysThatArePrefixesOfEachOther() {
        List<Bytes> keys = new ArrayList<>();
        for (int i = 1; i < 4_000; i++) {
            byte[] key = new byte[i];
            Arrays.fill(key, (byte) -1);
            keys.add(Bytes.wrap(key));
        }
        assertSorts(keys);
    }

    @Test
    void sortsSeveralGroupsOfKeys() {
        List<Bytes> keys = new ArrayList<>();
        for (String group : List.of("lock/", "session/of/a/user/", "session/of/a/host/", "x")) {
            for (int i = 0; i < 500; i++) {
                keys.add(Bytes.utf8("%s%08d".formatted(group, i)));
            }
        }
        assertSorts(keys);
    }

    private void assertSorts(Collection<Bytes> keys) {
        List<Bytes> shuffled = new ArrayList<>(keys);
        Collections.shuffle(shuffled, random);
        EntryArena arena = new EntryArena();
        int[] addresses =
                shuffled.stream()
                        .map(key -> new Mutation(ColumnFamily.RAW, key, null))
                        .mapToInt(change -> arena.append(change, EntryArena.NONE))
                        .toArray();
        assertThat(new SortedRun(arena, addresses))
                .as("seed %d", seed)
                .extracting(Mutation::key)
                .containsExactlyElementsOf(new TreeSet<>(keys));
    }
}
