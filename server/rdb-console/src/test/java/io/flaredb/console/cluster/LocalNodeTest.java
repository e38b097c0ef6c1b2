package io.flaredb.console.cluster;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.rpc.monitor.ServerStatus;
import io.flaredb.rpc.monitor.ServerStatus.LocalReplica;
import io.flaredb.rpc.monitor.ServerStatus.LocalStore;
import io.flaredb.rpc.monitor.ServerStatus.RequestTotals;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class LocalNodeTest {
    private long seconds;
    private RequestTotals totals =
            new RequestTotals(100, 100, 100, Map.of("key_locked", 100L, "restore", 1L), 100);
    private final LocalNodeCache cache =
            new LocalNodeCache(() -> TimeUnit.SECONDS.toNanos(seconds));

    @Test
    void derivesRatesFromTheStoreButNotAcrossTwoVisits() {
        assertThat(cache.report()).isEmpty();
        cache.add(() -> new ServerStatus("pd:1", List.of(), Optional.empty()));
        cache.add(this::store);
        assertThat(cache.report().orElseThrow().activity()).isEmpty();

        seconds += 2;
        totals = new RequestTotals(90, 104, 106, Map.of("key_locked", 108L, "restore", 1L), 110);
        assertThat(cache.report().orElseThrow().activity())
                .map(LocalNodeCache.RateSample::rates)
                .containsExactly(new RequestRates(0, 2, 3, Map.of("key_locked", 4.0), 5));

        seconds += 60;
        assertThat(cache.report().orElseThrow().activity()).isEmpty();
    }

    @Test
    void listsOnlyTheFirstReadableReplicasButCountsAll() {
        cache.add(this::store);
        var report = cache.report().orElseThrow();

        var all = NodeOverview.of(report, List.of(KeyRange.ALL)).store().orElseThrow();
        assertThat(all.replicas())
                .hasSize(NodeOverview.MAX_REPLICAS)
                .map(NodeOverview.ReplicaRow::region)
                .startsWith(99L, 10L);

        var restricted =
                NodeOverview.of(report, List.of(KeyRange.startingWith(utf8("42/"))))
                        .store()
                        .orElseThrow();
        assertThat(restricted.replicas()).map(NodeOverview.ReplicaRow::region).containsExactly(42L);
        assertThat(restricted.replicaCount()).isEqualTo(90);
        assertThat(restricted.leaderlessCount()).isEqualTo(1);
    }

    /** Has the regions 10 to 99, of which the last has no leader. */
    private ServerStatus store() {
        var replicas =
                LongStream.range(10, 100)
                        .mapToObj(id ->
                                new LocalReplica(
                                        id,
                                        KeyRange.startingWith(utf8(Long.toString(id))),
                                        List.of(1L),
                                        id == 99 ? OptionalLong.empty() : OptionalLong.of(1)))
                        .toList();
        return new ServerStatus(
                "store:1", List.of(), Optional.of(new LocalStore(1, true, 0, totals, replicas)));
    }
}
