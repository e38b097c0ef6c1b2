package io.flaredb.rpc.version;

import io.flaredb.proto.meta.NodeVersion;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntConsumer;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The highest cluster version that a store has learned. The placement driver raises the cluster
 * version when every node supports a higher one, and never lowers it. Thread-safe.
 *
 * <p>A log command, record or RPC that the previous release does not know has a gate: it is used
 * only from the cluster version that introduces it. When {@link #OLDEST} reaches that version, the
 * gate is deleted.
 */
public final class ClusterVersion {
    /** The highest version that this release supports. */
    public static final int LATEST = 18;

    /**
     * The gate of format 18 (fingerprints in request IDs, wall-clock times in stamps), and of
     * aligned grants.
     */
    public static final int FORMAT_18 = 16;

    /** The gate of format 19: leases that record where their keys are. */
    public static final int FORMAT_19 = 17;

    /** The gate of format 20: etcd users that record a repetition of their password. */
    public static final int FORMAT_20 = 18;

    /**
     * The lowest version at which this release serves, beside the nodes of an earlier release. In a
     * cluster of a lower version, its stores wait until no older node is running.
     */
    public static final int OLDEST = 15;

    /** The version of this process. Its software is empty unless it runs from the packaged jars. */
    public static final NodeVersion LOCAL =
            NodeVersion.newBuilder()
                    .setSoftware(
                            Objects.requireNonNullElse(
                                    ClusterVersion.class.getPackage().getImplementationVersion(),
                                    ""))
                    .setMaxClusterVersion(LATEST)
                    .build();

    private final AtomicInteger version = new AtomicInteger();
    private final IntConsumer beforeRaise;

    /**
     * Creates a version of 0.
     *
     * @param beforeRaise prepares the store for a higher version, before any gate opens. May block
     */
    public ClusterVersion(IntConsumer beforeRaise) {
        this.beforeRaise = beforeRaise;
    }

    /**
     * Returns why a node cannot join a cluster, as the rest of a sentence about the node, or null
     * if it can.
     */
    public static @Nullable String findProblem(NodeVersion node, int clusterVersion) {
        return node.getMaxClusterVersion() >= clusterVersion
                ? null
                : "supports only cluster version %d, but the cluster version is %d and cannot be lowered; run a newer release"
                        .formatted(node.getMaxClusterVersion(), clusterVersion);
    }

    /** Registers the gauge of the version that a component, "store" or "pd", knows. */
    public static void registerGauge(
            MeterRegistry registry, String component, IntSupplier version) {
        Gauge.builder("flaredb.cluster.version", version::getAsInt)
                .description("The cluster version that this process has learned")
                .tag("component", component)
                .register(registry);
    }

    public int get() {
        return version.get();
    }

    /** Returns whether a gate is open. */
    public boolean allows(int gate) {
        return get() >= gate;
    }

    /** Raises the version. A lower value has no effect. May block. */
    public void raiseTo(int reported) {
        if (reported > get()) {
            beforeRaise.accept(reported);
            version.accumulateAndGet(reported, Math::max);
        }
    }
}
