package io.flaredb.it.torture;

import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.random.RandomGenerator;
import org.awaitility.core.ConditionTimeoutException;

/** A fault that the main thread of a torture run injects once and heals once. */
interface Fault {
    /**
     * Describes an injection.
     *
     * @param text a short description that names the affected processes
     * @param tookEffect false if the fault had no effect, for example because no server was running
     */
    record Deed(String text, boolean tookEffect) {}

    /** Waits up to two seconds for an injected fault to take effect, and returns whether it did. */
    static boolean comesTo(Callable<Boolean> effect) {
        try {
            await().atMost(Duration.ofSeconds(2)).until(effect);
            return true;
        } catch (ConditionTimeoutException e) {
            return false;
        }
    }

    /** Injects the fault, which stays active after this method returns. */
    Deed begin(TortureCluster cluster, RandomGenerator random) throws Exception;

    /**
     * Undoes whatever a restart would not undo. {@link Recovery} restarts stopped processes
     * afterwards.
     */
    default void end(TortureCluster cluster) throws Exception {}

    /**
     * Returns whether the fault is instantaneous, so that the round need not wait before healing.
     */
    default boolean isMomentary() {
        return false;
    }
}
