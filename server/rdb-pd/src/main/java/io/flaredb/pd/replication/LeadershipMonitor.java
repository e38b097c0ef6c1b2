package io.flaredb.pd.replication;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Begins a {@link LeaderTerm} whenever the member is elected, and ends it when the member steps
 * down. Both steps block, so they run on this class's own thread. The thread also detects a data
 * directory that was replaced. Thread-safe.
 */
final class LeadershipMonitor implements GroupListener {
    private static final Logger LOG = LoggerFactory.getLogger(LeadershipMonitor.class);
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(1);

    private final StorageEngine engine;
    private final RaftGroup<Boolean> group;
    private final Supplier<PlacementDriverException.NotLeader> notLeader;
    private final Function<TermLog, LeaderTerm> beginTerm;
    private final Consumer<Throwable> onFatal;
    private final Thread thread;
    private final LogRateLimiter warnings = new LogRateLimiter();
    private final CompletableFuture<@Nullable Void> firstTerm = new CompletableFuture<>();

    private volatile @Nullable TermLog log; // of the latest term, which may still be beginning
    private volatile @Nullable LeaderTerm current;
    private volatile boolean closed;

    LeadershipMonitor(
            StorageEngine engine,
            RaftGroup<Boolean> group,
            Supplier<PlacementDriverException.NotLeader> notLeader,
            Function<TermLog, LeaderTerm> beginTerm,
            Consumer<Throwable> onFatal) {
        this.engine = engine;
        this.group = group;
        this.notLeader = notLeader;
        this.beginTerm = beginTerm;
        this.onFatal = onFatal;
        this.thread = Thread.ofPlatform().daemon().name("pd-leadership").unstarted(this::run);
    }

    void start() {
        thread.start();
        group.addListener(this);
    }

    /** Returns the term that this member leads, or null if there is none. */
    @Nullable LeaderTerm current() {
        LeaderTerm term = current;
        return term != null && term.isOpen() ? term : null;
    }

    /** Waits for the first attempt to begin a term, and throws its failure. */
    void awaitFirstTerm() {
        try {
            firstTerm.join();
        } catch (CompletionException e) {
            Throwable cause = e.getCause();
            if (cause != null && cause.getCause() instanceof StorageException storage) {
                throw storage;
            }
            throw cause instanceof RuntimeException failure ? failure : e;
        }
    }

    @Override
    public void stateChanged(GroupState state) {
        TermLog latest = log;
        if (latest != null && !latest.isOpen()) {
            latest.close();
        }
        if (state.role() == GroupState.Role.FAILED) {
            firstTerm.completeExceptionally(notLeader.get());
        }
        LockSupport.unpark(thread);
    }

    private void run() {
        while (!closed) {
            try {
                engine.checkDirectoryNotReplaced();
                followRole();
            } catch (DataCorruptionException e) {
                firstTerm.completeExceptionally(e);
                onFatal.accept(e);
                break;
            } catch (RuntimeException | Error e) { // The next iteration tries again.
                firstTerm.completeExceptionally(e);
                if (!closed && group.isElected() && warnings.isDue()) {
                    LOG.warn("cannot begin to lead the placement driver: {}", e.toString());
                }
            }
            if (!closed) { // A commit may have consumed the wake-up from close().
                LockSupport.parkNanos(TickExecutor.untilNext(CHECK_INTERVAL));
            }
        }
        endTerm();
    }

    /** Repeats until the term matches the role, because a commit may consume a wake-up. */
    private void followRole() {
        while (current() == null) {
            endTerm();
            TermLog next = new TermLog(group, group.state().term(), engine, notLeader);
            log = next;
            if (closed || !next.isOpen()) {
                return;
            }
            try {
                current = beginTerm.apply(next);
            } catch (RuntimeException | Error e) {
                next.close();
                throw e;
            }
            firstTerm.complete(null);
        }
    }

    private void endTerm() {
        LeaderTerm ended = current;
        if (ended != null) {
            current = null;
            ended.end();
        }
    }

    /** Ends the current term and waits for the thread. */
    void close() {
        closed = true;
        TermLog latest = log;
        if (latest != null && current == null) {
            latest.close(); // A term that is beginning may be waiting for a quorum.
        }
        LockSupport.unpark(thread);
        Uninterruptibles.joinUninterruptibly(thread);
    }
}
