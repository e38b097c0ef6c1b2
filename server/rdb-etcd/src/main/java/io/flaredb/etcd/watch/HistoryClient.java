package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.StateRequest;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.net.flow.Futures;
import io.flaredb.server.request.RequestContext;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the state and the history of a key space as the node: from the leader, or from a replica
 * while the quorum is lost. Results arrive on the dispatcher's loop, to which this class is
 * confined.
 */
final class HistoryClient {
    private static final Logger LOG = LoggerFactory.getLogger(HistoryClient.class);

    private static final RequestContext CONTEXT = KeySpaceClient.asNode(Duration.ofSeconds(5));
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    private static final KeySpaceRequest REPLICA_STATE =
            KeySpaceRequest.newBuilder()
                    .setState(StateRequest.newBuilder().setSerializable(true))
                    .build();

    private final KeySpaceClient keySpace;
    private final BooleanSupplier hasLostQuorum;
    private final Executor loop;
    private final Executor afterBackoff;
    private final Runnable onState;

    /** The result of the next state read, which has not been sent yet. */
    private @Nullable CompletableFuture<KeySpaceState> nextState;

    private boolean readingState;

    /** The highest revision of any read. A replica may be behind it. */
    private long newestRevision;

    /**
     * @param onState runs after a state read, and after a read that has reached the end of a
     *     replica
     */
    HistoryClient(
            KeySpaceClient keySpace,
            BooleanSupplier hasLostQuorum,
            Executor loop,
            Runnable onState) {
        this.hasLostQuorum = hasLostQuorum;
        this.onState = onState;
        this.keySpace = keySpace;
        this.loop = loop;
        this.afterBackoff = keySpace.scheduler().delayedExecutor(RETRY_DELAY);
    }

    boolean readsReplica() {
        return hasLostQuorum.getAsBoolean();
    }

    /**
     * Reads the state, and retries until it succeeds. It is linearizable unless the quorum is lost.
     * Callers share reads.
     */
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
        boolean isStale = readsReplica();
        read(
                () ->
                        isStale
                                ? readReplica(REPLICA_STATE).thenApply(KeySpaceResponse::getState)
                                : keySpace.state(CONTEXT),
                state -> {
                    readingState = false;
                    // An import can lower the revision.
                    newestRevision = Math.max(isStale ? newestRevision : 0, state.getRevision());
                    result.complete(
                            isStale
                                    ? state.toBuilder().setRevision(newestRevision).build()
                                    : state);
                    onState.run();
                    readNextState();
                },
                () -> readState(result));
    }

    /**
     * Reads a page. After a failure, or at the end of a replica, it backs off and calls {@code
     * onFailure} instead.
     */
    void page(HistoryRequest request, Consumer<HistoryPage> onPage, Runnable onFailure) {
        boolean isStale = readsReplica();
        var read =
                KeySpaceRequest.newBuilder()
                        .setHistory(request.toBuilder().setSerializable(isStale))
                        .build();
        var from = new ChangePosition(request.getFromRevision(), request.getFromOrdinal());
        read(
                () -> isStale ? readReplica(read) : keySpace.execute(read, CONTEXT),
                response -> {
                    HistoryPage page = response.getHistory();
                    newestRevision = Math.max(newestRevision, response.getRevision());
                    if (isStale && !from.isBefore(EventSlice.nextOf(page))) {
                        onState.run();
                        backOff(onFailure);
                    } else {
                        onPage.accept(page);
                    }
                },
                onFailure);
    }

    /** The request is serializable, so a node without a replica uses any other. */
    private CompletableFuture<KeySpaceResponse> readReplica(KeySpaceRequest read) {
        return keySpace.hasReplica()
                ? keySpace.readReplica(read, CONTEXT)
                : keySpace.execute(read, CONTEXT);
    }

    private void backOff(Runnable then) {
        afterBackoff.execute(() -> loop.execute(then));
    }

    private <T> void read(
            Supplier<CompletableFuture<T>> read, Consumer<T> onResult, Runnable onFailure) {
        Futures.started(read)
                .whenComplete((result, error) -> {
                    if (error == null) {
                        loop.execute(() -> onResult.accept(result));
                    } else {
                        LOG.debug(
                                "a read for the watchers of the {} failed",
                                keySpace.namespace(),
                                error);
                        backOff(onFailure);
                    }
                });
    }
}
