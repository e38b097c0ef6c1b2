package io.flaredb.it.torture.transaction;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import java.time.Duration;
import java.util.function.Consumer;

/** Reads from a snapshot that expires soon, because a fault can prevent its release. */
final class ShortSnapshot {
    private static final Duration LIFETIME = Duration.ofSeconds(8);

    private ShortSnapshot() {}

    /**
     * Runs the reads and returns the snapshot's timestamp.
     *
     * @throws UnavailableException also if a fault has destroyed or outlasted the snapshot
     */
    static long read(FlareDb db, KeyRange range, Consumer<Snapshot> reads) {
        try (Snapshot snapshot = db.snapshot(range, LIFETIME)) {
            reads.accept(snapshot);
            return snapshot.timestamp();
        } catch (SnapshotLostException e) {
            throw new UnavailableException("the snapshot was lost", e);
        }
    }
}
