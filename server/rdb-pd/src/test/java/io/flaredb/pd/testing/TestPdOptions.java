package io.flaredb.pd.testing;

import io.flaredb.pd.PdOptions;
import io.flaredb.proto.meta.NodeVersion;

/** Changes the settings that only tests change. */
public final class TestPdOptions {
    private TestPdOptions() {}

    public static PdOptions withSnapshotCount(PdOptions base, long count) {
        return with(base, count, base.version());
    }

    /** Simulates another release. */
    public static PdOptions withVersion(PdOptions base, NodeVersion version) {
        return with(base, base.snapshotCount(), version);
    }

    private static PdOptions with(PdOptions base, long snapshotCount, NodeVersion version) {
        return new PdOptions(
                base.environment(),
                base.maxStoreDownTime(),
                base.electionTimeout(),
                snapshotCount,
                version,
                base.regionMaxSizeBytes(),
                base.regionMergeDelay());
    }
}
