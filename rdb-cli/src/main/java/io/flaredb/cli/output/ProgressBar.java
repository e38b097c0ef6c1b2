package io.flaredb.cli.output;

import java.io.Console;
import java.io.PrintStream;

/**
 * Shows the progress of a long operation. On a terminal it redraws one line; elsewhere it prints a
 * line for each change. Not thread-safe.
 */
public final class ProgressBar implements AutoCloseable {
    private static final int WIDTH = 30;
    private static final String CLEAR_LINE = "\r\u001b[K";

    private final PrintStream stream;
    private final String unit;
    private final boolean redraws;
    private String shown = "";
    private String shownNote = "";

    /**
     * Creates a bar without printing it.
     *
     * @param unit follows the numbers, for example "replicas moved"
     */
    @SuppressWarnings("SystemConsoleNull") // null for a daemon or in a pipe
    public ProgressBar(PrintStream stream, String unit) {
        Console console = System.console();
        this.stream = stream;
        this.unit = unit;
        this.redraws = console != null && console.isTerminal();
    }

    /**
     * Shows the current progress.
     *
     * @param note printed on a line of its own if it is new and not empty
     */
    public void update(long done, long total, String note) {
        int filled = total == 0 ? WIDTH : (int) (done * WIDTH / total);
        String line =
                "[%s%s] %d/%d %s"
                        .formatted(
                                "#".repeat(filled), "-".repeat(WIDTH - filled), done, total, unit);
        if (!note.isEmpty() && !note.equals(shownNote)) {
            stream.print(redraws ? CLEAR_LINE : "");
            Diagnostics.print(stream, note);
            shownNote = note;
        }
        if (redraws) {
            stream.print(CLEAR_LINE + line);
        } else if (!line.equals(shown)) {
            stream.print(line + '\n');
        }
        stream.flush();
        shown = line;
    }

    /** Ends the bar's line. */
    @Override
    public void close() {
        if (redraws && !shown.isEmpty()) {
            stream.print('\n');
            stream.flush();
        }
    }
}
