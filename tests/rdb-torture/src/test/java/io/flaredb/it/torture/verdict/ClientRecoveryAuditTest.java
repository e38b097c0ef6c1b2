package io.flaredb.it.torture.verdict;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.UnavailableException;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.net.flow.Deadline;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ClientRecoveryAuditTest {
    private final ProblemLog problems = new ProblemLog();
    private final AtomicInteger attempts = new AtomicInteger();

    private Map<String, Runnable> clientThatFails(int times) {
        return Map.of(
                "client 7",
                () -> {
                    if (attempts.incrementAndGet() <= times) {
                        throw new UnavailableException("no leader");
                    }
                });
    }

    @Test
    void acceptsClientThatRecovers() throws InterruptedException {
        ClientRecoveryAudit.check(
                clientThatFails(1), Deadline.after(FlareProcess.DEADLINE), problems);

        assertThat(attempts).hasValue(2);
        assertThat(problems.markdown()).isEmpty();
    }

    @Test
    void reportsLastErrorAndThreadsIfClientDoesNotRecover() throws InterruptedException {
        Deadline afterOneFailure =
                Deadline.after(
                        FlareProcess.DEADLINE,
                        () -> {
                            await().atMost(FlareProcess.DEADLINE).until(() -> attempts.get() > 1);
                            return true;
                        });

        ClientRecoveryAudit.check(clientThatFails(Integer.MAX_VALUE), afterOneFailure, problems);

        assertThat(String.join("\n", problems.markdown()))
                .containsSubsequence(
                        "NOT_RECOVERED: client 7 did not recover; last error: ",
                        "UnavailableException: no leader",
                        "### Thread dump",
                        "\"" + Thread.currentThread().getName() + "\" RUNNABLE");
    }
}
