package io.flaredb.compare.load;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Measures the share of CPU time that a set of processes spends in JIT compiler threads. While the
 * share is high, a benchmark measures compilation and unoptimized code instead of the system.
 *
 * <p>It reads Linux's per-thread statistics; see proc_pid_stat(5). On other platforms it reports 0.
 * Not thread-safe.
 */
final class JitMonitor {
    /** HotSpot's compiler thread names, which Linux truncates to 15 characters. */
    private static final Pattern COMPILER = Pattern.compile("C[12] CompilerThre");

    // Indexes among the fields that follow the thread name.
    private static final int USER_TICKS_AT = 11;
    private static final int SYSTEM_TICKS_AT = 12;

    private final List<Path> processes;
    // per thread, because the JVM stops idle compiler threads
    private Map<Path, ThreadTime> last = Map.of();

    private record ThreadTime(boolean isCompiler, long ticks) {}

    /**
     * Creates a monitor.
     *
     * @param processes the processes' directories in {@code /proc}
     */
    JitMonitor(List<Path> processes) {
        this.processes = List.copyOf(processes);
    }

    /** Monitors this client process and the trial's servers, which have the same parent process. */
    static JitMonitor ofTrial() {
        return new JitMonitor(
                ProcessHandle.current().parent().stream()
                        .flatMap(ProcessHandle::descendants)
                        .map(process -> Path.of("/proc", Long.toString(process.pid())))
                        .toList());
    }

    /**
     * Returns the compilers' share, from 0 to 1, since the previous call or since the processes
     * started.
     */
    double nextShare() {
        Map<Path, ThreadTime> now = new HashMap<>();
        processes.forEach(process -> readThreads(process, now));
        long compiling = 0;
        long total = 0;
        for (Map.Entry<Path, ThreadTime> thread : now.entrySet()) {
            ThreadTime before = last.get(thread.getKey());
            long ticks = thread.getValue().ticks() - (before == null ? 0 : before.ticks());
            total += ticks;
            compiling += thread.getValue().isCompiler() ? ticks : 0;
        }
        last = now;
        return total <= 0 ? 0 : (double) compiling / total;
    }

    private static void readThreads(Path process, Map<Path, ThreadTime> into) {
        try (Stream<Path> threads = Files.list(process.resolve("task"))) {
            threads.forEach(thread -> read(thread, into));
        } catch (IOException | UncheckedIOException e) {
            // The process has exited, or this is not Linux.
        }
    }

    private static void read(Path thread, Map<Path, ThreadTime> into) {
        try {
            String line = Files.readString(thread.resolve("stat"), StandardCharsets.ISO_8859_1);
            int nameEnd = line.lastIndexOf(')'); // The name may contain spaces and parentheses.
            String name = line.substring(line.indexOf('(') + 1, nameEnd);
            String[] fields = line.substring(nameEnd + 2).split(" ", -1);
            long ticks =
                    Long.parseLong(fields[USER_TICKS_AT]) + Long.parseLong(fields[SYSTEM_TICKS_AT]);
            into.put(thread, new ThreadTime(COMPILER.matcher(name).matches(), ticks));
        } catch (IOException e) {
            // The thread has exited.
        }
    }
}
