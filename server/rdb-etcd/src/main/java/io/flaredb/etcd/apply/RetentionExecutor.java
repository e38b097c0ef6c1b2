package io.flaredb.etcd.apply;

import com.google.common.collect.Iterables;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.proto.RevisionSample;

/**
 * Executes an automatic compaction. The ages of revisions come from replicated samples in region
 * time, so they survive elections and restarts, and no wall clock can shorten them.
 */
final class RetentionExecutor {
    private static final int SAMPLES_PER_RETENTION = 10;

    private final KeySpaceUpdate update;

    RetentionExecutor(KeySpaceUpdate update) {
        this.update = update;
    }

    void execute(Retention retention) {
        KeySpaceState.Builder state = update.state;
        // Revision 1 has no changes, and a new key space must stay untouched for an import.
        long oldest = Math.max(1, state.getCompactRevision());
        if (state.getRevision() == oldest) {
            return;
        }
        state.setCompactionTimeMs(update.regionTimeMillis());
        long target =
                retention.hasAgeMs()
                        ? advanceSamples(retention.getAgeMs())
                        : state.getRevision() - retention.getRevisions();
        if (target > oldest) {
            new HistorySweeper(update)
                    .compact(CompactionRequest.newBuilder().setRevision(target).build());
        }
    }

    /**
     * Samples the current revision. Removes the samples of this age, and returns their last
     * revision or 0.
     */
    private long advanceSamples(long ageMillis) {
        KeySpaceState.Builder state = update.state;
        long now = update.regionTimeMillis();
        RevisionSample last = Iterables.getLast(state.getSamplesList(), null);
        if (last == null
                || (last.getRevision() < state.getRevision()
                        && now - last.getTimeMs() >= ageMillis / SAMPLES_PER_RETENTION)) {
            state.addSamples(
                    RevisionSample.newBuilder().setRevision(state.getRevision()).setTimeMs(now));
        }
        long expired = 0;
        while (state.getSamplesCount() > 0 && now - state.getSamples(0).getTimeMs() >= ageMillis) {
            expired = state.getSamples(0).getRevision();
            state.removeSamples(0);
        }
        return expired;
    }
}
