package io.flaredb.client.internal.session;

import static org.jetbrains.lincheck.datastructures.ManagedStrategyGuaranteeKt.forClasses;

import java.security.SecureRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.jetbrains.lincheck.datastructures.IntGen;
import org.jetbrains.lincheck.datastructures.ModelCheckingOptions;
import org.jetbrains.lincheck.datastructures.Operation;
import org.jetbrains.lincheck.datastructures.Param;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Checks that request ID allocation is linearizable while sessions expire: no ID is issued twice,
 * and no unnecessary session is created.
 */
@Tag("lincheck") // runs in a separate JVM; see pom.xml
@Tag("full")
class SessionPoolLincheckTest {
    /** The class and its methods are public because Lincheck calls them by reflection. */
    public static class Writes {
        // gives each session a distinct start time
        private final AtomicLong clock = new AtomicLong();
        private final SessionPool pool =
                new SessionPool(new SecureRandom(), clock::incrementAndGet);
        private final ClientSession first = pool.next().session();

        @Operation
        public String next() {
            RequestTicket ticket = pool.next();
            return ticket.sequence() + " of session " + ticket.session().startMs();
        }

        @Operation
        public void expire(@Param(gen = IntGen.class, conf = "1:3") int minStartMs) {
            pool.onSessionExpired(first, minStartMs);
        }
    }

    @Test
    @Tag("full")
    void isLinearizableUnderModelChecking() {
        new ModelCheckingOptions()
                .iterations(5)
                .invocationsPerIteration(200)
                .threads(2)
                .actorsPerThread(3)
                // Client IDs are arbitrary, so their generation need not be checked.
                .addGuarantee(forClasses("java.security.SecureRandom").allMethods().ignore())
                .check(Writes.class);
    }
}
