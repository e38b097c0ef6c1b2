package io.flaredb.pd.activity;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.driver.Requests;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.RangeTraffic;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegionTraffic;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.proto.pd.TrafficSample;
import io.flaredb.rpc.time.TimeSource;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ActivityTrackerTest {
    private long millis = 1;
    private final ActivityTracker tracker =
            new ActivityTracker(new TimeSource(() -> millis, () -> millis * 1_000_000));
    private ClusterState state = cluster(3, 4);

    @Test
    void firstSampleWaitsForAllStoresAndSumsTheirReplicas() {
        millis += 60_000;
        report(1, reads(2, 196).putReadLatencies(100, 196));
        assertThat(tracker.samplesAfter(0)).isEmpty();

        report(2, reads(2, 4).putReadLatencies(900, 4));

        assertThat(latest().getRates().getReadsPerSecond()).isEqualTo(100);
        assertThat(latest().getReadLatency().getP50Nanos()).isEqualTo(100);
        assertThat(latest().getReadLatency().getP99Nanos()).isEqualTo(900);
        assertThat(latest().hasWriteLatency()).isFalse();
        assertThat(latest().getRangesList())
                .map(RangeTraffic::getRates)
                .containsExactly(latest().getRates());
        assertThat(tracker.samplesAfter(millis)).isEmpty();
    }

    @Test
    void sumsTheErrorsOfAllStores() {
        report(1, reads(1, 2).setFailed(2).putRejected("key_locked", 20));
        report(2, reads(2, 2).setFailed(4).putRejected("key_locked", 40));
        assertThat(latest().getRates().getFailedPerSecond()).isEqualTo(3);
        assertThat(latest().getRates().getRejectedPerSecondOrThrow("key_locked")).isEqualTo(30);
        assertThat(tracker.ratesOfStore(1).orElseThrow().getRejectedPerSecondOrThrow("key_locked"))
                .isEqualTo(10);
    }

    @Test
    void ratesOfAStoreThatStopsReportingVanish() {
        report(1, reads(1, 2));
        report(2, reads(2, 20));
        millis += 2_000;
        report(1, reads(1, 2));
        assertThat(latest().getRates().getReadsPerSecond()).isEqualTo(11);

        millis += 2_000;
        assertThat(tracker.ratesOfStore(2)).isEmpty();
        report(1, reads(1, 2));
        assertThat(latest().getRates().getReadsPerSecond()).isEqualTo(1);
    }

    @Test
    void reportsBetweenTwoSamplesAreAveraged() {
        reportEverywhere(reads(1, 2));
        millis += 1_000;
        report(1, reads(2, 40).setDurationMs(1_000));
        millis += 1_000;
        report(1, reads(1, 2).setDurationMs(1_000));

        assertThat(tracker.ratesOfStore(1).orElseThrow().getReadsPerSecond()).isEqualTo(21);
    }

    @Test
    void mergesThousandsOfRegionsAndKeepsTheHotOneDistinct() {
        state = cluster(3_000, 4);
        reportEverywhere(uniform().addAllRegions(reads(1_234, 500).getRegionsList()));

        List<RangeTraffic> ranges = latest().getRangesList();
        assertThat(ranges)
                .hasSizeBetween(63, 64)
                .map(range -> range.getStartKey().toStringUtf8())
                .isSorted()
                .containsSequence("1234", "1235");
        assertThat(ranges.stream().mapToDouble(range -> range.getRates().getReadsPerSecond()).sum())
                .isEqualTo(3_500);
    }

    @ParameterizedTest
    @ValueSource(ints = {4, 4_096})
    void keepsTenMinutesInBoundedPages(int keyBytes) {
        state = cluster(70, keyBytes);
        for (int i = 0; i < 320; i++) {
            reportEverywhere(uniform());
        }

        List<TrafficSample> all = new ArrayList<>();
        for (var page = tracker.samplesAfter(0);
                !page.isEmpty();
                page = tracker.samplesAfter(page.getLast().getTimeMs())) {
            assertThat(page.size()).isLessThanOrEqualTo(200);
            assertThat(page.stream().mapToInt(TrafficSample::getSerializedSize).sum())
                    .isLessThanOrEqualTo(1 << 20);
            all.addAll(page);
        }
        assertThat(all)
                .map(TrafficSample::getSerializedSize)
                .hasSize(300)
                .allMatch(bytes -> bytes < 70_000);
    }

    private TrafficSample latest() {
        return tracker.samplesAfter(0).getLast();
    }

    private void reportEverywhere(StoreTraffic.Builder traffic) {
        millis += 2_000;
        report(1, traffic);
        report(2, traffic);
    }

    private void report(long storeId, StoreTraffic.Builder traffic) {
        tracker.record(storeId, traffic.build(), state);
    }

    private StoreTraffic.Builder uniform() {
        StoreTraffic.Builder traffic = StoreTraffic.newBuilder();
        for (int id = 1; id <= state.regions().size(); id++) {
            traffic.mergeFrom(reads(id, 1).build());
        }
        return traffic;
    }

    private static StoreTraffic.Builder reads(long regionId, long count) {
        return StoreTraffic.newBuilder()
                .setDurationMs(2_000)
                .setReads(count)
                .addRegions(RegionTraffic.newBuilder().setRegionId(regionId).setReads(count));
    }

    /** Returns regions with replicas on stores 1 and 2. Each starts at its zero-padded ID. */
    private static ClusterState cluster(int regions, int keyBytes) {
        String key = "%0" + keyBytes + "d";
        List<RegionRoute> routes = new ArrayList<>();
        for (int id = 1; id <= regions; id++) {
            var region =
                    Requests.region(id, key.formatted(id), key.formatted(id + 1), 1).toBuilder()
                            .addPeers(Peer.newBuilder().setStoreId(2));
            routes.add(RegionRoute.newBuilder().setRegion(region).build());
        }
        return new MetadataCodec.StateBuilder()
                .build()
                .after(List.of(MetadataCodec.store(new StoreRecord(1, new UUID(1, 1), "a:1", 0))))
                .after(List.of(MetadataCodec.store(new StoreRecord(2, new UUID(2, 2), "b:1", 0))))
                .after(routes.stream().map(MetadataCodec::region).toList());
    }
}
