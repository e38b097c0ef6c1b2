package io.flaredb.it.simulation.world;

import io.flaredb.storage.FailPoint;
import java.lang.reflect.Constructor;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;

/**
 * Runs tasks that block. Each has a virtual thread whose carrier is the thread of the simulation,
 * so it continues in an event of its process, and the seed decides when.
 */
final class Coroutines {
    private static final Constructor<?> BUILDER = builderWithScheduler();

    /** The tasks that the current coroutine asks its carrier to run. */
    private static final ThreadLocal<Queue<Runnable>> REQUESTS = new ThreadLocal<>();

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
     * Starts a procedure of a control loop. It runs inside the event that starts or unparks it, so
     * that event never has to wait for it. It inherits the simulation's observers.
     */
    static void runInCurrentEvent(Runnable task) {
        Queue<Runnable> parentRequests = REQUESTS.get();
        if (parentRequests != null) { // only a platform thread can mount a virtual thread
            Semaphore started = new Semaphore(0);
            parentRequests.add(() -> {
                runInCurrentEvent(task);
                started.release();
            });
            started.acquireUninterruptibly();
            return;
        }
        Queue<Runnable> requests = new ArrayDeque<>();
        Executor carrier =
                continuation -> {
                    continuation.run();
                    Runnable request = requests.poll();
                    if (request != null) {
                        request.run();
                    }
                };
        Consumer<FailPoint> failPoints = FailPoint.OBSERVER.get();
        World world = FailureLog.WORLD.get();
        on(carrier)
                .execute(() -> {
                    REQUESTS.set(requests);
                    FailPoint.OBSERVER.set(failPoints);
                    FailureLog.observe(world, task);
                });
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
