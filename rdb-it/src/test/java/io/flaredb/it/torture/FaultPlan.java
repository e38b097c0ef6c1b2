package io.flaredb.it.torture;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;

/**
 * Generates the rounds of faults from a seed. The plan depends on the seed only, not on how the
 * cluster behaves.
 */
final class FaultPlan {
    private static final int ROUNDS_PER_DOUBLE_FAULT = 3;

    private final Random random;
    private final List<FaultClass> classes;
    private final List<FaultClass> remaining = new ArrayList<>();

    /**
     * One round of faults.
     *
     * @param faults one fault, or two that overlap
     * @param calm fault-free time before the round
     * @param secondAfter delay between the first and the second injection
     * @param lasting time from the last injection until all faults are healed
     * @param seed seed for the random choices of the faults
     */
    record Round(
            List<FaultClass> faults,
            Duration calm,
            Duration secondAfter,
            Duration lasting,
            long seed) {}

    FaultPlan(long seed, Set<FaultClass> classes) {
        this.random = new Random(seed);
        this.classes = classes.stream().sorted().toList();
    }

    Round next() {
        List<FaultClass> faults = new ArrayList<>(List.of(draw()));
        if (classes.size() > 1 && random.nextInt(ROUNDS_PER_DOUBLE_FAULT) == 0) {
            FaultClass second = draw();
            if (second != faults.getFirst() && !bothMayLoseData(second, faults.getFirst())) {
                faults.add(second);
            }
        }
        return new Round(
                faults,
                millis(500, 3_000),
                millis(0, 1_500),
                millis(500, 6_000),
                random.nextLong());
    }

    /** A region with three replicas does not survive data loss on two servers. */
    private static boolean bothMayLoseData(FaultClass one, FaultClass other) {
        return one.mayLoseData() && other.mayLoseData();
    }

    /** Draws without replacement, so that a two-minute run includes every type. */
    private FaultClass draw() {
        if (remaining.isEmpty()) {
            remaining.addAll(classes);
            Collections.shuffle(remaining, random);
        }
        return remaining.removeLast();
    }

    private Duration millis(int min, int max) {
        return Duration.ofMillis(random.nextInt(min, max));
    }
}
