package io.flaredb.cli.lock;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/**
 * Makes this process the parent of its orphaned descendants, so that it can still find them. See
 * {@code PR_SET_CHILD_SUBREAPER} in Linux's prctl(2).
 */
final class Subreaper {
    private static final int PR_SET_CHILD_SUBREAPER = 36;
    private static final int WNOHANG = 1;

    private Subreaper() {}

    /** Starts adopting orphans. Returns false if the operating system does not support that. */
    static boolean enable() {
        if (!"Linux".equals(System.getProperty("os.name"))) {
            return false;
        }
        MethodHandle prctl =
                link(
                        "prctl",
                        FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_LONG),
                        Linker.Option.firstVariadicArg(1));
        return call(prctl, PR_SET_CHILD_SUBREAPER, 1L) == 0;
    }

    /** Removes a process from the process table if it is an adopted child that has exited. */
    static void reap(ProcessHandle process) {
        MethodHandle waitpid =
                link("waitpid", FunctionDescriptor.of(JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT));
        int _ = call(waitpid, (int) process.pid(), MemorySegment.NULL, WNOHANG);
    }

    @SuppressWarnings("restricted")
    private static MethodHandle link(
            String name, FunctionDescriptor type, Linker.Option... options) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type, options);
    }

    private static int call(MethodHandle function, Object... arguments) {
        try {
            return (int) function.invokeWithArguments(arguments);
        } catch (Throwable e) {
            throw new IllegalStateException("a system call failed", e);
        }
    }
}
