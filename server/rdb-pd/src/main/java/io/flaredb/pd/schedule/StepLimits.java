package io.flaredb.pd.schedule;

/**
 * The maximum numbers of steps in flight. A step counts for the store that gains a replica or a
 * leader, and for the store that loses one if that store is up.
 *
 * <p>Replica steps copy or delete data, and leader transfers do not, so their limits are separate.
 */
public record StepLimits(
        int replicaStepsPerStore, int replicaSteps, int transfersPerStore, int transfers) {
    public static final StepLimits DEFAULT = new StepLimits(2, 64, 4, 64);
}
