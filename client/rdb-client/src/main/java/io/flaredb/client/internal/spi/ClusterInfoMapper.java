package io.flaredb.client.internal.spi;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.client.admin.ServerVersion;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.LatencyPercentiles;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.ProcessStats;
import io.flaredb.proto.pd.RangeTraffic;
import io.flaredb.proto.pd.RegionHealth;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.pd.TrafficRates;
import io.flaredb.proto.pd.TrafficSample;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;

/** Converts the placement driver's protobuf messages into the records of the API. */
public final class ClusterInfoMapper {
    private ClusterInfoMapper() {}

    public static StoreInfo store(StoreStatus status) {
        long heartbeatMs = status.getLastHeartbeatMs();
        return new StoreInfo(
                status.getStore().getId(),
                status.getStore().getAddress(),
                state(status.getState()),
                heartbeatMs == 0
                        ? Optional.empty()
                        : Optional.of(Instant.ofEpochMilli(heartbeatMs)),
                status.hasStats()
                        ? Optional.of(stats(status.getStats(), status.getRates()))
                        : Optional.empty(),
                unlessZero(status.getReplacedBy()),
                lifecycle(status.getLifecycle()),
                Collections.unmodifiableMap(new TreeMap<>(status.getLabelsMap())),
                version(status.getVersion()));
    }

    private static ServerVersion version(NodeVersion version) {
        return new ServerVersion(version.getSoftware(), version.getMaxClusterVersion());
    }

    private static StoreInfo.Lifecycle lifecycle(StoreLifecycle lifecycle) {
        return switch (lifecycle) {
            case STORE_LIFECYCLE_ACTIVE -> StoreInfo.Lifecycle.ACTIVE;
            case STORE_LIFECYCLE_DECOMMISSIONING -> StoreInfo.Lifecycle.DECOMMISSIONING;
            case STORE_LIFECYCLE_DECOMMISSIONED -> StoreInfo.Lifecycle.DECOMMISSIONED;
            case UNRECOGNIZED -> StoreInfo.Lifecycle.UNKNOWN;
        };
    }

    private static StoreInfo.State state(StoreState state) {
        return switch (state) {
            case STORE_STATE_UP -> StoreInfo.State.UP;
            case STORE_STATE_DISCONNECTED -> StoreInfo.State.DISCONNECTED;
            case STORE_STATE_DOWN -> StoreInfo.State.DOWN;
            case STORE_STATE_UNSPECIFIED, UNRECOGNIZED -> StoreInfo.State.UNKNOWN;
        };
    }

    private static StoreInfo.Stats stats(StoreStats stats, TrafficRates rates) {
        return new StoreInfo.Stats(
                stats.getCapacityBytes(),
                stats.getAvailableBytes(),
                stats.getUsedBytes(),
                stats.getRegionCount(),
                stats.getWritable(),
                stats.getImpairment(),
                stats.getInconsistenciesList().stream().map(Inconsistency::getDescription).toList(),
                rates(rates),
                stats.hasProcess() ? Optional.of(process(stats.getProcess())) : Optional.empty());
    }

    private static StoreInfo.ProcessStats process(ProcessStats process) {
        return new StoreInfo.ProcessStats(
                Duration.ofMillis(process.getUptimeMs()),
                process.getCpuMillicores() / 1e3,
                process.getCpuCores(),
                process.getHeapUsedBytes(),
                process.getHeapMaxBytes(),
                unlessZero(process.getResidentBytes()));
    }

    public static RegionInfo region(RegionRoute route) {
        Region region = route.getRegion();
        return new RegionInfo(
                region.getId(),
                KvMessageMapper.toRange(region),
                new RegionInfo.Epoch(
                        region.getEpoch().getConfVersion(), region.getEpoch().getVersion()),
                region.getPeersList().stream().map(Peer::getStoreId).toList(),
                route.hasLeader()
                        ? OptionalLong.of(route.getLeader().getStoreId())
                        : OptionalLong.empty(),
                route.getTerm(),
                route.getApproximateSizeBytes(),
                route.getApproximateKeys(),
                route.getAppliedIndex(),
                health(route.getHealth()),
                route.getProblem(),
                rates(route.getRates()));
    }

