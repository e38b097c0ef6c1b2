package io.flaredb.raft.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

class JRaftRpcTasksTest {
    @Test
    void blockedHeartbeatDoesNotHoldUpItsBatchOrTheNextOne() {
        CompletableFuture<Void> release = new CompletableFuture<>();
        try {
            Future<?> blocked = JRaftRpcTasks.runInNextBatch(release::join);
            for (int batch = 0; batch < 2; batch++) {
                assertThat(JRaftRpcTasks.runInNextBatch(() -> {}))
                        .succeedsWithin(Duration.ofMinutes(1));
            }
            assertThat(blocked).isNotDone();
        } finally {
            release.complete(null);
        }
    }
}
