package io.flaredb.it.torture.workload;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class OperationExecutorTest {
    private final AtomicBoolean corruptionInjected = new AtomicBoolean();
    private final ProblemLog problems = new ProblemLog();
    private final OperationExecutor executor =
            new OperationExecutor(
                    new OperationStats(), problems, failure -> corruptionInjected.get(), false);

    @Test
    void reportsCorruptionUnlessItWasInjected() {
        corruptionInjected.set(true);
        runFailingWith(new CorruptionException("damaged"));
        assertThat(problems.all()).isEmpty();

        corruptionInjected.set(false);
        runFailingWith(new CorruptionException("damaged"));
        assertThat(problems.count(Kind.UNEXPECTED_ERROR)).isEqualTo(1);
    }

    @Test
    void reportsRejectionWhenNoDiskFaultIsEnabled() {
        runFailingWith(new RequestRejectedException("full"));
        assertThat(problems.count(Kind.UNEXPECTED_ERROR)).isEqualTo(1);
    }

    private void runFailingWith(FlareDbException failure) {
        Result<String> result =
                executor.execute(
                        OperationStats.Kind.RAW_PUT,
                        List.of(new WorkloadKey("key", 0)),
                        List.of(),
                        () -> {
                            throw failure;
                        },
                        resolution -> new Result.Unknown<>());

        assertThat(result).isNotInstanceOf(Result.Completed.class);
    }
}
