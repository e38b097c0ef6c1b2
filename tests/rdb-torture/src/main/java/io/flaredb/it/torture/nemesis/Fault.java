package io.flaredb.it.torture.nemesis;

import static org.awaitility.Awaitility.await;

import io.flaredb.it.torture.cluster.TortureCluster;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.random.RandomGenerator;
import org.awaitility.core.ConditionTimeoutException;

/** A fault that the main thread of a torture run injects once and heals once. */
public interface Fault {
    /**
     * Describes an injection.
     *
     * @param text a short description that names the affected processes
     * @param tookEffect false if the fault had no effect, for example because no server was running
     */
    record Injection(String text, boolean tookEffect) {}

    /** Waits up to two seconds for an injected fault to take effect, and returns whether it did. */
    static boolean awaitEffect(Callable<Boolean> effect) {
        try {
            await().atMost(Duration.ofSeconds(2)).until(effect);
            return true;
        } catch (ConditionTimeoutException e) {
            return false;
        }
    }

    /** Injects the fault, which stays active after this method returns. */
    Injection inject(TortureCluster cluster, RandomGenerator random) throws Exception;

    /**
     * Undoes whatever a restart would not undo. The recovery restarts stopped processes afterwards.
     */
    default void heal(TortureCluster cluster) throws Exception {}

    /** Returns how long the fault stays active at least, given the duration in the plan. */
    default Duration duration(Duration planned) {
        return planned;
    }

    /**
     * Returns whether the injected fault leaves all nodes but one working and connected to each
     * other and to the clients. The cluster must then serve every client.
     */
    default boolean affectsOneNode() {
        return false;
    }
}
