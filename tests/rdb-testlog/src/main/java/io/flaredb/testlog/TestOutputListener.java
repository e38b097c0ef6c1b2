package io.flaredb.testlog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.FileReader;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.Map;
import java.util.Objects;
import java.util.Timer;
import java.util.TimerTask;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * Sends standard output and standard error to {@code target/test-output/CLASS.log}, and prints an
 * excerpt when a test fails. {@code -Dflaredb.test.console} disables this. Surefire's own
 * redirection never shows the files, and CI keeps only the console. A summary counts the tests,
 * gives the reason for each skipped one, and tells how to repeat each failed one.
 *
 * <p>Test classes run concurrently. A thread's output belongs to the class that started the thread.
 * A pooled thread can outlive that class, and then writes to all running classes.
 */
public final class TestOutputListener implements TestExecutionListener {
    private static final Path DIRECTORY = Path.of("target", "test-output").toAbsolutePath();
    private static final int SHOWN_LINES = 150;
    private static final Pattern SEED = Pattern.compile("^seed (?:= )?(-?\\d+)");
    private static final long OVERDUE_MINUTES = 5;
    private static final ThreadLocal<@Nullable ClassLog> OWNER = new InheritableThreadLocal<>();

    private final boolean enabled = !Boolean.getBoolean("flaredb.test.console");
    private final Map<String, ClassLog> running = new ConcurrentHashMap<>(); // by unique ID
    private final AtomicInteger tests = new AtomicInteger();
    private final AtomicInteger failures = new AtomicInteger();
    private final Map<String, String> skipped = new ConcurrentSkipListMap<>(); // by unique ID
    private final Map<String, FailedTest> failed = new ConcurrentSkipListMap<>(); // by name
    private final Timer watchdog = new Timer("test-watchdog", true);
    private volatile @Nullable TestPlan plan;
    private volatile PrintStream console = System.out;
    private volatile PrintStream errors = System.err;

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        this.plan = plan;
        console = System.out; // Surefire has replaced it by now
        errors = System.err;
        if (enabled) {
            System.setOut(new PrintStream(new Router(), false, UTF_8));
            System.setErr(System.out);
        }
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (enabled && test.getSource().orElse(null) instanceof ClassSource source) {
            ClassLog log = new ClassLog(test.getUniqueId(), source.getClassName());
            running.put(log.id, log);
            watchdog.schedule(log, TimeUnit.MINUTES.toMillis(OVERDUE_MINUTES));
        }
        ClassLog log = logOf(test);
        OWNER.set(log);
        if (log != null) {
            log.out.println("--- " + test.getDisplayName());
        }
    }

    /**
     * Records a test, or all tests of a class. A parameterized test that never started counts once.
     */
    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (test.getSource().orElse(null) instanceof MethodSource method) {
            skipped.put(
                    test.getUniqueId(),
                    "%s.%s: %s"
                            .formatted(
                                    method.getJavaClass().getSimpleName(),
                                    method.getMethodName(),
                                    reason.replaceFirst("^Assumption failed: ", "")
                                            .replaceAll("\\s+", " ")
                                            .strip()));
        } else {
            requireNonNull(plan)
                    .getChildren(test)
                    .forEach(child -> executionSkipped(child, reason));
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            executionSkipped(
                    test,
                    result.getThrowable().map(Throwable::getMessage).orElse("no reason given"));
        } else if (test.isTest()) {
            tests.incrementAndGet();
        }
        ClassLog log = logOf(test);
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            failures.incrementAndGet();
            String seed =
                    logsOf(test)
                            .map(ClassLog::lastSeed)
                            .filter(Objects::nonNull)
                            .findFirst()
                            .orElse(null);
            FailedTest failure =
                    FailedTest.of(requireNonNull(plan), test, log == null ? null : log.file, seed);
            failed.putIfAbsent(failure.name(), failure);
            if (log != null) {
                result.getThrowable().map(Throwable::toString).ifPresent(log.out::println);
                log.show("FAILED " + failure.name());
            }
        }
        if (log != null && running.remove(test.getUniqueId(), log)) {
            log.cancel();
            log.out.close();
        }
    }

    @Override
    public void testPlanExecutionFinished(TestPlan plan) {
        System.setOut(console);
        System.setErr(errors);
        if (tests.get() + failures.get() + skipped.size() > 0) {
            StringBuilder summary =
                    new StringBuilder(
                            "%s: Tests run: %d, Failures: %d, Skipped: %d"
                                    .formatted(
                                            Path.of("").toAbsolutePath().getFileName(),
                                            tests.get(),
                                            failures.get(),
                                            skipped.size()));
            skipped.values().forEach(line -> summary.append("\n  skipped ").append(line));
            failed.values().forEach(test -> summary.append("\n").append(test.describe()));
            console.println(summary);
        }
    }

    /** Returns the log of the innermost class that contains the test. */
    private @Nullable ClassLog logOf(TestIdentifier test) {
        return logsOf(test).findFirst().orElse(null);
    }

    /** Returns the logs of the classes that contain the test, innermost first. */
    private Stream<ClassLog> logsOf(TestIdentifier test) {
        return running.values().stream()
                .filter(log -> test.getUniqueId().startsWith(log.id))
                .sorted(Comparator.comparingInt(log -> -log.id.length()));
    }

    private final class Router extends OutputStream {
        @Override
        public void write(int value) {
            write(new byte[] {(byte) value}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) {
            ClassLog own = OWNER.get();
            if (own != null && running.containsKey(own.id)) {
                own.out.write(bytes, offset, length);
            } else {
                running.values().forEach(log -> log.out.write(bytes, offset, length));
            }
        }
    }

    /** The output of one class. As a task, it reports that the class may hang. */
    private final class ClassLog extends TimerTask {
        final String id;
        final Path file;
        final PrintStream out;

        ClassLog(String id, String className) {
            this.id = id;
            this.file = DIRECTORY.resolve(className + ".log");
            try {
                Files.createDirectories(DIRECTORY);
                // Unlike a channel, this stream survives the interruption of a writing thread.
                this.out = new PrintStream(new FileOutputStream(file.toFile()), false, UTF_8);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        @Override
        public void run() {
            show("STILL RUNNING after " + OVERDUE_MINUTES + " minutes");
        }

        /** Prints the last lines. */
        void show(String reason) {
            Deque<String> last = new ArrayDeque<>();
            forEachLine(line -> {
                last.add(line);
                if (last.size() > SHOWN_LINES) {
                    last.remove();
                }
            });
            console.println(
                    reason + "; the end of " + file + ":\n  | " + String.join("\n  | ", last));
        }

        @Nullable String lastSeed() {
            Deque<String> seeds = new ArrayDeque<>();
            forEachLine(
                    line -> SEED.matcher(line).results().forEach(seed -> seeds.add(seed.group(1))));
            return seeds.peekLast();
        }

        private void forEachLine(Consumer<String> action) {
            try (var reader = new BufferedReader(new FileReader(file.toFile(), UTF_8))) {
                reader.lines().forEach(action);
            } catch (IOException e) {
                action.accept("cannot read the file: " + e);
            }
        }
    }
}
