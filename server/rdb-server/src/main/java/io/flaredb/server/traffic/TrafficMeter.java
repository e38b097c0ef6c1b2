package io.flaredb.server.traffic;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.pd.RegionTraffic;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.monitor.ServerStatus.RequestTotals;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Measures the rate and latency of the key-value requests that a store executes. Thread-safe. */
public final class TrafficMeter {
    /** The completion action of a request that is not counted. */
    public static final Runnable NOT_COUNTED = () -> {};

    private static final Set<KvMethod<?, ?>> COUNTED =
            Set.of(
                    KvMethod.RAW_GET,
                    KvMethod.RAW_BATCH_GET,
                    KvMethod.RAW_SCAN,
                    KvMethod.RAW_COUNT,
                    KvMethod.RAW_PUT,
                    KvMethod.RAW_BATCH_PUT,
                    KvMethod.RAW_DELETE,
                    KvMethod.RAW_DELETE_RANGE,
                    KvMethod.CAS_GET,
                    KvMethod.CAS_BATCH_GET,
                    KvMethod.CAS_SCAN,
                    KvMethod.CAS_COUNT,
                    KvMethod.CAS_PUT,
                    KvMethod.CAS_INCREMENT,
                    KvMethod.CAS_EXPIRE,
                    KvMethod.CAS_BATCH,
                    KvMethod.CAS_DELETE_RANGE,
                    KvMethod.COMPARE_AND_SWAP,
                    KvMethod.COMPARE_AND_DELETE,
                    KvMethod.COMMIT,
                    KvMethod.EXTENSION_GET,
                    KvMethod.EXTENSION_SCAN,
                    KvMethod.EXTENSION_WRITE);

    /** Elections trigger extra heartbeats, whose short periods would give erratic rates. */
    private static final long MIN_PERIOD_MILLIS = 1_000;

    /** PD's limit. The store's totals include any further regions. */
    private static final int MAX_REGIONS = 4_096;

    private static final Comparator<RegionTraffic> BUSIEST_FIRST =
            Comparator.comparingLong(region -> -(region.getReads() + region.getWrites()));

    private final LongSupplier nanoClock;
    private final LatencySampler readLatency;
    private final LatencySampler writeLatency;
    private final RequestErrors errors = new RequestErrors();

    // Guarded by this.
    private long periodStartNanos;
    private RequestTotals reported = new RequestTotals(0, 0, 0, Map.of(), 0);

    public TrafficMeter(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.readLatency = new LatencySampler(nanoClock);
        this.writeLatency = new LatencySampler(nanoClock);
        this.periodStartNanos = nanoClock.getAsLong();
    }

    /** Adds the meters that show which limits act, and how full the memory budgets are. */
    public void addLimitMeters(MetricGroup metrics) {
        for (RejectionReason reason : RejectionReason.values()) {
            metrics.counter(
                    "flaredb.rejections",
                    "Requests that the store rejected without effect",
                    () -> errors.rejected(reason),
                    "reason",
                    reason.label());
        }
        for (HeapBudget share : HeapBudget.values()) {
            String label = share.name().toLowerCase(Locale.ROOT);
            if (share.isMetered()) {
                metrics.gauge(
                        "flaredb.memory.budget.used.bytes",
                        "Memory that requests hold",
                        share::usedBytes,
                        "budget",
                        label);
            }
            metrics.gauge(
                    "flaredb.memory.budget.capacity.bytes",
                    "Memory that requests may hold",
                    share::bytes,
                    "budget",
                    label);
        }
    }

    /** Returns the counters to which the store's ports report. */
    public RequestErrors errors() {
        return errors;
    }

    /** Returns the requests since the start of the store, given the counts of its replicas. */
    public synchronized RequestTotals totals(Collection<RequestCounts> regions) {
        return new RequestTotals(
                reported.reads() + regions.stream().mapToLong(region -> region.reads.sum()).sum(),
                reported.writes() + regions.stream().mapToLong(region -> region.writes.sum()).sum(),
                errors.failed(),
                errors.rejected(),
                errors.conflicts());
    }

    /** Starts measuring a request, and returns the action to run if it succeeds. Never blocks. */
    public Runnable start(KvMethod<?, ?> method, RequestCounts region) {
        if (method == KvMethod.TXN_PREPARE) {
            // A transaction's part in another region. The coordinator times the whole commit.
            return region.writes::increment;
        }
        if (!COUNTED.contains(method)) {
            return NOT_COUNTED;
        }
        return method.kind() == KvMethod.Kind.READ
                ? readLatency.start(region.reads)
                : writeLatency.start(region.writes);
    }

    /**
     * Reports and resets the counts, unless the previous report is less than a second old.
     *
     * @param regions the counts of the store's replicas, by region ID
     */
    public synchronized Optional<StoreTraffic> report(Map<Long, RequestCounts> regions) {
        long nowNanos = nanoClock.getAsLong();
        long millis = TimeUnit.NANOSECONDS.toMillis(nowNanos - periodStartNanos);
        if (millis < MIN_PERIOD_MILLIS) {
            return Optional.empty();
        }
        periodStartNanos = nowNanos;
        List<RegionTraffic> active = drain(regions);
        long reads = active.stream().mapToLong(RegionTraffic::getReads).sum();
        long writes = active.stream().mapToLong(RegionTraffic::getWrites).sum();
        RequestTotals before = reported;
        reported =
                new RequestTotals(
                        before.reads() + reads,
                        before.writes() + writes,
                        errors.failed(),
                        errors.rejected(),
                        errors.conflicts());
        return Optional.of(
                StoreTraffic.newBuilder()
                        .setDurationMs(millis)
                        .setReads(reads)
                        .setWrites(writes)
                        .setFailed(reported.failed() - before.failed())
                        .putAllRejected(reported.rejectedSince(before))
                        .setConflicts(reported.conflicts() - before.conflicts())
                        .addAllRegions(
                                active.stream().sorted(BUSIEST_FIRST).limit(MAX_REGIONS).toList())
                        .putAllReadLatencies(readLatency.drain(reads))
                        .putAllWriteLatencies(writeLatency.drain(writes))
                        .build());
    }

    private static List<RegionTraffic> drain(Map<Long, RequestCounts> regions) {
        List<RegionTraffic> active = new ArrayList<>();
        for (var region : regions.entrySet()) {
            long reads = region.getValue().reads.sumThenReset();
            long writes = region.getValue().writes.sumThenReset();
            if (reads + writes > 0) {
                active.add(
                        RegionTraffic.newBuilder()
                                .setRegionId(region.getKey())
                                .setReads(reads)
                                .setWrites(writes)
                                .build());
            }
        }
        return active;
    }
}
