package io.flaredb.cli.lock;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.InterruptOnShutdown;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Recipes;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Base class for commands that wait for a lock or an election. A signal interrupts the command, so
 * that it leaves the queue or releases the lock before the process exits.
 */
abstract class ContenderCommand extends ClientCommand {
    @Parameters(
            index = "0",
            paramLabel = "NAME",
            description = "The CAS key of the lock or election.")
    private String name;

    @Between(min = "1s", max = "3650d")
    @Option(
            names = "--ttl",
            description =
                    "How long NAME stays taken if this process crashes or loses its connection."
                            + " Default: 10s.")
    Duration ttl = Recipes.DEFAULT_TTL;

    @Between(min = "0s", max = "1440m", orZero = true)
    @Option(
            names = "--wait",
            description =
                    "Exit with 3 if NAME is not free within this time; 0 does not wait. Default:"
                            + " no limit.")
    Duration wait = ChronoUnit.FOREVER.getDuration();

    @Override
    protected final ExitCode run(FlareDb db, Output output) {
        Bytes key = options.decode("NAME", name);
        // Closing the client removes its waiter key, so that must precede the JVM's exit.
        try (InterruptOnShutdown guard = InterruptOnShutdown.ofThisThread();
                db) {
            try {
                return contend(db, key, output);
            } finally {
                statusAfterSignal().ifPresent(guard::exitWith);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return ExitCode.FAILED; // the shutdown determines the exit status
        }
    }

    abstract ExitCode contend(FlareDb db, Bytes name, Output output) throws InterruptedException;

    /** Returns the exit status that replaces the status of a signal, if there is one. */
    OptionalInt statusAfterSignal() {
        return OptionalInt.empty();
    }

    /** The callbacks only complete futures, and a loss must not wait for a thread. */
    @Override
    protected final Executor executor() {
        return Runnable::run;
    }

    /**
     * Reads the key, which also fails the command if the cluster is unreachable. Waiting for a lock
     * would retry without a limit.
     */
    final void reportIfWaiting(FlareDb db, Bytes key, Output output) {
        if (db.cas().get(key).isPresent() && !wait.isZero() && !output.isJson()) {
            output.diagnostic("waiting for \"" + output.encoded(key) + '"');
        }
    }

    /** An attempt to acquire a lock or to win an election. */
    interface Attempt<T> {
        Optional<T> within(Duration timeout) throws InterruptedException;
    }

    /**
     * Starts and ends with an attempt that does not wait. Only such an attempt distinguishes a
     * taken lock from a slow connection or an outage.
     */
    final <T> Optional<T> acquire(Attempt<T> attempt) throws InterruptedException {
        long startNanos = System.nanoTime();
        try {
            Optional<T> first = attempt.within(Duration.ZERO);
            if (first.isPresent() || !remainingWait(startNanos).isPositive()) {
                return first;
            }
        } catch (UnavailableException e) {
            if (!remainingWait(startNanos).isPositive()) {
                throw e;
            }
        }
        Optional<T> awaited = attempt.within(remainingWait(startNanos));
        return awaited.isPresent() ? awaited : attempt.within(Duration.ZERO);
    }

    private Duration remainingWait(long startNanos) {
        return wait.minusNanos(System.nanoTime() - startNanos);
    }

    static CompletableFuture<Void> lossOf(HeldLock held) {
        CompletableFuture<Void> lost = new CompletableFuture<>();
        held.onLost(() -> lost.complete(null));
        return lost;
    }
}
