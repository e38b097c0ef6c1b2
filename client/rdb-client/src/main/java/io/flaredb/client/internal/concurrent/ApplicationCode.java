package io.flaredb.client.internal.concurrent;

import io.flaredb.net.flow.Futures;
import java.lang.StackWalker.StackFrame;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Calls the application's code in the context of the thread that registered it. Thread-safe.
 *
 * <p>Applications share the client's threads, so a thread's own context class loader may belong to
 * another application. Their code can also throw any {@link Throwable}, because only the Java
 * compiler checks exceptions.
 */
public final class ApplicationCode {
    private static final System.Logger LOG = System.getLogger(ApplicationCode.class.getName());

    private static final ThreadLocal<@Nullable ApplicationCode> RUNNING = new ThreadLocal<>();

    private final @Nullable ClassLoader loader;
    private final boolean isContinuation;
    private volatile @Nullable Scope scope;

    /** A piece of the application's code, such as the body of a transaction. */
    public interface Scope {}

    private ApplicationCode(@Nullable Scope scope, boolean isContinuation) {
        this.loader = Thread.currentThread().getContextClassLoader();
        this.scope = scope;
        this.isContinuation = isContinuation;
    }

    /** Returns the context of a listener or supplier that the current thread registers. */
    public static ApplicationCode registered() {
        return new ApplicationCode(null, /* isContinuation= */ false);
    }

    /**
     * Returns the context of the stages that depend on an operation that the current thread starts.
     * They stay in the thread's scope, unless other code also depends on the operation.
     */
    public static ApplicationCode continuation() {
        return new ApplicationCode(currentScope(), /* isContinuation= */ true);
    }

    /** Returns the context of code that belongs to a scope. */
    public static ApplicationCode in(Scope scope) {
        return new ApplicationCode(scope, /* isContinuation= */ false);
    }

    /** Returns the innermost scope in which the current thread is running. */
    public static @Nullable Scope currentScope() {
        ApplicationCode running = RUNNING.get();
        Scope current = running == null ? null : running.scope;
        return current == null || isWaiting() ? null : current;
    }

    /** A thread that waits for a future may run unrelated stages, and the tasks of its pool. */
    private static boolean isWaiting() {
        return StackWalker.getInstance()
                .walk(frames ->
                        frames.takeWhile(frame -> !isIn(frame, ApplicationCode.class, "call"))
                                .anyMatch(frame ->
                                        isIn(frame, CompletableFuture.class, "join")
                                                || isIn(frame, CompletableFuture.class, "get")));
    }

    private static boolean isIn(StackFrame frame, Class<?> type, String method) {
        return frame.getClassName().equals(type.getName()) && frame.getMethodName().equals(method);
    }

    /**
     * One thread runs all stages of a future. If a scope has shared the future, for example through
     * a cache, its own stages cannot be told from the others, so none of them belongs to it.
     */
    void onNewDependent() {
        if (isContinuation && currentScope() != scope) {
            scope = null;
        }
    }

    boolean hasScope() {
        return scope != null;
    }

    /** Returns an executor that runs its tasks in this context. */
    public Executor on(Executor executor) {
        return task -> executor.execute(() -> run(task));
    }

    /** Returns a future for the application, which the caller completes {@link #on} an executor. */
    public <T extends @Nullable Object> CompletableFuture<T> newFuture(Executor executor) {
        return hasScope() ? new ScopedFuture<>(this, executor) : new CompletableFuture<>();
    }

    /** Returns a future that completes like a stage, but in this context and on an executor. */
    public <T extends @Nullable Object> CompletableFuture<T> completeOn(
            Executor executor, CompletionStage<T> stage) {
        return Futures.relay(stage, on(executor), newFuture(executor));
    }

    /** Returns a task that runs a callback of the current thread with {@link #runCallback}. */
    public static Runnable callback(Supplier<String> name, Runnable callback) {
        ApplicationCode application = registered();
        return () -> application.runCallback(name, callback);
    }

    /** Calls code whose failure reaches the application as an exception or through a future. */
    public <T extends @Nullable Object> T call(Supplier<T> code) {
        ClassLoader previousLoader = swapLoader(loader);
        ApplicationCode previous = RUNNING.get();
        RUNNING.set(this);
        try {
            return code.get();
        } finally {
            RUNNING.set(previous);
            swapLoader(previousLoader);
        }
    }

    /** Like {@link #call}, for code without a result. */
    public void run(Runnable code) {
        call(() -> {
            code.run();
            return true;
        });
    }

    /**
     * Runs code that no caller waits for. Logs whatever it throws.
     *
     * @param name describes the code in the log, for example "a listener of the key a"
     * @return the failure, or null if there is none
     */
    public @Nullable Throwable runCallback(Supplier<String> name, Runnable callback) {
        Throwable failure = tryRun(callback);
        if (failure != null) {
            LOG.log(Level.WARNING, name.get() + " threw an exception", failure);
        }
        return failure;
    }

    /** Like {@link #runCallback}, for code that could fail too often to log each failure. */
    public @Nullable Throwable tryRun(Runnable callback) {
        try {
            run(callback);
            return null;
        } catch (Throwable failure) {
            return failure;
        }
    }

    private static @Nullable ClassLoader swapLoader(@Nullable ClassLoader loader) {
        Thread thread = Thread.currentThread();
        ClassLoader previous = thread.getContextClassLoader();
        if (previous != loader) {
            thread.setContextClassLoader(loader);
        }
        return previous;
    }
}
