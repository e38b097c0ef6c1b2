package io.flaredb.rpc.version;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The highest cluster version that a store has learned. The placement driver raises the cluster
 * version when every node supports a higher one, and never lowers it. Thread-safe.
 */
public final class ClusterVersion {
    /** The version of the releases that did not report one. */
    public static final int FIRST = 1;

    /** The highest version that this release supports. */
    public static final int LATEST =
            Arrays.stream(ClusterFeature.values())
                    .mapToInt(ClusterFeature::since)
                    .max()
                    .orElse(FIRST);

    private final AtomicInteger version = new AtomicInteger(FIRST);

    public int get() {
        return version.get();
    }

    public boolean isEnabled(ClusterFeature feature) {
        return feature.isEnabledAt(version.get());
    }

    /** Raises the version, and returns whether it was lower. */
    public boolean raiseTo(int reported) {
        return version.getAndAccumulate(reported, Math::max) < reported;
    }
}
