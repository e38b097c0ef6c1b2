package io.flaredb.etcd.request;

import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Finds a large history that neither a client nor a retention compacts.
 *
 * @param revisions the number of revisions since the last compaction from which a history is large
 * @param sizeBytes their size on disk from which it is large
 * @param quietPeriod how long a compaction suppresses the warning
 */
record HistoryCheck(long revisions, long sizeBytes, Duration quietPeriod) {
    /** Allows for a daily compaction. */
    static final HistoryCheck DEFAULT = new HistoryCheck(100_000, 256 << 20, Duration.ofHours(25));

    @Nullable String warning(StorageEngine engine, RegionPeer region, Namespace namespace) {
        KeySpaceLayout layout = new KeySpaceLayout(namespace);
        KeySpaceState state =
                new MvccReader(engine.extensions(), layout)
                        .state(engine.applyState(region.id()).versionBase());
        long oldest = Math.max(1, state.getCompactRevision());
        long count = state.getRevision() - oldest;
        if (count == 0
                || (state.getCompactionTimeMs() != 0
                        && region.clock().nowMillis() - state.getCompactionTimeMs()
                                < quietPeriod.toMillis())) {
            return null;
        }
        ChangePosition from = ChangePosition.after(oldest);
        ChangePosition to = ChangePosition.after(state.getRevision());
        long storedBytes =
                engine.approximateSizeBytes(new KeyRange(layout.change(from), layout.change(to)))
                        + engine.approximateSizeBytes(
                                new KeyRange(layout.value(from), layout.value(to)));
        return count < revisions && storedBytes < sizeBytes
                ? null
                : "the %s has a history of %d revisions and about %d MiB that is not being compacted; set --etcd-auto-compaction-retention, or run 'etcdctl compact'"
                        .formatted(namespace, count, storedBytes >> 20);
    }
}
