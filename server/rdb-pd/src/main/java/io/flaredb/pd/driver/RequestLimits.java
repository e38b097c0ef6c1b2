package io.flaredb.pd.driver;

import static io.flaredb.proto.limit.HeartbeatLimits.MAX_CHANGED_REGIONS;
import static io.flaredb.proto.limit.HeartbeatLimits.MAX_LEADERLESS_REGIONS;
import static io.flaredb.proto.limit.HeartbeatLimits.MAX_SERVICES;
import static io.flaredb.proto.limit.HeartbeatLimits.MAX_STEP_ERROR_LENGTH;

import com.google.protobuf.MessageLite;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionTraffic;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreTraffic;
import java.util.List;
import java.util.regex.Pattern;

/** Rejects oversized fields and implausible numbers before the placement driver stores them. */
final class RequestLimits {
    /** The longest DNS name, a trailing dot, a colon and a port. */
    static final int MAX_ADDRESS_LENGTH = 260;

    static final int MAX_STORES = 4_096;

    /** Terms, indexes, log positions and sizes never come close to this value. */
    private static final long MAX_COUNTER = 1L << 62;

    private static final int MAX_REASONS = 64;
    private static final int MAX_REASON_LENGTH = 32;

    private static final long MAX_EPOCH = 1L << 32;

    /** Fits two keys and the maximum number of peers. The limit also covers unknown fields. */
    private static final int MAX_DESCRIPTOR_BYTES = 16 * 1024;

    private static final int MAX_STATS_BYTES = 320;

    private static final int MAX_SERVICE_BYTES = 512;
    private static final int MAX_VERSION_BYTES = 256;
    private static final int MAX_INCONSISTENCY_BYTES = 512;

    private static final Pattern PRINTABLE = Pattern.compile("\\p{Print}*");

    private static final int MIN_TRAFFIC_MILLIS = 1_000;
    private static final int MAX_TRAFFIC_REGIONS = 4_096;
    private static final int MAX_LATENCY_BUCKETS = 1_024;

    private RequestLimits() {}

    static void check(StoreHeartbeatRequest heartbeat) {
        checkAtMost(
                "the number of leaderless_region_ids",
                heartbeat.getLeaderlessRegionIdsCount(),
                MAX_LEADERLESS_REGIONS);
        check(heartbeat.getVersion());
        checkAtMost(
                "the number of changed_regions",
                heartbeat.getChangedRegionsCount(),
                MAX_CHANGED_REGIONS);
        heartbeat.getChangedRegionsList().forEach(RequestLimits::checkDescriptor);
        if (heartbeat.hasTraffic()) {
            checkTraffic(heartbeat.getTraffic());
        }
        StoreStats stats = heartbeat.getStats();
        checkInconsistencies(stats.getInconsistenciesList());
        StoreStats.Builder remainder = stats.toBuilder().clearInconsistencies();
        checkAtMost("the number of service_urls", stats.getServiceUrlsCount(), MAX_SERVICES);
        checkSize("stats", remainder.build(), MAX_STATS_BYTES + MAX_SERVICES * MAX_SERVICE_BYTES);
        checkSize("stats", remainder.clearServiceUrls().build(), MAX_STATS_BYTES);
        checkPrintable("impairment", stats.getImpairment(), 160);
        checkLogPosition(stats.getLogPosition());
        checkAtMost("used_bytes", stats.getUsedBytes(), MAX_COUNTER);
        // Some network file systems report an unlimited capacity as the largest signed value.
        checkAtMost("capacity_bytes", stats.getCapacityBytes(), Long.MAX_VALUE);
        checkAtMost("available_bytes", stats.getAvailableBytes(), Long.MAX_VALUE);
        checkAtMost(
                "region_count", Integer.toUnsignedLong(stats.getRegionCount()), Integer.MAX_VALUE);
    }

    private static void checkInconsistencies(List<Inconsistency> findings) {
        checkAtMost(
                "the number of inconsistencies",
                findings.size(),
                HeartbeatLimits.MAX_INCONSISTENCIES);
        for (Inconsistency finding : findings) {
            checkSize("inconsistency", finding, MAX_INCONSISTENCY_BYTES);
            checkPrintable("description", finding.getDescription(), 400);
        }
    }

