package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.server.change.ReplicaReconciler;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeoutException;
import java.util.logging.Filter;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

/** The log of a reconciler whose calls to other stores throw. */
class SimulatedReconcilerTest extends SimulatedScenario {
    /** The simulation would report an exception with another root cause as a violation. */
    private final RuntimeException bug = new IllegalStateException(new TimeoutException());

    @Test
    void unexpectedExceptionIsLoggedOnceAsAWarning() {
        List<LogRecord> records = new CopyOnWriteArrayList<>();
        Logger logger = Logger.getLogger(ReplicaReconciler.class.getName());
        Filter before = logger.getFilter();
        logger.setFilter(records::add);
        try {
            simulate(
                    3,
                    () -> {
                        createRegions("a", "m");
                        cluster.store(1).breakReplicaCreation(bug);
                        cluster.store(3).crash(600 * SECOND);
                        cluster.world.run(10 * SECOND);
                    });
        } finally {
            logger.setFilter(before);
        }

        assertThat(records)
                .filteredOn(each -> each.getLevel().equals(Level.WARNING))
                .extracting(LogRecord::getThrown)
                .containsExactly(bug);
    }
}
