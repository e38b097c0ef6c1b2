package io.flaredb.client.operation;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.retry.Deadline;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.Test;

class AsyncCasClientTest {
    private static final FlareDbOptions OPTIONS = FlareDbOptions.defaults();

    @Test
    void anUpdateWhoseFunctionNobodyRunsFailsAsOneThatWroteNothing() {
        try (Timer timer = new Timer("test-timer")) {
            AsyncCasClient view =
                    new AsyncCasClient(
                            new Empty(),
                            OperationRunner.direct(OPTIONS, new OperationRunner.Lifecycle(OPTIONS)),
                            new PerKeyUpdateQueue(timer),
                            task -> {
                                throw new RejectedExecutionException("the pool is full");
                            });

            assertThatThrownBy(view.update(Bytes.utf8("k"), value -> Bytes.utf8("v"))::join)
                    .cause()
                    .isInstanceOf(UnavailableException.class)
                    .hasMessage(
                            "the update was given up: the client's executor refuses its function");
        }
    }

    private static final class Empty extends NoBackend {
        @Override
        public CompletableFuture<Optional<VersionedValue>> casGet(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
    }
}
