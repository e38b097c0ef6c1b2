package io.flaredb.cli;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the servers of this process running until they are to end: on SIGTERM or Ctrl-C, or when
 * one of them finds that it must not go on. They may be asked to end while they still start.
 *
 * <p>Thread-safe.
 */
final class Daemon {
    private static final Logger LOG = LoggerFactory.getLogger(Daemon.class);

    private static final Duration FAILED_CLOSE_LIMIT = Duration.ofSeconds(10);

    /** Each step of a stop has a limit; one that waits for RocksDB may have none. */
    private static final Duration CLOSE_LIMIT = Duration.ofMinutes(1);

    /** A disk may hang before there is anything to close; else the above comes first. */
    private static final Duration HANGING_START_LIMIT = CLOSE_LIMIT.plusSeconds(5);

    /** Completed with why the process must end, or normally if it was asked to. */
    private final CompletableFuture<@Nullable Void> end = new CompletableFuture<>();

    /** Whom to interrupt if the end comes before all have started; null: they have. */
    @GuardedBy("this")
    private @Nullable Thread starter;

    /** Ends the process with exit code 1. To be called by any thread of the servers. */
    void fail(Throwable reason) {
        end.completeExceptionally(reason);
    }

    /**
     * What has started.
     *
     * @param readyLine goes to stdout
     * @param close closes all servers; done when all that was accepted is answered
     */
    record Servers(String readyLine, Runnable close) {}

    /**
     * Starts the servers, says that they are ready, waits for the end and closes them, all in this
     * thread. An interrupt of it asks for the end too.
     *
     * @param start is interrupted if the end is asked for meanwhile. If it fails, or throws {@link
     *     CancellationException} since it was interrupted, it leaves nothing behind
     * @return {@code FAILED} if a server had failed; why is on stderr
     */
    ExitCode run(Terminal terminal, Supplier<Servers> start) {
        CountDownLatch closed = new CountDownLatch(1);
        Thread onSignal = new Thread(() -> finishBeforeExit(closed), "stop");
        try {
            Runtime.getRuntime().addShutdownHook(onSignal);
        } catch (IllegalStateException e) { // it was asked to end before it could heed that
            return ExitCode.DONE;
        }
        try {
            Servers servers = started(start);
            return servers == null ? ExitCode.DONE : serve(terminal, servers);
        } finally {
            closed.countDown();
            try {
                Runtime.getRuntime().removeShutdownHook(onSignal);
            } catch (IllegalStateException e) {
                LOG.debug("stopping on a signal", e);
            }
        }
    }

    /** Null: the end was asked for before all had started. */
    private @Nullable Servers started(Supplier<Servers> start) {
        synchronized (this) {
            if (isAskedToEnd()) {
                return null;
            }
            starter = Thread.currentThread();
        }
        try {
            return start.get();
        } catch (RuntimeException e) { // an interrupt makes all kinds of calls fail
            boolean interrupted =
                    e instanceof CancellationException || Thread.currentThread().isInterrupted();
            if (!interrupted && !isAskedToEnd()) {
                throw e;
            }
            LOG.debug("stopped while starting", e);
            return null;
        } finally {
            synchronized (this) {
                starter = null;
            }
            if (Thread.interrupted()) { // what closes them is not to be disturbed
                end.complete(null);
            }
        }
    }

    private ExitCode serve(Terminal terminal, Servers servers) {
        if (!end.isDone()) { // else who reads it would count on them
            terminal.out().print(servers.readyLine() + '\n');
            terminal.out().flush();
        }
        Throwable failure = null;
        try {
            end.get();
        } catch (ExecutionException e) {
            failure = e.getCause() == null ? e : e.getCause();
        } catch (InterruptedException e) {
            LOG.debug("interrupted", e);
        }
        ExitCode code = failure == null ? ExitCode.DONE : ExitCode.FAILED;
        // First: whoever reads what is told may stand still.
        Thread halt = haltAfter(failure == null ? CLOSE_LIMIT : FAILED_CLOSE_LIMIT, code);
        try {
            if (failure != null) {
                LOG.debug("cannot go on", failure);
                Failures.line(terminal.err(), "cannot go on: " + failure.getMessage());
            }
            LOG.info("stopping");
            servers.close().run();
        } finally {
            if (halt != null) {
                halt.interrupt();
            }
        }
        LOG.info("stopped");
        return code;
    }

    /**
     * What has failed may not close either: a disk that hangs, a replica with a hole. Nothing that
     * was accepted is lost by it, since the log is durable.
     *
     * @return to be interrupted once all is closed; null: there is no thread to be had
     */
    private static @Nullable Thread haltAfter(Duration limit, ExitCode code) {
        try {
            return Thread.ofPlatform().daemon().name("halt").start(() -> waitAndHalt(limit, code));
        } catch (OutOfMemoryError e) {
            LOG.warn("the stop has no limit: {}", e.getMessage());
            return null;
        }
    }

    private static void waitAndHalt(Duration limit, ExitCode code) {
        long untilNanos = System.nanoTime() + limit.toNanos();
        while (!Thread.currentThread().isInterrupted()) { // else all is closed
            long leftNanos = untilNanos - System.nanoTime();
            if (leftNanos <= 0) {
                Runtime.getRuntime().halt(code.number());
            }
            LockSupport.parkNanos(leftNanos);
        }
    }

    /** A stop that was asked for is no failure, so its exit code is 0 and not the signal's. */
    private void finishBeforeExit(CountDownLatch closed) {
        end.complete(null);
        synchronized (this) {
            if (starter != null) {
                starter.interrupt();
            }
        }
        try {
            closed.await(HANGING_START_LIMIT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        Runtime.getRuntime().halt(isAskedToEnd() ? 0 : 1);
    }

    private boolean isAskedToEnd() {
        return end.isDone() && !end.isCompletedExceptionally();
    }
}
