package io.flaredb.cli.output;

import java.util.function.Function;

/** Draws one progress bar for each stage of a command, if stderr is a terminal. Not thread-safe. */
public final class StageProgressBar implements AutoCloseable {
    private final CliEnvironment environment;
    private ProgressBar bar;
    private String current = "";

    public StageProgressBar(CliEnvironment environment) {
        this.environment = environment;
        this.bar = ProgressBar.ofKeys(environment);
    }

    public boolean isOnTerminal() {
        return bar.isOnTerminal();
    }

    /** Shows the progress of a stage. A new description starts a bar from {@code newBar}. */
    public void update(
            String stage, Function<CliEnvironment, ProgressBar> newBar, long done, long total) {
        if (!stage.equals(current)) {
            bar.close();
            bar = newBar.apply(environment);
            current = stage;
        }
        if (bar.isOnTerminal()) {
            bar.update(done, total, stage);
        }
    }

    @Override
    public void close() {
        bar.close();
    }
}
