package io.flaredb.it.simulation.world;

import io.flaredb.rpc.time.TaskScheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/**
 * One incarnation of a server or client. Each task starts after a random delay, so the seed decides
 * how the threads interleave.
 */
public final class SimulatedProcess implements TaskScheduler, Executor {
    private final World world;
    private final String host;
    private final Map<String, SimulatedThread> threads = new HashMap<>();
    private final List<Runnable> pausedTasks = new ArrayList<>();
    private long pausedUntilNanos;
    private boolean alive = true;

    public SimulatedProcess(World world, String host) {
        this.world = world;
        this.host = host;
    }

    public World world() {
        return world;
    }

    public String host() {
        return host;
    }

    public boolean isAlive() {
        return alive;
    }

    /** Returns whether the current event belongs to this process. */
    public boolean isRunning() {
        return alive && world.running == this;
    }

    /** Drops all tasks and later messages. The current task continues without an effect. */
    public void kill() {
        alive = false;
    }

    public void pause(long nanos) {
        pausedUntilNanos = world.nowNanos() + nanos;
        world.after(nanos, this::runPausedTasks);
    }

    public void resume() {
        pausedUntilNanos = 0;
        runPausedTasks();
    }

    private void runPausedTasks() {
        pausedTasks.forEach(this::execute);
        pausedTasks.clear();
    }

    /** Runs a step of the current event, now or after its hold has ended. */
    void runStep(Step.Kind kind, Runnable action) {
        world.steps.pass(new Step(this, kind, world.cause()), action);
    }

    /** Returns an executor whose tasks are steps of one kind. */
    public Executor steps(String name) {
        var kind = new Step.Kind(name, Step.Type.TASK);
        return task -> execute(() -> runStep(kind, task));
    }

    public void stall(String thread, long nanos) {
        Objects.requireNonNull(threads.get(thread), thread).stall(nanos);
    }

    public void trace(String text) {
        if (alive) {
            world.trace(host, text);
        }
    }

    public void after(long delayNanos, Runnable task) {
        world.after(delayNanos, () -> runUnlessPaused(task));
    }

    private void runUnlessPaused(Runnable task) {
        if (world.nowNanos() < pausedUntilNanos) {
            pausedTasks.add(task);
        } else if (alive) {
            world.running = this;
            task.run();
        }
    }

    @Override
    public void execute(Runnable task) {
        executeAfter(world.latencyNanos(), task);
    }

    /** Unlike {@link #after}, passes the current cause on to the task. */
    void executeAfter(long delayNanos, Runnable task) {
        world.after(delayNanos, world.cause(), () -> runUnlessPaused(task));
    }

    @Override
    public long nanoTime() {
        return world.nowNanos();
    }

    @Override
    public RandomGenerator random() {
        return world.random();
    }

    @Override
    public Executor delayedExecutor(Duration delay) {
        return task -> after(delay.toNanos(), task);
    }

    @Override
    public <T> CompletableFuture<T> completeOnTimeout(
            CompletableFuture<T> future, T value, Duration timeout) {
        after(timeout.toNanos(), () -> future.complete(value));
        return future;
    }

    @Override
    public SimulatedThread newSerialExecutor(String name) {
        SimulatedThread thread = new SimulatedThread(this, name);
        threads.put(name, thread);
        return thread;
    }

    @Override
    public ThreadPoolExecutor newPool(String name, int threads, int maxQueued) {
        return new ThreadPoolExecutor(
                0, threads, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(1)) {
            @Override
            public void execute(Runnable task) {
                steps(name).execute(task);
            }
        };
    }

    @Override
    public Executor virtualThreads(String name) {
        // Only the etcd services wait for futures.
        return name.startsWith("etcd-") ? Coroutines.on(steps(name)) : steps(name);
    }

    @Override
    public Executor platformThreads(String name) {
        if (name.endsWith("-procedure")) {
            return Coroutines::runInCurrentEvent;
        }
        // The apply thread blocks until a checksum's thread has started.
        return name.equals("region-checksum") ? Runnable::run : steps(name);
    }
}
