package io.flaredb.client.internal.session;

import java.util.TreeSet;
import org.jetbrains.lincheck.datastructures.IntGen;
import org.jetbrains.lincheck.datastructures.ModelCheckingOptions;
import org.jetbrains.lincheck.datastructures.Operation;
import org.jetbrains.lincheck.datastructures.Param;
import org.jetbrains.lincheck.datastructures.StressOptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Checks that a session is linearizable with respect to a set of in-flight sequences: no sequence
 * is issued twice, and none in flight is below the reported lowest. {@link SessionPoolTest} covers
 * a full window.
 */
@Tag("lincheck") // runs in a separate JVM; see pom.xml
@Tag("ci")
class ClientSessionLincheckTest {
    /**
     * The number of writes initially in flight. Only these are released, in any order and
     * repeatedly.
     */
    private static final int INITIALLY_IN_FLIGHT = 3;

    /** The class and its methods are public because Lincheck calls them by reflection. */
    public static class Writes {
        private final ClientSession session = new ClientSession(1, 1, 0);

        public Writes() {
            for (int i = 0; i < INITIALLY_IN_FLIGHT; i++) {
                session.acquire();
            }
        }

        @Operation
        public long acquire() {
            return session.acquire();
        }

        @Operation
        public void release(
                @Param(gen = IntGen.class, conf = "1:" + INITIALLY_IN_FLIGHT) int sequence) {
            session.release(sequence);
        }

        @Operation
        public long lowestInFlight() {
            return session.lowestInFlight();
        }
    }

    /** The sequential specification of a session. */
    public static class InFlight {
        private final TreeSet<Long> inFlight = new TreeSet<>();
        private long next = 1;

        public InFlight() {
            for (int i = 0; i < INITIALLY_IN_FLIGHT; i++) {
                acquire();
            }
        }

        public final long acquire() {
            inFlight.add(next);
            return next++;
        }

        public final void release(int sequence) {
            inFlight.remove((long) sequence);
        }

        public final long lowestInFlight() {
            return inFlight.isEmpty() ? next : inFlight.first();
        }
    }

    @Test
    void isLinearizableUnderModelChecking() {
        new ModelCheckingOptions()
                .iterations(10)
                .invocationsPerIteration(500)
                .threads(2)
                .actorsPerThread(3)
                .sequentialSpecification(InFlight.class)
                .check(Writes.class);
    }

    @Test
    void isLinearizableUnderStress() {
        new StressOptions()
                .iterations(10)
                .invocationsPerIteration(500)
                .threads(2)
                .actorsPerThread(3)
                .sequentialSpecification(InFlight.class)
                .check(Writes.class);
    }
}
