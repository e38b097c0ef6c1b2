package io.flaredb.it.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.process.FlareProcess;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Measures how long writes are unavailable to one client after each server kill. */
final class OutageMeter {
    private final String name;
    private final FlareDb db;
    private final Bytes key;
    private final List<Duration> durations = new ArrayList<>();

    /**
     * Creates a meter.
     *
     * @param db a client whose region cache is already populated, like that of a running
     *     application
     * @param key the key to write; it must be in the region that loses a replica
     */
    OutageMeter(String name, FlareDb db, Bytes key) {
        this.name = name;
        this.db = db;
        this.key = key;
    }

    /**
     * Runs an action that kills a server. Returns the time from the kill until a write that started
     * after the kill is acknowledged.
     */
    Duration measure(Runnable kill) {
        awaitAcknowledgement();
        kill.run();
        long killedNanos = System.nanoTime();
        awaitAcknowledgement();
        Duration outage = Duration.ofNanos(System.nanoTime() - killedNanos);
        durations.add(outage);
        return outage;
    }

    private void awaitAcknowledgement() {
        long startNanos = System.nanoTime();
        while (!isAcknowledged()) {
            if (System.nanoTime() - startNanos > FlareProcess.DEADLINE.toNanos()) {
                throw new AssertionError(name + ": no write was acknowledged");
            }
        }
    }

    private boolean isAcknowledged() {
        try {
            db.raw().put(key, Bytes.utf8("probe"));
            return true;
        } catch (UnavailableException | OutcomeUnknownException e) {
            return false;
        }
    }

    /**
     * Returns a one-line summary with the number of outages and their median and maximum duration.
     */
    String summary() {
        if (durations.isEmpty()) {
            return name + ": none";
        }
        List<Duration> sorted = new ArrayList<>(durations);
        Collections.sort(sorted);
        return "%s: %d, median %d ms, max %d ms"
                .formatted(
                        name,
                        sorted.size(),
                        sorted.get(sorted.size() / 2).toMillis(),
                        sorted.getLast().toMillis());
    }
}
