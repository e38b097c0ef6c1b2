package io.flaredb.cli.command;

import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** Base class for commands that write a result to stdout. */
@Command(
        sortOptions = false,
        sortSynopsis = false,
        parameterListHeading = "%nArguments:%n",
        optionListHeading = "%nOptions:%n")
public abstract class OutputCommand implements Callable<Integer> {
    @Mixin protected ClientOptions options;

    @Override
    public final Integer call() {
        Output output = options.output();
        ExitCode exitCode = run(output);
        output.finish();
        return exitStatus(exitCode);
    }

    /** Returns the process's exit status for the result of {@link #run}. */
    protected int exitStatus(ExitCode result) {
        return result.number();
    }

    protected abstract ExitCode run(Output output);
}