    private static RegionInfo.Health health(RegionHealth health) {
        return switch (health) {
            case REGION_HEALTH_HEALTHY -> RegionInfo.Health.HEALTHY;
            case REGION_HEALTH_UNDER_REPLICATED -> RegionInfo.Health.UNDER_REPLICATED;
            case REGION_HEALTH_UNAVAILABLE -> RegionInfo.Health.UNAVAILABLE;
            case REGION_HEALTH_UNSPECIFIED, UNRECOGNIZED -> RegionInfo.Health.UNKNOWN;
        };
    }

    static OptionalLong unlessZero(long value) {
        return value == 0 ? OptionalLong.empty() : OptionalLong.of(value);
    }

    /**
     * Returns the store with this ID.
     *
     * @throws InvalidRequestException if there is none
     */
    public static StoreInfo requireStore(List<StoreInfo> stores, long storeId) {
        return stores.stream()
                .filter(store -> store.id() == storeId)
                .findFirst()
                .orElseThrow(() ->
                        new InvalidRequestException(
                                "store " + Long.toUnsignedString(storeId) + " does not exist"));
    }

    public static PdMemberInfo member(PdMemberStatus status) {
        PdMemberInfo.State state =
                switch (status.getState()) {
                    case PD_MEMBER_STATE_UP -> PdMemberInfo.State.UP;
                    case PD_MEMBER_STATE_JOINING -> PdMemberInfo.State.JOINING;
                    case PD_MEMBER_STATE_UNREACHABLE -> PdMemberInfo.State.UNREACHABLE;
                    case PD_MEMBER_STATE_WIPED -> PdMemberInfo.State.WIPED;
                    case PD_MEMBER_STATE_UNSPECIFIED, UNRECOGNIZED -> PdMemberInfo.State.UNKNOWN;
                };
        return new PdMemberInfo(
                status.getMember().getId(),
                status.getMember().getAddress(),
                status.getLeader(),
                state,
                status.getProblem(),
                status.hasVersion() ? Optional.of(version(status.getVersion())) : Optional.empty());
    }

    public static ActivitySample sample(TrafficSample sample) {
        return new ActivitySample(
                Instant.ofEpochMilli(sample.getTimeMs()),
                rates(sample.getRates()),
                sample.hasReadLatency()
                        ? Optional.of(latency(sample.getReadLatency()))
                        : Optional.empty(),
                sample.hasWriteLatency()
                        ? Optional.of(latency(sample.getWriteLatency()))
                        : Optional.empty(),
                sample.getRangesList().stream().map(ClusterInfoMapper::range).toList());
    }

    private static ActivitySample.Latency latency(LatencyPercentiles latency) {
        return new ActivitySample.Latency(
                Duration.ofNanos(latency.getP50Nanos()), Duration.ofNanos(latency.getP99Nanos()));
    }

    private static ActivitySample.RangeRates range(RangeTraffic range) {
        return new ActivitySample.RangeRates(
                KvMessageMapper.toRange(range.getStartKey(), range.getEndKey()),
                rates(range.getRates()));
    }

    private static RequestRates rates(TrafficRates rates) {
        return new RequestRates(
                rates.getReadsPerSecond(),
                rates.getWritesPerSecond(),
                rates.getFailedPerSecond(),
                rates.getRejectedPerSecond(),
                rates.getConflictsPerSecond());
    }

    public static ClusterEvent event(EventRecord event) {
        return new ClusterEvent(
                Instant.ofEpochMilli(event.getTimeMs()),
                event.getWarning() ? ClusterEvent.Severity.WARNING : ClusterEvent.Severity.INFO,
                event.getMessage());
    }
}
