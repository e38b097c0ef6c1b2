package io.flaredb.cli;

import io.flaredb.client.FlareDb;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** A command that asks a cluster something and answers on stdout. */
@Command(
        sortOptions = false,
        sortSynopsis = false,
        parameterListHeading = "%nArguments:%n",
        optionListHeading = "%nOptions:%n")
abstract class ClientCommand implements Callable<Integer> {
    @Mixin ClientOptions options;

    @Mixin PdOption pd;

    @Override
    public final Integer call() {
        Output output = options.output();
        if (defaultTimeout().compareTo(ClientOptions.DEFAULT_TIMEOUT) > 0) {
            requireCluster();
        }
        try (FlareDb db = connect()) {
            ExitCode exitCode = run(db, output);
            output.finish();
            return exitCode.number();
        }
    }

    /** A client as the options ask for it; the caller's to close. */
    final FlareDb connect() {
        return ClientOptions.connect(pd.address(), options.timeout(defaultTimeout()), executor());
    }

    /** What takes long with a cluster must not take as long to find out that there is none. */
    private void requireCluster() {
        Duration most = ClientOptions.DEFAULT_TIMEOUT;
        Duration given = options.timeout(most);
        Duration limit = given.compareTo(most) < 0 ? given : most;
        try (FlareDb db = ClientOptions.connect(pd.address(), limit, executor())) {
            db.cluster().regions();
        }
    }

    /** How long to wait where {@code --timeout} says nothing. */
    Duration defaultTimeout() {
        return ClientOptions.DEFAULT_TIMEOUT;
    }

    /** What completes the client's asynchronous answers. */
    Executor executor() {
        return ForkJoinPool.commonPool();
    }

    /**
     * Does the command's work.
     *
     * @throws CommandException or a {@link io.flaredb.client.FlareDbException}, or a {@link
     *     picocli.CommandLine.ParameterException} for a wrong argument; see {@link Failures}
     */
    abstract ExitCode run(FlareDb db, Output output);
}
