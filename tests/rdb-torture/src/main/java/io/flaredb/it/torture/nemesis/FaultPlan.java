package io.flaredb.it.torture.nemesis;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.Set;

/**
 * Generates the rounds of faults from a seed. The plan depends on the seed only, not on how the
 * cluster behaves.
 */
public final class FaultPlan {
    private static final int ROUNDS_PER_DOUBLE_FAULT = 3;

    private final Random random;
    private final List<FaultType> classes;
    private final List<FaultType> remaining = new ArrayList<>();

    /** These first occur alone, because availability is checked only during a single fault. */
    private final Set<FaultType> dueAlone =
            EnumSet.of(FaultType.CLOSED_PORT, FaultType.CLIENT_PARTITION);

    /**
     * One round of faults.
     *
     * @param faults one fault, or two that overlap
     * @param quietPeriod fault-free time before the round
     * @param secondFaultDelay delay between the first and the second injection
     * @param duration time from the last injection until all faults are healed
     * @param seed seed for the random choices of the faults
     */
    public record Round(
            List<FaultType> faults,
            Duration quietPeriod,
            Duration secondFaultDelay,
            Duration duration,
            long seed) {}

    public FaultPlan(long seed, Set<FaultType> classes) {
        this.random = new Random(seed);
        this.classes = classes.stream().sorted().toList();
    }

    public Round next() {
        List<FaultType> faults = new ArrayList<>(List.of(draw()));
        boolean alone = dueAlone.remove(faults.getFirst());
        if (classes.size() > 1 && random.nextInt(ROUNDS_PER_DOUBLE_FAULT) == 0 && !alone) {
            FaultType second = draw();
            if (dueAlone.contains(second)) {
                remaining.add(second);
            } else if (second != faults.getFirst() && !bothMayLoseData(second, faults.getFirst())) {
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
    private static boolean bothMayLoseData(FaultType one, FaultType other) {
        return one.mayLoseData() && other.mayLoseData();
    }

    /** Draws without replacement, so that every type occurs before any is repeated. */
    private FaultType draw() {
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
