package io.flaredb.it.simulation.world;

import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Passes the exceptions that a store only logs to {@link World#checkExpected}. */
public final class FailureLog extends Handler {
    private static final Logger SERVER = Logger.getLogger("io.flaredb.server");
    static final ThreadLocal<World> WORLD = new ThreadLocal<>();

    static {
        SERVER.setLevel(Level.FINE);
        SERVER.addHandler(new FailureLog());
    }

    private FailureLog() {}

    /** Runs a scenario, and observes what its thread logs. */
    public static void observe(World world, Runnable scenario) {
        WORLD.set(world);
        try {
            scenario.run();
        } finally {
            WORLD.remove();
        }
    }

    @Override
    public void publish(LogRecord record) {
        World world = WORLD.get();
        if (world != null) {
            world.checkExpected(record.getThrown());
        }
    }

    @Override
    public void flush() {}

    @Override
    public void close() {}
}
