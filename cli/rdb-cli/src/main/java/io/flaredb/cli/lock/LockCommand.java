package io.flaredb.cli.lock;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.Waits;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.HeldLock;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Implements {@code flaredb lock}, which runs a command while it holds a lock. */
@Command(
        name = "lock",
        description = "Run a command while holding a lock.",
        customSynopsis = "flaredb lock [OPTIONS] NAME -- COMMAND...",
        footer = {
            "%nThe command receives the lock's fencing token in FLAREDB_FENCING_TOKEN, and its exit"
                    + " code is returned. The lock is held until its descendants have exited too."
                    + " If the lock is lost or cannot be renewed, the command and"
                    + " its descendants get SIGTERM and then SIGKILL, and the exit code is 8.",
            "%nExamples:",
            "  flaredb lock locks/backup -- ./backup.sh",
            "  flaredb lock locks/report --ttl 30s --wait 0 -- make report"
        })
public final class LockCommand extends ContenderCommand {
    /** The longest time between SIGTERM and SIGKILL. */
    private static final Duration MAX_GRACE = Duration.ofSeconds(10);

    /** The time between SIGTERM and SIGKILL when another contender may already hold the lock. */
    private static final Duration GRACE_AFTER_LOSS = Duration.ofSeconds(1);

    /** The longest wait for the processes to exit after SIGKILL. */
    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(5);

    private static final int CANNOT_EXECUTE = 126;
    private static final int COMMAND_NOT_FOUND = 127;
    private static final int KILLED = 137;

    @Spec private CommandSpec spec;

    @Parameters(
            index = "1..*",
            arity = "1..*",
            paramLabel = "COMMAND",
            description = "The command and its arguments.")
    private List<String> command;

    private OptionalInt commandStatus = OptionalInt.empty();

    @Override
    ExitCode contend(FlareDb db, Bytes name, Output output) throws InterruptedException {
        DistributedLock lock = db.recipes().lock(name, ttl);
        String label = "lock \"" + output.encoded(name) + '"';
        reportIfWaiting(db, name, output);
        Optional<HeldLock> acquired = acquire(lock::tryAcquire);
        if (acquired.isEmpty()) {
            throw new CommandException(
                    ExitCode.CONFLICT, label + " is taken; the command was not run");
        }
        HeldLock held = acquired.get();
        boolean ownsProcess = CliEnvironment.of(spec).ownsProcess();
        try (ProcessTree process = new ProcessTree(processBuilder(held), ownsProcess)) {
            process.onCommandExit()
                    .thenRunAsync(
                            () -> reportDescendants(process, output),
                            CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS));
            try {
                if (!supervise(process, held)) {
                    throw new CommandException(
                            ExitCode.LOCK_LOST,
                            label
                                    + " was lost or could not be renewed; the command was terminated");
                }
                commandStatus = OptionalInt.of(process.exitCode());
            } finally {
                if (process.onExit().isDone()) {
                    held.close();
                } else {
                    output.diagnostic(
                            "processes %s have not exited; %s is not released and will expire"
                                    .formatted(process.pids(), label));
                }
            }
        } catch (IOException e) {
            held.close();
            output.diagnostic(String.valueOf(e.getMessage()));
            boolean missing = String.valueOf(e.getMessage()).contains("No such file");
            commandStatus = OptionalInt.of(missing ? COMMAND_NOT_FOUND : CANNOT_EXECUTE);
        }
        return ExitCode.OK;
    }

    private static void reportDescendants(ProcessTree process, Output output) {
        List<Long> pids = process.pids();
        if (!pids.isEmpty() && !output.isJson()) {
            output.diagnostic("the command has exited; waiting for its descendants " + pids);
        }
    }

    @Override
    protected int exitStatus(ExitCode result) {
        return result == ExitCode.OK ? commandStatus.orElseThrow() : result.number();
    }

    @Override
    OptionalInt statusAfterSignal() {
        return commandStatus;
    }

    private ProcessBuilder processBuilder(HeldLock held) {
        ProcessBuilder builder = new ProcessBuilder(command).inheritIO();
        Map<String, String> variables = builder.environment();
        variables.put("FLAREDB_FENCING_TOKEN", Long.toUnsignedString(held.token()));
        CliEnvironment.restoreCallersVariables(variables);
        return builder;
    }

    /**
     * Waits for the command and its descendants. Stops them while the lock is still valid if
     * renewals fail, so that they do not overlap with the next holder's command.
     *
     * @return whether they have ended by themselves while the lock was held
     */
    private boolean supervise(ProcessTree process, HeldLock held) throws InterruptedException {
        CompletableFuture<Void> lost = lossOf(held);
        CompletableFuture<?> ended = CompletableFuture.anyOf(process.onExit(), lost);
        Duration grace = Collections.min(List.of(ttl.dividedBy(5), MAX_GRACE));
        try {
            Duration safe = held.remaining().minus(grace);
            while (safe.isPositive() && !ended.isDone()) {
                Waits.await(ended, safe);
                safe = held.remaining().minus(grace);
            }
        } catch (InterruptedException e) {
            try {
                stop(process, held, lost, MAX_GRACE);
            } finally { // a second interrupt can end the wait before SIGKILL
                commandStatus =
                        OptionalInt.of(
                                process.onCommandExit().isDone() ? process.exitCode() : KILLED);
            }
            throw e;
        }
        if (process.onExit().isDone() && held.isHeld()) {
            return true;
        }
        stop(process, held, lost, grace);
        return false;
    }

    private static void stop(
            ProcessTree process, HeldLock held, CompletableFuture<Void> lost, Duration grace)
            throws InterruptedException {
        try {
            process.terminate();
            CompletableFuture<?> exited = process.onExit();
            if (held.isHeld()) {
                Waits.await(CompletableFuture.anyOf(exited, lost), grace);
            } else {
                Waits.await(exited, Collections.min(List.of(grace, GRACE_AFTER_LOSS)));
            }
        } finally {
            process.kill();
            // The shutdown's second interrupt must not shorten this wait.
            process.onExit()
                    .copy()
                    .orTimeout(KILL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                    .exceptionally(_ -> null)
                    .join();
            var _ = Thread.interrupted();
        }
    }
}