    static void check(RegionHeartbeatRequest heartbeat) {
        checkDescriptor(heartbeat.getRegion());
        checkAtMost("term", heartbeat.getTerm(), MAX_COUNTER);
        checkAtMost(
                "the length of step_error",
                heartbeat.getStepError().length(),
                MAX_STEP_ERROR_LENGTH);
        checkAtMost("approximate_keys", heartbeat.getApproximateKeys(), MAX_COUNTER);
        checkAtMost("applied_index", heartbeat.getAppliedIndex(), MAX_COUNTER);
        checkAtMost("approximate_size_bytes", heartbeat.getApproximateSizeBytes(), MAX_COUNTER);
    }

    static void check(NodeVersion version) {
        checkSize("version", version, MAX_VERSION_BYTES);
        checkPrintable("the software version", version.getSoftware(), 64);
    }

    static void checkDescriptor(Region region) {
        checkSize("region", region, MAX_DESCRIPTOR_BYTES);
        RegionEpoch epoch = region.getEpoch();
        checkAtMost("conf_version", epoch.getConfVersion(), MAX_EPOCH);
        checkAtMost("version", epoch.getVersion(), MAX_EPOCH);
    }

    private static void checkTraffic(StoreTraffic traffic) {
        checkAtMost("duration_ms", traffic.getDurationMs(), MAX_COUNTER);
        if (traffic.getDurationMs() < MIN_TRAFFIC_MILLIS) {
            throw new PlacementDriverException.InvalidRequest(
                    "duration_ms is %d; the minimum is %d"
                            .formatted(traffic.getDurationMs(), MIN_TRAFFIC_MILLIS));
        }
        checkAtMost("reads", traffic.getReads(), MAX_COUNTER);
        checkAtMost("writes", traffic.getWrites(), MAX_COUNTER);
        checkAtMost("failed", traffic.getFailed(), MAX_COUNTER);
        checkAtMost("the number of rejection reasons", traffic.getRejectedCount(), MAX_REASONS);
        traffic.getRejectedMap()
                .forEach((reason, count) -> {
                    checkAtMost(
                            "the length of a rejection reason", reason.length(), MAX_REASON_LENGTH);
                    checkAtMost("rejected", count, MAX_COUNTER);
                });
        checkAtMost("conflicts", traffic.getConflicts(), MAX_COUNTER);
        checkAtMost("the number of regions", traffic.getRegionsCount(), MAX_TRAFFIC_REGIONS);
        for (RegionTraffic region : traffic.getRegionsList()) {
            checkAtMost("a region's reads", region.getReads(), traffic.getReads());
            checkAtMost("a region's writes", region.getWrites(), traffic.getWrites());
        }
        for (var histogram :
                List.of(traffic.getReadLatenciesMap(), traffic.getWriteLatenciesMap())) {
            checkAtMost("the number of latency buckets", histogram.size(), MAX_LATENCY_BUCKETS);
            for (var bucket : histogram.entrySet()) {
                checkAtMost("a bucket's latency", bucket.getKey(), MAX_COUNTER);
                checkAtMost("a bucket's count", bucket.getValue(), MAX_COUNTER);
            }
        }
    }

    static void checkLogPosition(long position) {
        checkAtMost("log_position", position, MAX_COUNTER);
    }

    /** Checks an unsigned number. */
    static void checkAtMost(String field, long value, long max) {
        if (Long.compareUnsigned(value, max) > 0) {
            throw new PlacementDriverException.InvalidRequest(
                    "%s is %s; the maximum is %d"
                            .formatted(field, Long.toUnsignedString(value), max));
        }
    }

    private static void checkSize(String field, MessageLite message, int maxBytes) {
        if (message.getSerializedSize() > maxBytes) {
            throw new PlacementDriverException.InvalidRequest(
                    "%s is %d bytes; the maximum is %d"
                            .formatted(field, message.getSerializedSize(), maxBytes));
        }
    }

    private static void checkPrintable(String field, String text, int maxLength) {
        if (text.length() > maxLength || !PRINTABLE.matcher(text).matches()) {
            throw new PlacementDriverException.InvalidRequest(
                    "%s is invalid; it must have at most %d printable ASCII characters"
                            .formatted(field, maxLength));
        }
    }
}
