package io.flaredb.fuzz.harness;

import com.sun.management.ThreadMXBean;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultPromise;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.stream.Stream;

/**
 * Runs inputs against a target and applies the checks that all targets share: bounded allocation,
 * no uncaught exception on any thread, and no exception logged as an error.
 *
 * <p>The checks are process-wide, so only one harness may be open at a time.
 */
public final class FuzzHarness {
    private static final ThreadMXBean THREADS =
            ManagementFactory.getPlatformMXBean(ThreadMXBean.class);
    private static final int ALLOCATION_RETRIES = 4;
    private static final Queue<Throwable> BACKGROUND_FAILURES = new ConcurrentLinkedQueue<>();

    static {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> report(failure));
        Logger root = Logger.getLogger("");
        Stream.of(root.getHandlers()).forEach(root::removeHandler);

        root.addHandler(new ErrorLogHandler());
    }

    private final FuzzTarget target;

    public FuzzHarness(FuzzTarget target) {
        this.target = target;
        Logger.getLogger("").setLevel(target.logsRejections() ? Level.OFF : Level.SEVERE);
    }

    /** Records a failure of another thread, such as a server's fatal error, as a finding. */
    public static void report(Throwable failure) {
        BACKGROUND_FAILURES.add(failure);
    }

    /** Processes one input. Any exception is a finding. */
    public void run(byte[] input) throws Exception {
        long limit = (4L << 20) + 1_024L * input.length; // heap bytes, for all threads together
        long allocated = runAndMeasure(input);
        // Class loading and background tasks also allocate, so only a repeated excess is a finding.
        for (int i = 0; i < ALLOCATION_RETRIES && allocated > limit; i++) {
            allocated = runAndMeasure(input);
        }
        if (allocated > limit) {
            throw new Finding(
                    "allocation",
                    "%d input bytes allocated %d bytes; the limit is %d"
                            .formatted(input.length, allocated, limit));
        }
    }

    private long runAndMeasure(byte[] input) throws Exception {
        target.prepare();
        long before = THREADS.getTotalThreadAllocatedBytes();
        try {
            target.run(input);
        } finally {
            throwBackgroundFailure(); // it is usually the cause if the target has failed too
        }
        return THREADS.getTotalThreadAllocatedBytes() - before;
    }

    /** Closes the target and reports any failure that followed the last input. */
    public void close() throws Exception {
        target.close();
        throwBackgroundFailure();
    }

    private static void throwBackgroundFailure() {
        Throwable failure = BACKGROUND_FAILURES.poll();
        if (failure != null) {
            BACKGROUND_FAILURES.clear();
            throw new AssertionError("a background thread failed: " + failure, failure);
        }
    }

    /** Deletes a directory and its contents, if it exists. */
    public static void deleteTree(Path root) throws IOException {
        if (Files.exists(root)) {
            try (Stream<Path> tree = Files.walk(root)) {
                for (Path file : tree.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(file);
                }
            }
        }
    }

    private static final class ErrorLogHandler extends Handler {
        /**
         * gRPC adds its listener to a write after it has queued the write. The response can arrive
         * and the server can stop in between, and Netty then logs that the listener cannot run.
         */
        private static final String LATE_LISTENERS =
                DefaultPromise.class.getName() + ".rejectedExecution";

        @Override
        public void publish(LogRecord record) {
            if (record.getThrown() != null && !LATE_LISTENERS.equals(record.getLoggerName())) {
                report(record.getThrown());
            }
        }

        @Override
        public void flush() {
            // This handler has no buffer.
        }

        @Override
        public void close() {
            // This handler has no resources.
        }
    }
}
