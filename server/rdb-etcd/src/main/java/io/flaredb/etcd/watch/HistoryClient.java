package io.flaredb.etcd.watch;

import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.net.flow.Futures;
import io.flaredb.server.request.RequestContext;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the state and the history of a key space as the node. Results arrive on the dispatcher's
 * loop, to which this class is confined.
 */
final class HistoryClient {
    private static final Logger LOG = LoggerFactory.getLogger(HistoryClient.class);

    private static final RequestContext CONTEXT = KeySpaceClient.asNode(Duration.ofSeconds(5));
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    private final KeySpaceClient keySpace;
    private final Executor loop;
    private final Executor afterBackoff;
    private final Runnable onState;

    /** The result of the next state read, which has not been sent yet. */
    private @Nullable CompletableFuture<KeySpaceState> nextState;

    private boolean readingState;

    HistoryClient(KeySpaceClient keySpace, Executor loop, Runnable onState) {
        this.onState = onState;
        this.keySpace = keySpace;
        this.loop = loop;
        this.afterBackoff = keySpace.scheduler().delayedExecutor(RETRY_DELAY);
    }

    /** Reads the state linearizably, and retries until it succeeds. Callers share reads. */
    CompletableFuture<KeySpaceState> state() {
        CompletableFuture<KeySpaceState> result =
                nextState == null ? new CompletableFuture<>() : nextState;
        nextState = result;
        readNextState();
        return result;
    }

    private void readNextState() {
        CompletableFuture<KeySpaceState> result = nextState;
        if (result == null || readingState) {
            return;
        }
        nextState = null;
        readingState = true;
        readState(result);
    }

    private void readState(CompletableFuture<KeySpaceState> result) {
        read(
                () -> keySpace.state(CONTEXT),
                state -> {
                    readingState = false;
                    result.complete(state);
                    onState.run();
                    readNextState();
                },
                () -> readState(result));
    }

    /** Reads a page. After a failure and a backoff, it calls {@code onFailure} instead. */
    void page(HistoryRequest request, Consumer<HistoryPage> onPage, Runnable onFailure) {
        read(
                () ->
                        keySpace.execute(
                                KeySpaceRequest.newBuilder().setHistory(request).build(), CONTEXT),
                response -> onPage.accept(response.getHistory()),
                onFailure);
    }

    private <T> void read(
            Supplier<CompletableFuture<T>> read, Consumer<T> onResult, Runnable onFailure) {
        var unused =
                Futures.started(read)
                        .whenComplete((result, error) -> {
                            if (error == null) {
                                loop.execute(() -> onResult.accept(result));
                            } else {
                                LOG.debug(
                                        "a read for the watchers of the {} failed",
                                        keySpace.namespace(),
                                        error);
                                afterBackoff.execute(() -> loop.execute(onFailure));
                            }
                        });
    }
}
