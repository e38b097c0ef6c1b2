package io.flaredb.cli.lock;

import java.lang.invoke.MethodHandle;
import java.lang.reflect.Array;
import java.util.Arrays;
import java.util.Optional;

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
        return "Linux".equals(System.getProperty("os.name"))
                && call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0) == 0;
    }

    /** Removes a process from the process table if it is an adopted child that has exited. */
    static void reap(ProcessHandle process) {
        call("waitpid", process.pid(), 0, WNOHANG);
    }

    /**
     * Calls a function of the C library. On 64-bit Linux, integer, pointer and variadic arguments
     * are all passed in the same registers.
     */
    private static int call(String name, long first, long second, long third) {
        try {
            return (int) link(name).invokeExact(first, second, third);
        } catch (Throwable e) {
            throw new IllegalStateException("the system call " + name + " failed", e);
        }
    }

    /** Uses reflection because {@code java.lang.foreign} is a preview API in Java 21. */
    private static MethodHandle link(String name) throws ReflectiveOperationException {
        Class<?> layoutType = foreign("MemoryLayout");
        Class<?> descriptorType = foreign("FunctionDescriptor");
        Object result = foreign("ValueLayout").getField("JAVA_INT").get(null);
        Object[] parameters = (Object[]) Array.newInstance(layoutType, 3);
        Arrays.fill(parameters, foreign("ValueLayout").getField("JAVA_LONG").get(null));
        Object descriptor =
                descriptorType
                        .getMethod("of", layoutType, parameters.getClass())
                        .invoke(null, result, parameters);

        Class<?> linkerType = foreign("Linker");
        Object linker = linkerType.getMethod("nativeLinker").invoke(null);
        Object library = linkerType.getMethod("defaultLookup").invoke(linker);
        Object address =
                foreign("SymbolLookup").getMethod("find", String.class).invoke(library, name);
        Object options = Array.newInstance(foreign("Linker$Option"), 0);
        return (MethodHandle)
                linkerType
                        .getMethod(
                                "downcallHandle",
                                foreign("MemorySegment"),
                                descriptorType,
                                options.getClass())
                        .invoke(linker, ((Optional<?>) address).orElseThrow(), descriptor, options);
    }

    private static Class<?> foreign(String simpleName) throws ClassNotFoundException {
        return Class.forName("java.lang.foreign." + simpleName);
    }
}
