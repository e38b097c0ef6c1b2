package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

/** Runs the transaction contract over gRPC. */
class RemoteTransactionTest extends TransactionContract {
    @Override
    FlareDb open(LocalCluster cluster, Path dataDir) {
        return FlareDb.connect(cluster.placementAddress(), FlareDbContract.OPTIONS);
    }

    @Test
    void asynchronousBodyThatNeverCompletesTimesOut() {
        // The body reads nothing, so no request is sent.
        try (FlareDb db =
                FlareDb.connect(
                        "127.0.0.1:1",
                        FlareDbOptions.defaults().withTimeout(Duration.ofMillis(50)))) {
            assertThat(db.transactionAsync(_ -> new CompletableFuture<Boolean>()))
                    .failsWithin(Duration.ofSeconds(30))
                    .withThrowableOfType(ExecutionException.class)
                    .withCauseInstanceOf(UnavailableException.class);
        }
    }
}
