package io.flaredb.it.torture.verdict;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Describes the platform threads of this JVM and the last error of each. Thread-safe. */
public final class ThreadDiagnostics {
    /** By thread name. An entry outlives its thread, whose client may later fail to recover. */
    private static final Map<String, String> LAST_ERRORS = new ConcurrentSkipListMap<>();

    private ThreadDiagnostics() {}

    /** Records the error of a client call on this thread, even if a fault explains it. */
    public static void recordError(Throwable error) {
        LAST_ERRORS.put(Thread.currentThread().getName(), Instant.now() + " " + error);
    }

    /** Returns a thread's last error and its stack. */
    static String describe(Thread thread) {
        return "last error: "
                + LAST_ERRORS.getOrDefault(thread.getName(), "none")
                + format(thread.getStackTrace());
    }

    /** Returns all last errors and all stacks. Threads with equal stacks are listed together. */
    static String dump() {
        Map<String, String> threadsByStack = new TreeMap<>();
        for (ThreadInfo thread : ManagementFactory.getThreadMXBean().dumpAllThreads(false, false)) {
            threadsByStack.merge(
                    format(thread.getStackTrace()), header(thread), (a, b) -> a + "\n" + b);
        }
        StringBuilder text = new StringBuilder("at " + Instant.now() + "\n");
        LAST_ERRORS.forEach(
                (name, error) -> text.append("\nlast error of %s: %s".formatted(name, error)));
        threadsByStack.forEach(
                (stack, threads) -> text.append("\n\n").append(threads).append(stack));
        return text.toString();
    }

    private static String header(ThreadInfo thread) {
        String state = "\"%s\" %s".formatted(thread.getThreadName(), thread.getThreadState());
        return thread.getLockOwnerName() == null
                ? state
                : "%s on %s, owned by \"%s\""
                        .formatted(state, thread.getLockName(), thread.getLockOwnerName());
    }

    private static String format(StackTraceElement[] stack) {
        return Stream.of(stack).map(frame -> "\n    at " + frame).collect(Collectors.joining());
    }
}
