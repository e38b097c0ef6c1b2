package io.flaredb.cli.output;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Shows the progress of a long operation. On a terminal it redraws one line. Thread-safe.
 *
 * <p>The bars of {@link #ofBytes} and {@link #ofKeys} include the average rate and the remaining
 * time. They can be updated for every item, and are drawn only on a terminal.
 */
public final class ProgressBar implements AutoCloseable {
    /** The total of an operation whose size is not known in advance. */
    public static final long UNKNOWN_TOTAL = -1;

    private static final int STDOUT = 1;
    private static final int STDERR = 2;
    private static final int WIDTH = 30;
    private static final int WIDTH_WITH_RATE = 20; // leaves the line within 80 columns
    private static final long REDRAW_NANOS = Duration.ofMillis(100).toNanos();
    private static final String CLEAR_LINE = "\r\u001b[K";

    // A line that wraps in a narrow terminal could not be redrawn.
    private static final String WRAP_OFF = "\u001b[?7l";
    private static final String WRAP_ON = "\u001b[?7h";

    private final PrintStream stream;
    private final String unit;
    private final @Nullable LongFunction<String> amountFormat; // null for a bar without a rate
    private final boolean redraws;
    private final LongSupplier nanoClock;
    private final long startNanos;

    // Guarded by this.
    private long done;
    private long total;
    private long drawnNanos;
    private String shown = "";
    private String shownNote = "";

    /**
     * Creates a bar for a few slow steps. Outside a terminal it prints a line for each change.
     *
     * @param unit follows the numbers, for example "replicas moved"
     */
    public ProgressBar(PrintStream stream, String unit) {
        this(stream, " " + unit, null, isTerminal(STDERR), System::nanoTime);
    }

    ProgressBar(
            PrintStream stream,
            String unit,
            @Nullable LongFunction<String> amountFormat,
            boolean redraws,
            LongSupplier nanoClock) {
        this.stream = stream;
        this.unit = unit;
        this.amountFormat = amountFormat;
        this.redraws = redraws;
        this.nanoClock = nanoClock;
        this.startNanos = nanoClock.getAsLong();
    }

    /** Creates a bar on stderr that counts bytes. */
    public static ProgressBar ofBytes(CliEnvironment environment) {
        return withRate(environment, "", Table::size);
    }

    /** Creates a bar on stderr that counts keys. */
    public static ProgressBar ofKeys(CliEnvironment environment) {
        return withRate(environment, " keys", Long::toString);
    }

    private static ProgressBar withRate(
            CliEnvironment environment, String unit, LongFunction<String> amountFormat) {
        return new ProgressBar(
                environment.err(),
                unit,
                amountFormat,
                environment.ownsProcess() && isTerminal(STDERR),
                System::nanoTime);
    }

    /** Returns whether the stdout of this process is a terminal. */
    public static boolean isStdoutTerminal() {
        return isTerminal(STDOUT);
    }

    /** Returns whether the bar is drawn on a terminal. */
    public boolean isOnTerminal() {
        return redraws;
    }

    /** Shows the current progress. The total may be {@link #UNKNOWN_TOTAL}. */
    public void update(long done, long total) {
        update(done, total, "");
    }

    /**
     * Shows the current progress.
     *
     * @param note printed on a line of its own if it is new and not empty
     */
    public synchronized void update(long done, long total, String note) {
        this.done = done;
        this.total = total;
        boolean isNewNote = !note.isEmpty() && !note.equals(shownNote);
        if (isNewNote) {
            stream.print(redraws ? CLEAR_LINE : "");
            Diagnostics.print(stream, note);
            shownNote = note;
        }
        boolean isDue =
                isNewNote || shown.isEmpty() || nanoClock.getAsLong() - drawnNanos >= REDRAW_NANOS;
        if (amountFormat == null || (redraws && isDue)) {
            draw();
        }
    }

    /** Draws the last update and ends the bar's line. */
    @Override
    public synchronized void close() {
        if (redraws && !shown.isEmpty()) {
            draw();
            stream.print('\n');
            stream.flush();
            shown = "";
        }
    }

    private void draw() {
        drawnNanos = nanoClock.getAsLong();
        String line =
                amountFormat == null
                        ? bar(WIDTH) + done + "/" + total + unit
                        : lineWithRate(amountFormat);
        if (redraws) {
            stream.print(CLEAR_LINE + WRAP_OFF + line + WRAP_ON);
        } else if (!line.equals(shown)) {
            stream.print(line + '\n');
        }
        stream.flush();
        shown = line;
    }

    private String lineWithRate(LongFunction<String> format) {
        String line =
                total == UNKNOWN_TOTAL
                        ? format.apply(done) + unit
                        : bar(WIDTH_WITH_RATE)
                                + format.apply(done)
                                + "/"
                                + format.apply(total)
                                + unit;
        long elapsedNanos = drawnNanos - startNanos;
        if (done == 0 || elapsedNanos < REDRAW_NANOS) {
            return line;
        }
        double perSecond = done * 1e9 / elapsedNanos;
        line += ", " + format.apply(Math.round(perSecond)) + unit + "/s";
        if (done >= total) {
            return line;
        }
        Duration left = Duration.ofSeconds((long) Math.ceil((total - done) / perSecond));
        return line
                + String.format(
                        Locale.ROOT,
                        ", %d:%02d:%02d left",
                        left.toHours(),
                        left.toMinutesPart(),
                        left.toSecondsPart());
    }

    private String bar(int width) {
        int filled = done >= total ? width : (int) (done * width / total);
        return "[" + "#".repeat(filled) + "-".repeat(width - filled) + "] ";
    }

    /** Asks Linux first, because {@link System#console} describes only stdin and stdout. */
    @SuppressWarnings("SystemConsoleNull") // null for a daemon or in a pipe
    private static boolean isTerminal(int descriptor) {
        try {
            return Files.readSymbolicLink(Path.of("/proc/self/fd/" + descriptor))
                    .toString()
                    .matches("/dev/(pts/|tty).*");
        } catch (IOException notLinux) {
            return System.console() != null;
        }
    }
}
