package io.flaredb.cli.daemon;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.cli.logging.ServerLog;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the servers of this process until SIGTERM, Ctrl-C or a fatal server error. A shutdown may be
 * requested while the servers are still starting.
 *
 * <p>Thread-safe.
 */
public final class Daemon {
    private static final Logger LOG = LoggerFactory.getLogger(Daemon.class);

    private static final Duration CLOSE_TIMEOUT_AFTER_FAILURE = Duration.ofSeconds(10);

    /**
     * Bounds the whole shutdown, because a step that waits for RocksDB has no timeout of its own.
     */
    private static final Duration CLOSE_TIMEOUT = Duration.ofMinutes(1);

    /**
     * Covers a disk that hangs during startup. After startup, {@link #CLOSE_TIMEOUT} expires first.
     */
    private static final Duration SHUTDOWN_HOOK_TIMEOUT = CLOSE_TIMEOUT.plusSeconds(5);

    /** Completes normally on a shutdown request, and exceptionally on a fatal error. */
    private final CompletableFuture<@Nullable Void> shutdown = new CompletableFuture<>();

    /** The thread to interrupt if a shutdown is requested during startup; null at other times. */
    @GuardedBy("this")
    private @Nullable Thread startingThread;

    private final ServerLog log;

    Daemon(ServerLog log) {
        this.log = log;
    }

    /** Shuts the process down with exit code 1. Any server thread may call it. */
    public void fail(Throwable reason) {
        shutdown.completeExceptionally(reason);
    }

    /**
     * The running servers.
     *
     * @param readyLine the line to print on stdout
     * @param close closes all servers, and returns when all accepted requests have completed
     */
    public record Servers(String readyLine, Runnable close) {}

    /**
     * Starts the servers, prints the ready line, waits for a shutdown and closes the servers, all
     * on the calling thread. Interrupting that thread also requests a shutdown.
     *
     * @param start starts the servers, and is interrupted by a shutdown request. It must release
     *     all resources if it throws; after an interrupt it may throw {@link
     *     CancellationException}.
     * @return {@code FAILED} if a server failed; the reason is printed on stderr
     */
    public ExitCode run(CliEnvironment environment, Supplier<Servers> start) {
        CountDownLatch closed = new CountDownLatch(1);
        Thread shutdownHook = new Thread(() -> shutDownAndHalt(closed), "stop");
        try {
            Runtime.getRuntime().addShutdownHook(shutdownHook);
        } catch (IllegalStateException e) { // the JVM is already shutting down
            return ExitCode.OK;
        }
        try {
            Servers servers = startServers(start);
            return servers == null ? ExitCode.OK : serve(environment, servers);
        } finally {
            log.flush(); // the shutdown hook halts the JVM next
            closed.countDown();
            try {
                Runtime.getRuntime().removeShutdownHook(shutdownHook);
            } catch (IllegalStateException e) {
                LOG.debug("stopping on a signal", e);
            }
        }
    }

    /** Returns null if a shutdown was requested before the servers had started. */
    private @Nullable Servers startServers(Supplier<Servers> start) {
        synchronized (this) {
            if (isShutdownRequested()) {
                return null;
            }
            startingThread = Thread.currentThread();
        }
        try {
            return start.get();
        } catch (RuntimeException e) { // an interrupt causes many kinds of exceptions
            boolean interrupted =
                    e instanceof CancellationException || Thread.currentThread().isInterrupted();
            if (!interrupted && !isShutdownRequested()) {
                throw e;
            }
            LOG.debug("stopped while starting", e);
            return null;
        } finally {
            synchronized (this) {
                startingThread = null;
            }
            if (Thread.interrupted()) { // clear the flag so that closing is not interrupted
                shutdown.complete(null);
            }
        }
    }

    private ExitCode serve(CliEnvironment environment, Servers servers) {
        if (!shutdown.isDone()) { // do not announce servers that are about to stop
            environment.out().print(servers.readyLine() + '\n');
            environment.out().flush();
            // Omits the word "ready", for which scripts may search both streams.
            LOG.info("serving: {}", servers.readyLine().replaceFirst(".*? ready: ", ""));
        }
        Throwable failure = null;
        try {
            shutdown.get();
        } catch (ExecutionException e) {
            failure = e.getCause() == null ? e : e.getCause();
        } catch (InterruptedException e) {
            LOG.debug("interrupted", e);
        }
        ExitCode code = failure == null ? ExitCode.OK : ExitCode.FAILED;
        // Start the watchdog first: writing to stderr blocks if its reader has stalled.
        CountDownLatch closed = new CountDownLatch(1);
        haltUnless(closed, failure == null ? CLOSE_TIMEOUT : CLOSE_TIMEOUT_AFTER_FAILURE, code);
        try {
            if (failure != null) {
                LOG.debug("fatal error", failure);
                log.beforeErrorMessage(failure);
                Diagnostics.print(environment.err(), "fatal error: " + failure.getMessage());
            } else {
                LOG.info("stopping");
            }
            servers.close().run();
        } finally {
            closed.countDown();
        }
        if (failure == null) {
            LOG.info("stopped");
        }
        return code;
    }

    /**
     * Starts a watchdog that halts the JVM if closing hangs, for example on a stalled disk. Halting
     * loses no acknowledged write, because the Raft log is durable.
     */
    private static void haltUnless(CountDownLatch closed, Duration timeout, ExitCode code) {
        Runnable watchdog =
                () -> {
                    if (!Uninterruptibles.awaitUninterruptibly(closed, timeout)) {
                        Runtime.getRuntime().halt(code.number());
                    }
                };
        try {
            Thread.ofPlatform().daemon().name("halt").start(watchdog);
        } catch (OutOfMemoryError e) {
            LOG.warn("cannot start the shutdown watchdog: {}", e.getMessage());
        }
    }

    /**
     * Runs as the shutdown hook. A requested shutdown is not a failure, so it exits with 0 instead
     * of the signal's status.
     */
    private void shutDownAndHalt(CountDownLatch closed) {
        shutdown.complete(null);
        synchronized (this) {
            if (startingThread != null) {
                startingThread.interrupt();
            }
        }
        try {
            closed.await(SHUTDOWN_HOOK_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        Runtime.getRuntime().halt(isShutdownRequested() ? 0 : 1);
    }

    private boolean isShutdownRequested() {
        return shutdown.isDone() && !shutdown.isCompletedExceptionally();
    }
}
