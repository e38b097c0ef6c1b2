package io.flaredb.client.scripted;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import java.time.Duration;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;

/** Provides a client, a scripted placement driver and one scripted store that has all keys. */
public abstract class SingleStoreFixture {
    public static final Bytes KEY = Bytes.utf8("k");
    public static final Bytes VALUE = Bytes.utf8("v");

    /**
     * A short timeout for operations that are expected to time out. It must still allow the client
     * to connect and send, which can take more than a second on a loaded machine.
     */
    public static final FlareDbOptions SHORT_TIMEOUT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(3));

    /** A timeout that is sufficient even on a loaded machine. */
    public static final FlareDbOptions LONG_TIMEOUT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30));

    public final ScriptedPlacementDriver placement = new ScriptedPlacementDriver();
    public final ScriptedStore store = new ScriptedStore();
    public ScriptedServer placementServer;
    public ScriptedServer storeServer;
    public FlareDb db;

    /**
     * Loads the classes of the request path. In a new JVM on a busy machine, the first request
     * otherwise outlasts the hedge delay, and the tests that count calls see one too many.
     */
    @BeforeAll
    static void warmUp() {
        SingleStoreFixture fixture = new SingleStoreFixture() {};
        fixture.start();
        try {
            fixture.store.then(new ScriptedStore.Step.Reject(ReplicatedFixture.notLeader(0)));
            fixture.db.raw().put(KEY, VALUE);
            fixture.db.raw().get(KEY);
            fixture.db.raw().batchGet(List.of(KEY));
            fixture.db.cas().put(KEY, 0, VALUE);
        } finally {
            fixture.stop();
        }
    }

    @BeforeEach
    void start() {
        placementServer = ScriptedServer.start(placement);
        storeServer = ScriptedServer.start(store);
        placement.everythingOn(storeServer.address());
        db = connect(LONG_TIMEOUT);
    }

    public FlareDb connect(FlareDbOptions options) {
        return FlareDb.connect(placementServer.address(), options);
    }

    /** Replaces the client with one that has the short timeout. */
    public FlareDb shortTimeoutClient() {
        db.close();
        db = connect(SHORT_TIMEOUT);
        return db;
    }

    /**
     * Asserts the message of an operation that is rejected until its timeout. Repeats the operation
     * on a mismatch, because a machine pause can make one attempt time out, and the outcome of a
     * write is then correctly unknown.
     */
    public static void assertUnavailable(ThrowingCallable operation, String... fragments) {
        await().atMost(LONG_TIMEOUT.timeout())
                .untilAsserted(() ->
                        assertThatThrownBy(operation)
                                .isInstanceOf(UnavailableException.class)
                                .hasMessageContainingAll(fragments));
    }

    @AfterEach
    void stop() {
        db.close();
        storeServer.close();
        placementServer.close();
    }
}
