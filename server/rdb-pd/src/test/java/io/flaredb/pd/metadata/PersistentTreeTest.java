package io.flaredb.pd.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class PersistentTreeTest {
    @Test
    void behavesLikeATreeMapAndLeavesEarlierVersionsUnchanged() {
        Random random = new Random(1);
        var expected = new TreeMap<Integer, Integer>();
        var tree = new PersistentTree<Integer, Integer>();
        for (int i = 0; i < 2_000; i++) {
            int key = random.nextInt(100);
            boolean adds = random.nextBoolean();
            var next = adds ? tree.with(key, i) : tree.without(key);

            int probe = random.nextInt(100);
            var floor = expected.floorEntry(probe);
            assertThat(tree.get(probe)).isEqualTo(expected.get(probe));
            assertThat(tree.floorValue(probe)).isEqualTo(floor == null ? null : floor.getValue());
            assertThat(Lists.newArrayList(tree.entriesFrom(probe)))
                    .isEqualTo(List.copyOf(expected.tailMap(probe).entrySet()));

            tree = next;
            if (adds) {
                expected.put(key, i);
            } else {
                expected.remove(key);
            }
        }
    }
}
