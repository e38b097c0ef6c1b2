package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Every operation completes and releases its in-flight permit. */
class OperationRunnerTest {
    private static final FlareDbOptions ONE_AT_A_TIME =
            FlareDbOptions.defaults().withMaxInFlight(1);

    private static Executor failing(Class<? extends Throwable> failure) {
        return task -> {
            if (failure == OutOfMemoryError.class) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            throw new IllegalStateException("the pool is shut down");
        };
    }

    @ParameterizedTest
    @ValueSource(classes = {IllegalStateException.class, OutOfMemoryError.class})
    void completesFutureWhenExecutorFails(Class<? extends Throwable> failure) {
        FlareDbOptions options = FlareDbOptions.defaults().withExecutor(failing(failure));
        CompletableFuture<String> running = new CompletableFuture<>();
        CompletableFuture<String> result =
                OperationRunner.direct(options, new OperationRunner.Lifecycle(options))
                        .dispatching()
                        .start(d -> running);

        running.complete("done");

        assertThat(result.join()).isEqualTo("done");
    }

    @ParameterizedTest
    @ValueSource(classes = {IllegalStateException.class, OutOfMemoryError.class})
    void resolvesWriteWhenExecutorFails(Class<? extends Throwable> failure) {
        CompletableFuture<WriteOutcome> outcome = new CompletableFuture<>();
        OutcomeUnknownException unknown =
                new OutcomeUnknownException("sent", null, () -> outcome)
                        .withExecutor(failing(failure));
        CompletableFuture<WriteOutcome> resolved = unknown.resolveAsync();

        outcome.complete(new WriteOutcome.NotApplied());

        assertThat(resolved.join()).isEqualTo(new WriteOutcome.NotApplied());
    }

    @Test
    void releasesPermitWhenOperationThrowsError() {
        OperationRunner runner =
                OperationRunner.direct(ONE_AT_A_TIME, new OperationRunner.Lifecycle(ONE_AT_A_TIME));

        assertThatThrownBy(() ->
                        runner.start(deadline -> {
                            throw new StackOverflowError();
                        }))
                .isInstanceOf(StackOverflowError.class);

        assertThat(runner.start(deadline -> CompletableFuture.completedFuture("done")))
                .isCompletedWithValue("done");
    }
}
