package io.flaredb.it.history.file;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.checker.CheckReport;
import io.flaredb.it.history.checker.LinearizabilityChecker;
import io.flaredb.it.history.model.EtcdRegister;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Checks history files for linearizability; the entry point of {@code scripts/check-history.sh}.
 * Each file is a {@link HistoryFile} or a {@link JepsenLog}.
 *
 * <p>The exit code is the first of these that applies: 2 for invalid arguments, 3 if a file is
 * unreadable or malformed, 1 if a history is not linearizable, 4 if a check is undecided, and
 * otherwise 0.
 */
public final class CheckHistory {
    static final int INVALID_USAGE = 2;
    static final int UNREADABLE = 3;
    static final int NOT_LINEARIZABLE = 1;
    static final int UNDECIDED = 4;

    private CheckHistory() {}

    /**
     * Checks the files and exits with the verdict.
     *
     * @param args the timeout per file in seconds, followed by the files
     */
    public static void main(String[] args) {
        System.exit(run(List.of(args)));
    }

    /** Prints a verdict and any violations for each file, and returns the exit code. */
    @SuppressWarnings("SystemOut") // command-line tool
    static int run(List<String> args) {
        Optional<Duration> timeout = args.isEmpty() ? Optional.empty() : timeout(args.getFirst());
        if (timeout.isEmpty() || args.size() < 2) {
            System.err.println(
                    "check-history: expected a timeout between 1 and 86400 seconds"
                            + " and at least one file, got: "
                            + String.join(" ", args));
            return INVALID_USAGE;
        }
        // The search for one key may use half of the heap; the history needs the rest.
        CheckLimits limits = new CheckLimits(timeout.get(), Runtime.getRuntime().maxMemory() / 2);
        boolean unreadable = false;
        boolean violated = false;
        boolean undecided = false;
        for (String file : args.subList(1, args.size())) {
            try {
                CheckReport report = check(Path.of(file), limits);
                System.out.print(file + " " + report);
                violated |= report.verdict() == CheckReport.Verdict.VIOLATION;
                undecided |= report.verdict() == CheckReport.Verdict.UNDECIDED;
            } catch (IOException | IllegalArgumentException e) {
                System.err.println("check-history: " + file + " cannot be read: " + reason(e));
                unreadable = true;
            }
        }
        if (unreadable) {
            return UNREADABLE;
        }
        if (violated) {
            return NOT_LINEARIZABLE;
        }
        return undecided ? UNDECIDED : 0;
    }

    private static Optional<Duration> timeout(String text) {
        return text.matches("[0-9]{1,5}") && Integer.parseInt(text) >= 1
                ? Optional.of(Duration.ofSeconds(Integer.parseInt(text)))
                        .filter(each -> each.toDays() < 1 || each.equals(Duration.ofDays(1)))
                : Optional.empty();
    }

    private static CheckReport check(Path file, CheckLimits limits) throws IOException {
        if (HistoryFile.hasHeader(file)) {
            return HistoryFile.check(file, limits);
        }
        List<Operation<EtcdRegister.Input, EtcdRegister.Output>> log =
                JepsenLog.parse(Files.readAllLines(file));
        if (log.isEmpty()) {
            throw new IOException("no operations");
        }
        return new LinearizabilityChecker<>(new EtcdRegister(), limits).check(log);
    }

    /** Includes the exception type, because the message for a missing file is only its name. */
    private static String reason(Exception e) {
        String what = e.getClass().getSimpleName() + ": " + e.getMessage();
        return !(e instanceof IOException) || e.getCause() == null
                ? what
                : what + ": " + e.getCause().getMessage();
    }
}
