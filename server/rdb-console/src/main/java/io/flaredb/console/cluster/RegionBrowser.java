package io.flaredb.console.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.client.admin.StoreInfo;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Builds the regions page: a heat map and one page of a table. A user sees only the regions that
 * overlap its readable keys, and only the boundaries that it may read.
 */
public final class RegionBrowser {
    static final int MAX_BANDS = 32;
    static final int PAGE_SIZE = 50;

    /**
     * The boundaries of consecutive regions. A hidden boundary is null, and an unbounded one is
     * empty.
     */
    public record Bounds(@Nullable Bytes start, @Nullable Bytes end) {}

    /**
     * A row of the heat map: {@code count} regions from index {@code first}, with their total
     * requests per second in each sample.
     */
    public record Band(int first, int count, Bounds bounds, float[] reads, float[] writes) {}

    /** A row of the table. */
    public record Row(
            long id,
            Bounds bounds,
            List<Long> replicas,
            OptionalLong leader,
            long sizeBytes,
            RegionInfo.Health health,
            String problem,
            RequestRates rates) {}

    /**
     * The content of the page.
     *
     * @param current false if the placement driver is unavailable, so that the state is the last
     *     known one
     * @param matching the number of rows on all pages of the table
     */
    public record View(
            boolean current,
            List<Instant> times,
            List<Band> bands,
            List<Row> rows,
            int matching,
            boolean hasNext,
            List<StoreInfo> stores) {}

    private final ClusterReport report;
    private final List<KeyRange> readable;
    private final List<RegionInfo> regions;

    public RegionBrowser(ClusterReport report, List<KeyRange> readable) {
        this.report = report;
        this.readable = readable;
        this.regions = report.health().regions();
    }

    /**
     * Returns the view of some consecutive regions.
     *
     * @param first the index of the first one among the regions that the user sees
     * @param count the number of regions, or 0 for all
     * @param page the page of the table, from 0
     */
    public View view(int first, int count, int page, boolean onlyUnhealthy) {
        int[] selected =
                IntStream.range(0, regions.size())
                        .filter(this::isVisible)
                        .skip(first)
                        .limit(count == 0 ? regions.size() : count)
                        .toArray();
        List<RegionInfo> matching =
                Arrays.stream(selected)
                        .mapToObj(regions::get)
                        .filter(region ->
                                !onlyUnhealthy || region.health() != RegionInfo.Health.HEALTHY)
                        .toList();
        long skipped = (long) page * PAGE_SIZE;
        return new View(
                report.health().pdAvailable(),
                report.activity().stream().map(ActivitySample::time).toList(),
                heatMap(selected, first),
                matching.stream().skip(skipped).limit(PAGE_SIZE).map(this::row).toList(),
                matching.size(),
                skipped + PAGE_SIZE < matching.size(),
                report.health().stores());
    }

    private List<Band> heatMap(int[] selected, int first) {
        int samples = report.activity().size();
        int regionsPerBand = Math.ceilDiv(selected.length, MAX_BANDS);
        List<Band> bands = new ArrayList<>();
        @Nullable Band[] bandOfRegion = new Band[regions.size()];
        for (int from = 0; from < selected.length; from += regionsPerBand) {
            int to = Math.min(from + regionsPerBand, selected.length);
            Band band =
                    new Band(
                            first + from,
                            to - from,
                            bounds(regions.get(selected[from]), regions.get(selected[to - 1])),
                            new float[samples],
                            new float[samples]);
            Arrays.stream(selected, from, to).forEach(index -> bandOfRegion[index] = band);
            bands.add(band);
        }
        addActivity(bandOfRegion);
        return bands;
    }

    /**
     * Divides each sampled range evenly among today's regions, which may have split or merged
     * since.
     */
    private void addActivity(@Nullable Band[] bandOfRegion) {
        List<Bytes> starts =
                regions.stream().map(region -> region.range().startInclusive()).toList();
        for (int sample = 0; sample < report.activity().size(); sample++) {
            for (ActivitySample.RangeRates load : report.activity().get(sample).ranges()) {
                KeyRange range = load.range();
                int from = Math.max(0, countBelow(starts, range.startInclusive().next()) - 1);
                int to =
                        range.endExclusive().isEmpty()
                                ? starts.size()
                                : countBelow(starts, range.endExclusive());
                for (int index = from; index < to; index++) {
                    Band band = bandOfRegion[index];
                    if (band != null) {
                        band.reads()[sample] += (float) load.rates().readsPerSecond() / (to - from);
                        band.writes()[sample] +=
                                (float) load.rates().writesPerSecond() / (to - from);
                    }
                }
            }
        }
    }

    private static int countBelow(List<Bytes> sorted, Bytes key) {
        int index = Collections.binarySearch(sorted, key);
        return index >= 0 ? index : -index - 1;
    }

    private boolean isVisible(int index) {
        // A role's prefixes also apply inside every etcd key space.
        return (!readable.isEmpty()
                        && Namespace.startingAt(regions.get(index).range().startInclusive())
                                != null)
                || readable.stream()
                        .anyMatch(part -> !part.intersect(regions.get(index).range()).isEmpty());
    }

    private Row row(RegionInfo region) {
        return new Row(
                region.id(),
                bounds(region, region),
                region.peerStoreIds(),
                region.leaderStoreId(),
                region.approximateSizeBytes(),
                region.health(),
                region.problem(),
                region.rates());
    }

    private Bounds bounds(RegionInfo first, RegionInfo last) {
        return new Bounds(
                ifReadable(first.range().startInclusive()),
                ifReadable(last.range().endExclusive()));
    }

    private @Nullable Bytes ifReadable(Bytes boundary) {
        return boundary.isEmpty()
                        || Namespace.startingAt(boundary) != null
                        || readable.stream().anyMatch(part -> part.contains(boundary))
                ? boundary
                : null;
    }
}
