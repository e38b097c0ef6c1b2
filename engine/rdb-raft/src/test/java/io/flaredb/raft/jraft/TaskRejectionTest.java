package io.flaredb.raft.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.GroupState;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import java.nio.file.Path;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Verifies that a rejected JRaft task stops the store, because JRaft can lose log entries after a
 * rejection.
 */
@Isolated(
        "the rejection is reported to every store in the process and to every" + " Awaitility wait")
class TaskRejectionTest {
    @TempDir Path dir;

    /** A pool that rejects all tasks while {@code rejecting} is set. */
    private static final class RejectingPool extends ThreadPoolExecutor {
        private final Queue<Runnable> rejected = new ConcurrentLinkedQueue<>();
        private volatile boolean rejecting;

        RejectingPool() {
            super(2, 2, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), JRaftExecutors::reject);
        }

        @Override
        public void execute(Runnable task) {
            if (rejecting) {
                rejected.add(task);
                getRejectedExecutionHandler().rejectedExecution(task, this);
            } else {
                super.execute(task);
            }
        }

        /**
         * Runs the rejected tasks. JRaft waits for them, so the group could not be closed
         * otherwise.
         */
        void runRejectedTasks() {
            rejecting = false;
            rejected.forEach(this::execute);
        }
    }

    @Test
    void rejectedTaskIsFatalForStore() {
        TestCluster cluster = new TestCluster(dir, 1_000_000);
        try (RejectingPool pool = new RejectingPool();
                TestStore store = cluster.open(1)) {
            JRaftExecutors.registerGroup(
                    PeerIdCodec.groupId(cluster.clusterId, TestCluster.REGION), pool);
            JRaftGroup<Long> group = store.start(TestCluster.REGION, 1, TestCluster.members(1));
            await().atMost(TestCluster.DEADLINE)
                    .until(() -> group.state().role() == GroupState.Role.LEADER);
            assertThat(store.fatal).isEmpty();
            pool.rejecting = true;
            try {
                group.snapshot(); // its callback needs a pool thread
                await().dontCatchUncaughtExceptions() // the rejection is an uncaught exception
                        .atMost(TestCluster.DEADLINE)
                        .until(() -> !store.fatal.isEmpty());
            } finally {
                pool.runRejectedTasks();
            }
            assertThat(store.fatal.get(0)).isInstanceOf(RejectedExecutionException.class);
        }
    }
}
