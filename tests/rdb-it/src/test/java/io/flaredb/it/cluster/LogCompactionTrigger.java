package io.flaredb.it.cluster;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.it.process.FlareProcess;
import java.time.Duration;
import java.util.Random;
import java.util.function.BooleanSupplier;

/** Triggers Raft log compaction by writing many log entries to a small number of keys. */
final class LogCompactionTrigger {
    /** The server option that sets the number of log entries between snapshots. */
    static final String OPTION = "--snapshot-count=200";

    /** Enough entries for two snapshots, because only the second snapshot compacts the log. */
    private static final int ENTRIES = 500;

    private static final int LARGE_VALUES = 8;
    private static final int LARGE_VALUE_BYTES = 256 << 10;
    private static final Bytes KEY = Bytes.utf8("small");

    private LogCompactionTrigger() {}

    /**
     * Writes enough entries to compact the log, and enough data for a snapshot of several messages.
     */
    static void forceCompaction(FlareDb db) {
        byte[] value = new byte[LARGE_VALUE_BYTES];
        new Random(1).nextBytes(value); // incompressible
        for (int i = 0; i < LARGE_VALUES; i++) {
            put(db, Bytes.utf8("large/" + i), Bytes.wrap(value));
        }
        for (int i = 0; i < ENTRIES; i++) { // sequential, so each put is its own log entry
            put(db, KEY, KEY);
        }
    }

    /** Retries until the put succeeds, because leadership may change on a loaded machine. */
    private static void put(FlareDb db, Bytes key, Bytes value) {
        await("put")
                .atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .until(() -> {
                    db.raw().put(key, value);
                    return true;
                });
    }

    /** Writes until the server has crashed. Failed writes are ignored. */
    static void writeUntilCrash(FlareDb db, BooleanSupplier crashed) {
        await("a crash during log compaction")
                .atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(1))
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .until(() -> {
                    if (!crashed.getAsBoolean()) {
                        db.raw().put(KEY, KEY);
                    }
                    return crashed.getAsBoolean();
                });
    }
}
