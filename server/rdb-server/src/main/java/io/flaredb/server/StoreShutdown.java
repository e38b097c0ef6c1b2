package io.flaredb.server;

import com.google.common.util.concurrent.Uninterruptibles;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stops the components of a {@link StoreNode} in order. The node serializes {@link #close}. */
final class StoreShutdown {
    private static final Logger log = LoggerFactory.getLogger(StoreShutdown.class);
    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** The time that shutdown allows for each of its phases: draining writes, reads and calls. */
    static final Duration STOP_GRACE = Duration.ofSeconds(10);

    private final StoreNode node;
    private volatile boolean drained;

    StoreShutdown(StoreNode node) {
        this.node = node;
    }

    /**
     * Prepares for shutdown. While it still serves, the store aborts the additions of replicas,
     * which would prevent the transfers, and finishes the snapshots that it is opening. Then new
     * writes are rejected with {@code ServerIsBusy} until leadership has moved, and then with
     * {@code NotLeader}. The method waits up to one election timeout for the leadership transfers,
     * and up to 10 s for in-flight writes. A store that has failed skips all waits. Idempotent.
     */
    void drain() {
        StoreRuntime current = node.joiner.runtime();
        if (current == null || node.failed || drained) {
            node.writeAdmission.close();
            return;
        }
        drained = true;
        Duration timeout = node.options.electionTimeout().multipliedBy(3);
        await("aborting new replicas", current.abortAdditions(), timeout);
        await("opening read snapshots", node.snapshots.drain(), timeout);
        node.writeAdmission.close();
        awaitBriefly("logging the region time", current.expiry.tickAll());
        awaitBriefly("leadership transfer", current.transferAllLeadership());
        long deadlineNanos = node.scheduler.nanoTime() + STOP_GRACE.toNanos();
        while (!node.writeAdmission.isIdle()) {
            if (node.scheduler.nanoTime() - deadlineNanos >= 0) {
                log.warn("writes are still in flight after {}; continuing shutdown", STOP_GRACE);
                return;
            }
            LockSupport.parkNanos(POLL_INTERVAL_NANOS);
        }
    }

    private void awaitBriefly(String step, Future<?> done) {
        await(step, done, node.options.electionTimeout());
    }

    private static void await(String step, Future<?> done, Duration timeout) {
        try {
            Uninterruptibles.getUninterruptibly(done, timeout);
        } catch (ExecutionException | TimeoutException e) {
            log.info("{} did not complete for all regions: {}", step, e.toString());
        }
    }

    /** Implements {@link StoreNode#close}. */
    void close() {
        StoreRuntime current = node.joiner.runtime();
        if (current != null) {
            current.heartbeats.close();
            drain();
            current.stallDetector.close();
        }
        node.snapshots.close();
        node.loop.close();
        node.writeThrottle.close();
        node.leases.close();
        node.transactions.close();
        node.readPool.drain(STOP_GRACE);
        if (current != null) {
            current.close();
        }
        node.snapshotSteps.close();
        node.watches.close();
        node.historyRetention.close();
        node.policy.close();
        node.engine.close();
        node.readPool.close();
    }
}
