package io.flaredb.rpc.monitor;

import java.util.Set;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * What a server has learned about itself by pinging the other servers. The peer monitor writes it,
 * and the store and the PD member of the process read it. Thread-safe.
 *
 * <p>A server is <i>impaired</i> if the others cannot connect to it, or if its clock is wrong.
 */
public final class ServerCondition {
    /** The condition of a server that sends no pings and is never impaired. */
    public static final ServerCondition UNMONITORED = new ServerCondition(new ClusterClock());

    /**
     * The result of one round of pings.
     *
     * @param impairment a phrase such as "its clock is 60 s ahead of ...", or empty
     * @param unreachable whether most other servers cannot connect to this one
     * @param impairedPeers the advertised addresses of the other servers that are impaired
     */
    public record Diagnosis(String impairment, boolean unreachable, Set<String> impairedPeers) {
        public boolean isImpaired() {
            return !impairment.isEmpty();
        }
    }

    private final ClusterClock clock;
    private volatile Diagnosis diagnosis = new Diagnosis("", false, Set.of());
    private volatile Runnable clockComparison = () -> {};

    private volatile Supplier<@Nullable TimeBounds> verifiedTime = () -> null;
    private volatile IntSupplier lag = () -> 0;

    public ServerCondition(ClusterClock clock) {
        this.clock = clock;
    }

    public ClusterClock clock() {
        return clock;
    }

    public Diagnosis diagnosis() {
        return diagnosis;
    }

    public void setDiagnosis(Diagnosis value) {
        diagnosis = value;
    }

    /** See {@link LagMonitor#lagMillis}. */
    public int lagMillis() {
        return lag.getAsInt();
    }

    public void measureLagWith(IntSupplier lagMillis) {
        lag = lagMillis;
    }

    /** Sets the implementation of {@link #compareClocks}. */
    public void compareClocksWith(Runnable comparison) {
        clockComparison = comparison;
    }

    /** Asks the other servers for the time, unless it is agreed. Blocks for up to 3 s. */
    public void compareClocks() {
        if (!clock.isAgreed()) {
            clockComparison.run();
        }
    }

    /** Sets the implementation of {@link #verifiedTime}. */
    public void verifyTimeWith(Supplier<@Nullable TimeBounds> source) {
        verifiedTime = source;
    }

    /** Returns the time by most servers' clocks, or null if too few have reported it recently. */
    public @Nullable TimeBounds verifiedTime() {
        return verifiedTime.get();
    }
}
