package io.flaredb.embedded;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the first fatal error of an embedded store, after which every operation fails. A server
 * would exit, but an embedded store must not terminate the application's process. Thread-safe.
 */
final class FatalErrorLatch implements Consumer<Throwable> {
    private static final Logger log = LoggerFactory.getLogger(FatalErrorLatch.class);

    private final AtomicReference<@Nullable Throwable> first = new AtomicReference<>();

    @Override
    public void accept(Throwable failure) {
        if (first.compareAndSet(null, failure)) {
            log.error("stopping the embedded store after a fatal error", failure);
        }
    }

    /**
     * Throws if a fatal error has occurred.
     *
     * @throws RequestRejectedException after a JVM error, such as running out of memory or stack
     * @throws CorruptionException after any other fatal error
     */
    void check() {
        Throwable failure = first.get();
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof VirtualMachineError) {
                throw new RequestRejectedException(
                        "the embedded store stopped after a JVM error during a write;"
                                + " close and reopen it. Cause: "
                                + cause,
                        failure);
            }
        }
        if (failure != null) {
            throw new CorruptionException(
                    "the embedded store has stopped: " + failure.getMessage(), failure);
        }
    }
}
