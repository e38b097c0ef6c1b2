package io.flaredb.client.scripted;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import java.time.Duration;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** A client, a scripted placement driver and one scripted store with all keys. */
public abstract class SingleStoreFixture {
    public static final Bytes KEY = Bytes.utf8("k");
    public static final Bytes VALUE = Bytes.utf8("v");

    /**
     * Ends soon what a test expects to fail at its deadline. Before that the client must have
     * connected and been heard, which takes a loaded machine more than a second.
     */
    public static final FlareDbOptions IMPATIENT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(3));

    /** What a loaded machine does not exceed. */
    public static final FlareDbOptions PATIENT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30));

    public final ScriptedPlacement placement = new ScriptedPlacement();
    public final ScriptedStore store = new ScriptedStore();
    public ScriptedServer placementServer;
    public ScriptedServer storeServer;
    public FlareDb db;

    @BeforeEach
    void start() {
        placementServer = ScriptedServer.start(placement);
        storeServer = ScriptedServer.start(store);
        placement.everythingOn(storeServer.address());
        db = connect(PATIENT);
    }

    public FlareDb connect(FlareDbOptions options) {
        return FlareDb.connect(placementServer.address(), options);
    }

    /** A client that gives up soon, in place of the patient one. */
    public FlareDb impatient() {
        db.close();
        db = connect(IMPATIENT);
        return db;
    }

    /**
     * Asserts what an operation says that was turned away until its timeout. It is made again if it
     * says something else: one pause of the machine during one of its many attempts makes that one
     * unanswered, and a write's outcome rightly unknown.
     */
    public static void assertTurnedAway(ThrowingCallable operation, String... words) {
        await().atMost(PATIENT.timeout())
                .untilAsserted(() ->
                        assertThatThrownBy(operation)
                                .isInstanceOf(UnavailableException.class)
                                .hasMessageContainingAll(words));
    }

    @AfterEach
    void stop() {
        db.close();
        storeServer.close();
        placementServer.close();
    }
}
