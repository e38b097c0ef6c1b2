package io.flaredb.embedded;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What an embedded store must not go on after. A server would end its process; here the process is
 * the caller's, so the store ends alone: every further operation fails. Thread-safe.
 */
final class FatalErrorLatch implements Consumer<Throwable> {
    private static final Logger log = LoggerFactory.getLogger(FatalErrorLatch.class);

    private final AtomicReference<@Nullable Throwable> first = new AtomicReference<>();

    @Override
    public void accept(Throwable failure) {
        if (first.compareAndSet(null, failure)) {
            log.error("the embedded store stops", failure);
        }
    }

    /**
     * @throws CorruptionException if there was one
     * @throws RequestRejectedException if it was the program that had no memory left, or no stack
     */
    void check() {
        Throwable failure = first.get();
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof VirtualMachineError) {
                throw new RequestRejectedException(
                        "the embedded store has stopped: close it and open its folder again, for"
                                + " this came while it wrote: "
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
