package io.flaredb.cli.backup;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.client.backup.BackupProgress;
import java.io.UncheckedIOException;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Draws one progress bar for each stage of a backup command. Not thread-safe. */
final class StageProgressBar implements BackupProgress, AutoCloseable {
    private final CliEnvironment environment;
    private ProgressBar bar;
    private @Nullable Stage current;

    private StageProgressBar(CliEnvironment environment) {
        this.environment = environment;
        this.bar = ProgressBar.ofBytes(environment);
    }

    /**
     * Runs an operation, with bars if stderr is a terminal. Reports an I/O error as the command's
     * failure.
     */
    static <T> T run(CliEnvironment environment, Function<BackupProgress, T> operation) {
        try (StageProgressBar bars = new StageProgressBar(environment)) {
            return operation.apply(bars.bar.isOnTerminal() ? bars : NONE);
        } catch (UncheckedIOException e) {
            throw new CommandException(ExitCode.FAILED, String.valueOf(e.getMessage()));
        }
    }

    @Override
    public void onProgress(Stage stage, long done, long total) {
        if (stage != current) {
            bar.close();
            bar =
                    stage == Stage.COPY
                            ? ProgressBar.ofKeys(environment)
                            : ProgressBar.ofBytes(environment);
            current = stage;
        }
        bar.update(
                done,
                total,
                switch (stage) {
                    case VERIFY -> "verifying the files";
                    case COPY -> "copying the keys";
                    case LOAD -> "loading the keys";
                });
    }

    @Override
    public void close() {
        bar.close();
    }
}
