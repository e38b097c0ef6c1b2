package io.flaredb.server.watch;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

class RangeIndexTest {
    @Test
    void findsExactlyTheRangesThatContainAKey() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        RangeIndex<Integer> index = new RangeIndex<>();
        Map<Integer, KeyRange> model = new HashMap<>();

        for (int step = 0; step < 3_000; step++) {
            int value = random.nextInt(200);
            KeyRange removed = model.remove(value);
            if (removed != null) {
                index.remove(removed, value);
            } else {
                KeyRange range = new KeyRange(bound(random), bound(random));
                model.put(value, range);
                index.add(range, value);
            }
            Bytes key = bound(random);
            List<Integer> found = new ArrayList<>();
            index.forEachContaining(key, found::add);
            assertThat(found.stream().sorted().toList())
                    .isEqualTo(
                            model.entrySet().stream()
                                    .filter(each -> each.getValue().contains(key))
                                    .map(Map.Entry::getKey)
                                    .sorted()
                                    .toList());
        }
    }

    @Test
    void staysBalancedWhenRangesArriveInOrder() {
        RangeIndex<Integer> index = new RangeIndex<>();
        for (int i = 100_000; i < 150_000; i++) { // a list of this depth would overflow the stack
            index.add(KeyRange.startingWith(Bytes.utf8("k" + i)), i);
        }

        List<Integer> found = new ArrayList<>();
        index.forEachContaining(Bytes.utf8("k149999/a"), found::add);
        assertThat(found).containsExactly(149_999);
    }

    private static Bytes bound(Random random) {
        int number = random.nextInt(20);
        return number == 0 ? Bytes.EMPTY : Bytes.utf8(Integer.toString(number));
    }
}
