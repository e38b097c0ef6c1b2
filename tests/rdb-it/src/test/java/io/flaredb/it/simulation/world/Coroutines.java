package io.flaredb.it.simulation.world;

import java.lang.reflect.Constructor;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/**
 * Runs tasks that block. Each has a virtual thread whose carrier is the thread of the simulation,
 * so it continues in an event of its process, and the seed decides when.
 */
final class Coroutines {
    private static final Constructor<?> BUILDER = builderWithScheduler();

    private Coroutines() {}

    /** Unlike other virtual threads, those of this executor are collected if they never end. */
    static Executor on(Executor process) {
        try {
            var threads = (Thread.Builder) BUILDER.newInstance(process);
            return Executors.newThreadPerTaskExecutor(threads.factory());
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * The JDK keeps this constructor for its own tests. The factory opens it without a JVM option.
     */
    private static Constructor<?> builderWithScheduler() {
        try {
            Class<?> builder = Class.forName("java.lang.ThreadBuilders$VirtualThreadBuilder");
            Class<?> factory = Class.forName("sun.reflect.ReflectionFactory");
            return (Constructor<?>)
                    factory.getMethod(
                                    "newConstructorForSerialization",
                                    Class.class,
                                    Constructor.class)
                            .invoke(
                                    factory.getMethod("getReflectionFactory").invoke(null),
                                    builder,
                                    builder.getDeclaredConstructor(Executor.class));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(
                    "this JDK has no virtual threads with a custom scheduler", e);
        }
    }
}
