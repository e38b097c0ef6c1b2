package io.flaredb.client.internal.administration;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import java.util.List;
import java.util.function.Supplier;

/**
 * Implements {@link io.flaredb.client.admin.Cluster#preSplit}. Each request has the client's
 * timeout.
 */
public final class PreSplitter {
    /**
     * The new regions start on the stores of their parent, which hold a limited number of replicas.
     */
    private static final int MAX_REGIONS = 64;

    private final AdminCalls calls;

    public PreSplitter(AdminCalls calls) {
        this.calls = calls;
    }

    public void run(long sizeBytes, Supplier<List<Bytes>> sampleKeys) {
        try {
            long maxBytes = new ClusterAdmin(calls).settings().regionMaxSizeBytes();
            if (maxBytes == 0 || sizeBytes <= maxBytes) {
                return;
            }
            List<Bytes> sorted = sampleKeys.get().stream().sorted().toList();
            long regions =
                    Math.min(sizeBytes / (maxBytes / 2) + 1, Math.min(MAX_REGIONS, sorted.size()));
            // In descending order, no split has to wait for the region that the previous one
            // created.
            for (long i = regions - 1; i > 0; i--) {
                split(sorted.get((int) (i * sorted.size() / regions)), true);
            }
        } catch (FlareDbException e) {
            // The regions split by size instead, and the load itself reports an unavailable
            // cluster.
        }
    }

    /** Gives a range its own region, which the placement driver does not merge. */
    public void isolate(KeyRange range) {
        try {
            split(range.endExclusive(), false);
            split(range.startInclusive(), false);
        } catch (FlareDbException e) {
            // The range shares a region until a node serves it.
        }
    }

    private void split(Bytes key, boolean autoMerge) {
        try {
            calls.change(
                    (backend, deadline) -> join(backend.splitRegion(key, autoMerge, deadline)));
        } catch (InvalidRequestException e) {
            // The key is a boundary already, or it is inside a protected prefix.
        }
    }
}
