package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.cluster.LocalCluster;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Runs the API contract against an embedded store. */
@SuppressWarnings("NullAway.Init") // start sets the fields
class EmbeddedContractTest extends LifecycleContract {
    private Path dataDir;
    private FlareDb db;

    @Override
    void start(Path dataDir) {
        this.dataDir = dataDir;
        reopen();
    }

    @Override
    void stop() {
        db.close();
    }

    @Override
    FlareDb db() {
        return db;
    }

    @Override
    void restart(Consumer<Path> whileDown) {
        stop();
        whileDown.accept(dataDir.resolve("store"));
        reopen();
    }

    @Override
    void reopen() {
        db = FlareDb.openEmbedded(dataDir, LocalCluster.CLIENT_OPTIONS);
    }

    /**
     * A future never completes on the caller's stack, even if its result is available immediately.
     * A remote result never is.
     */
    @Test
    @SharesStore
    void longChainOfDependentCallsDoesNotOverflowStack() {
        assertThat(timestampAfter(10_000).join()).isNotZero();
    }

    private CompletableFuture<Long> timestampAfter(int remaining) {
        return db.tso()
                .async()
                .next()
                .thenCompose(next ->
                        remaining == 0
                                ? CompletableFuture.completedFuture(next)
                                : timestampAfter(remaining - 1));
    }
}
