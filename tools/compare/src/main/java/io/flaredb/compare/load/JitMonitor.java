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
 * Tells how much of their processor time some processes spend in Java's compilers. While that is
 * much, a load measures the compilers and code that is about to be replaced, not the system.
 *
 * <p>It reads what Linux tells of each thread, see proc_pid_stat(5); elsewhere it sees no
 * compiling. For one thread.
 */
final class JitMonitor {
    /** HotSpot's names, of which Linux keeps 15 letters. */
    private static final Pattern COMPILER = Pattern.compile("C[12] CompilerThre");

    // Fields behind a thread's name.
    private static final int USER_TICKS_AT = 11;
    private static final int SYSTEM_TICKS_AT = 12;

    private final List<Path> processes;
    private Map<Path, Time> last = Map.of(); // by thread: the JVM ends compilers that are idle

    private record Time(boolean compiles, long ticks) {}

    /**
     * @param processes their folders in {@code /proc}
     */
    JitMonitor(List<Path> processes) {
        this.processes = List.copyOf(processes);
    }

    /** Of a turn's client, which is this process, and its servers: they have one parent. */
    static JitMonitor ofTurn() {
        return new JitMonitor(
                ProcessHandle.current().parent().stream()
                        .flatMap(ProcessHandle::descendants)
                        .map(process -> Path.of("/proc", Long.toString(process.pid())))
                        .toList());
    }

    /** The compilers' share since the last call, or since the processes began: 0 to 1. */
    double nextShare() {
        Map<Path, Time> now = new HashMap<>();
        processes.forEach(process -> readThreads(process, now));
        long compiling = 0;
        long all = 0;
        for (Map.Entry<Path, Time> thread : now.entrySet()) {
            Time before = last.get(thread.getKey());
            long ticks = thread.getValue().ticks() - (before == null ? 0 : before.ticks());
            all += ticks;
            compiling += thread.getValue().compiles() ? ticks : 0;
        }
        last = now;
        return all <= 0 ? 0 : (double) compiling / all;
    }

    private static void readThreads(Path process, Map<Path, Time> into) {
        try (Stream<Path> threads = Files.list(process.resolve("task"))) {
            threads.forEach(thread -> read(thread, into));
        } catch (IOException | UncheckedIOException e) {
            // It has ended, or this is not Linux.
        }
    }

    private static void read(Path thread, Map<Path, Time> into) {
        try {
            String line = Files.readString(thread.resolve("stat"), StandardCharsets.ISO_8859_1);
            int nameEnd = line.lastIndexOf(')'); // a name may have blanks and brackets
            String name = line.substring(line.indexOf('(') + 1, nameEnd);
            String[] fields = line.substring(nameEnd + 2).split(" ", -1);
            long ticks =
                    Long.parseLong(fields[USER_TICKS_AT]) + Long.parseLong(fields[SYSTEM_TICKS_AT]);
            into.put(thread, new Time(COMPILER.matcher(name).matches(), ticks));
        } catch (IOException e) {
            // It has ended.
        }
    }
}
