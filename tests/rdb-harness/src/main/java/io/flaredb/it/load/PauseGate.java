package io.flaredb.it.load;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/** Pauses the threads of a load between operations. This class is thread-safe. */
final class PauseGate {
    @GuardedBy("this")
    private boolean closed;

    @GuardedBy("this")
    private int inFlight;

    /**
     * Starts an operation, blocking while the gate is closed. The operation's effects are visible
     * to a thread that later returns from {@link #awaitEmpty}.
     */
    synchronized void enter() throws InterruptedException {
        while (closed) {
            wait();
        }
        inFlight++;
    }

    synchronized void leave() {
        inFlight--;
        notifyAll();
    }

    /** Prevents new operations from starting. */
    synchronized void close() {
        closed = true;
    }

    /**
     * Waits until no operation is in flight. The wait is bounded by the operations' own timeouts.
     */
    synchronized void awaitEmpty() throws InterruptedException {
        while (inFlight > 0) {
            wait();
        }
    }

    synchronized void open() {
        closed = false;
        notifyAll();
    }
}
