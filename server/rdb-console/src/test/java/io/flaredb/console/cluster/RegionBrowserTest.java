package io.flaredb.console.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RequestRates;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RegionBrowserTest {
    private static final List<KeyRange> ALL = List.of(KeyRange.ALL);

    @Test
    void groupsThousandsOfRegionsAndZoomsIntoTheBusyOne() {
        var browser = new RegionBrowser(report(5_000, new KeyRange(key(3_333), key(3_334))), ALL);
        var view = browser.view(0, 0, 0, false);
        assertThat(view.bands()).hasSize(RegionBrowser.MAX_BANDS);
        assertThat(view.rows()).hasSize(RegionBrowser.PAGE_SIZE);
        assertThat(view.hasNext()).isTrue();
        while (view.matching() > 1) {
            var busy =
                    view.bands().stream()
                            .filter(band -> band.writes()[0] == 60)
                            .findFirst()
                            .orElseThrow();
            view = browser.view(busy.first(), busy.count(), 0, false);
        }
        assertThat(view.rows()).map(RegionBrowser.Row::id).containsExactly(3_333L);
    }

    @Test
    void dividesEarlierLoadAmongRegionsThatHaveSplit() {
        assertThat(writes(new KeyRange(key(1), Bytes.EMPTY))).containsExactly(0f, 20f, 20f, 20f);
    }

    @Test
    void assignsEarlierLoadToARegionThatHasMerged() {
        assertThat(writes(new KeyRange(key(1).next(), key(2)))).containsExactly(0f, 60f, 0f, 0f);
    }

    @Test
    void hidesRegionsAndBoundariesThatTheUserMayNotRead() {
        var view =
                new RegionBrowser(
                                report(5, KeyRange.ALL),
                                List.of(new KeyRange(key(1).next(), key(3))))
                        .view(0, 0, 0, false);
        var expected =
                List.of(
                        new RegionBrowser.Bounds(null, key(2)),
                        new RegionBrowser.Bounds(key(2), null));
        assertThat(view.rows()).map(RegionBrowser.Row::bounds).isEqualTo(expected);
        assertThat(view.bands()).map(RegionBrowser.Band::bounds).isEqualTo(expected);
    }

    @Test
    void isEmptyWithoutRegionsOrPermissions() {
        assertThat(new RegionBrowser(report(0, KeyRange.ALL), ALL).view(0, 0, 0, false).bands())
                .isEmpty();
        assertThat(
                        new RegionBrowser(report(3, KeyRange.ALL), List.of())
                                .view(0, 0, 0, false)
                                .rows())
                .isEmpty();
    }

    private static List<Float> writes(KeyRange busy) {
        return new RegionBrowser(report(4, busy), ALL)
                .view(0, 0, 0, false).bands().stream().map(band -> band.writes()[0]).toList();
    }

    private static ClusterReport report(int count, KeyRange busy) {
        var regions =
                IntStream.range(0, count)
                        .mapToObj(i -> region(i, new KeyRange(key(i), key((i + 1) % count))))
                        .toList();
        var rates = new RequestRates(0, 60, 0, Map.of(), 0);
        var sample =
                new ActivitySample(
                        Instant.EPOCH,
                        rates,
                        Optional.empty(),
                        Optional.empty(),
                        List.of(new ActivitySample.RangeRates(busy, rates)));
        return new ClusterReport(
                new ClusterHealth(true, List.of(), regions, List.of(), List.of(), List.of()),
                Instant.EPOCH,
                List.of(),
                List.of(),
                List.of(sample));
    }

    private static RegionInfo region(int id, KeyRange range) {
        return new RegionInfo(
                id,
                range,
                new RegionInfo.Epoch(1, 1),
                List.of(1L),
                OptionalLong.of(1),
                1,
                0,
                0,
                0,
                RegionInfo.Health.HEALTHY,
                "",
                RequestRates.ZERO);
    }

    private static Bytes key(int index) {
        return index == 0 ? Bytes.EMPTY : Bytes.utf8("%05d".formatted(index));
    }
}
