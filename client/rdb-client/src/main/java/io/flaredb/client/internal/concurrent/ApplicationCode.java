package io.flaredb.client.internal.concurrent;

import java.lang.System.Logger.Level;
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

    private static final ThreadLocal<@Nullable Scope> CURRENT_SCOPE = new ThreadLocal<>();

    private final @Nullable ClassLoader loader;
    private final @Nullable Scope scope;

    /** A piece of the application's code, such as the body of a transaction. */
    public interface Scope {
        /** Returns whether the code continues in the stages of the operations that it starts. */
        boolean isAsynchronous();
    }

    private ApplicationCode(@Nullable Scope scope) {
        this.loader = Thread.currentThread().getContextClassLoader();
        this.scope = scope;
    }

    /** Returns the context of a listener or supplier that the current thread registers. */
    public static ApplicationCode registered() {
        return new ApplicationCode(null);
    }

    /**
     * Returns an executor for the stages that depend on an operation that the current thread
     * starts. They stay in the thread's scope if that is asynchronous.
     */
    public static Executor continuingOn(Executor executor) {
        Scope scope = CURRENT_SCOPE.get();
        ApplicationCode stages =
                new ApplicationCode(scope != null && scope.isAsynchronous() ? scope : null);
        return task -> executor.execute(() -> stages.run(task));
    }

    /** Returns the context of code that belongs to a scope. */
    public static ApplicationCode in(Scope scope) {
        return new ApplicationCode(scope);
    }

    /** Returns the innermost scope in which the current thread is running. */
    public static @Nullable Scope currentScope() {
        return CURRENT_SCOPE.get();
    }

    /** Returns a task that runs a callback of the current thread with {@link #runCallback}. */
    public static Runnable callback(Supplier<String> name, Runnable callback) {
        ApplicationCode application = registered();
        return () -> application.runCallback(name, callback);
    }

    /** Calls code whose failure reaches the application as an exception or through a future. */
    public <T extends @Nullable Object> T call(Supplier<T> code) {
        ClassLoader previousLoader = swapLoader(loader);
        Scope previousScope = CURRENT_SCOPE.get();
        CURRENT_SCOPE.set(scope);
        try {
            return code.get();
        } finally {
            CURRENT_SCOPE.set(previousScope);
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
            try {
                thread.setContextClassLoader(loader);
            } catch (SecurityException denied) {
                // Under a security manager, the threads of the common pool have a fixed loader.
            }
        }
        return previous;
    }
}
