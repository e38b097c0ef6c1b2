package io.flaredb.client.scripted;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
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
    public final ScriptedDeadlines deadlines = new ScriptedDeadlines();
    public ScriptedServer placementServer;
    public ScriptedServer storeServer;
    public FlareDb db;

    @BeforeEach
    void start() {
        placementServer = ScriptedServer.start(placement);
        storeServer = ScriptedServer.start(store);
        placement.everythingOn(storeServer.address());
        db = connect(LONG_TIMEOUT);
    }

    public FlareDb connect(FlareDbOptions options) {
        return deadlines.connect(placementServer.address(), options);
    }

    /** Gives all further operations the short timeout, and returns the client. */
    public FlareDb shortTimeoutClient() {
        deadlines.timeOutAfter(SHORT_TIMEOUT.timeout());
        return db;
    }

    /** Returns the failure of an operation that expires at the first retry after a condition. */
    public Throwable expiredAfter(BooleanSupplier condition, ThrowingCallable operation) {
        deadlines.expireAtRetryAfter(condition);
        Throwable failure = catchThrowable(operation);
        deadlines.reset();
        return Objects.requireNonNull(failure, "the operation succeeded");
    }

    /** Returns the failure of an operation that expires at its third retry. */
    public Throwable expired(ThrowingCallable operation) {
        AtomicInteger retries = new AtomicInteger();
        return expiredAfter(() -> retries.incrementAndGet() >= 3, operation);
    }

    /** Asserts the message of an operation that is rejected until its deadline. */
    public void assertUnavailable(ThrowingCallable operation, String... fragments) {
        assertThat(expired(operation))
                .isInstanceOf(UnavailableException.class)
                .hasMessageContainingAll(fragments);
    }

    @AfterEach
    void stop() {
        db.close();
        storeServer.close();
        placementServer.close();
    }
}
