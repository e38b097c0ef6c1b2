package io.flaredb.kv.simulation;

import java.util.List;
import java.util.Random;

/** Makes the random choices of one run. */
final class SeededChooser {
    private final Random random;

    SeededChooser(long seed) {
        random = new Random(seed);
    }

    int below(int bound) {
        return random.nextInt(bound);
    }

    boolean oneIn(int count) {
        return below(count) == 0;
    }

    <T> T oneOf(List<T> items) {
        return items.get(below(items.size()));
    }

    <T> T oneOfLast(int count, List<T> items) {
        return items.reversed().get(below(Math.min(count, items.size())));
    }
}
