package io.flaredb.cli.command;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import picocli.CommandLine.Mixin;

/** Base class for commands that send requests to a cluster and write the result to stdout. */
public abstract class ClientCommand extends OutputCommand {

    @Mixin protected EndpointsOption pd;

    @Override
    protected final ExitCode run(Output output) {
        if (defaultTimeout().compareTo(standardTimeout()) > 0) {
            requireCluster();
        }
        try (FlareDb db = connect()) {
            ExitCode exitCode = run(db, output);
            output.finish(); // before the client closes, which can take time
            return exitCode;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandException(ExitCode.FAILED, "interrupted");
        }
    }

    /** Creates a client from the options. The caller must close it. */
    protected final FlareDb connect() {
        return options.connect(pd.text(), options.timeout(defaultTimeout()), executor());
    }

    /**
     * Returns how long a command with a long timeout tries to reach the cluster. By default, at
     * most the standard timeout.
     */
    protected Duration connectTimeout() {
        Duration given = options.timeout(standardTimeout());
        return given.compareTo(standardTimeout()) < 0 ? given : standardTimeout();
    }

    private Duration standardTimeout() {
        return options.environment().standardTimeout();
    }

    private void requireCluster() {
        try (FlareDb db = options.connect(pd.text(), connectTimeout(), executor())) {
            db.cluster().regions();
        }
    }

    /** Returns the timeout to use when {@code --timeout} is not given. */
    protected Duration defaultTimeout() {
        DefaultTimeout declared = getClass().getAnnotation(DefaultTimeout.class);
        return declared == null ? standardTimeout() : Duration.ofMinutes(declared.minutes());
    }

    /** Returns the executor that completes the client's futures. */
    protected Executor executor() {
        return ForkJoinPool.commonPool();
    }

    /**
     * Executes the command.
     *
     * @throws CommandException if the command fails for a reason of its own
     * @throws io.flaredb.client.FlareDbException if a request fails
     * @throws io.flaredb.cli.output.UsageException if an argument is invalid
     */
    protected abstract ExitCode run(FlareDb db, Output output) throws InterruptedException;
}
