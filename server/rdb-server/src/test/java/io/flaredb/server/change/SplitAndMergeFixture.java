package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static io.flaredb.server.TestStores.DEADLINE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.MergePhase;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Stores whose one region has the raw keys {@code k} and {@code x}, and is split between them. */
@Timeout(180)
abstract class SplitAndMergeFixture {
    static final Bytes SPLIT_KEY = Bytes.utf8("m");
    static final long LEFT = 1;

    final Set<Long> up = new TreeSet<>();
    @TempDir Path dir;

    @SuppressWarnings("NullAway.Init") // each test chooses its members
    TestStores stores;

    void startCluster(long... members) {
        stores = new TestStores(dir, members);
        for (long store : members) {
            start(store);
        }
        if (members.length > 1) {
            stores.awaitVoting();
        }
        put(LEFT, "k");
        put(LEFT, "x");
    }

    @AfterEach
    void stopCluster() {
        stores.close();
    }

    void start(long store) {
        stores.start(store);
        up.add(store);
    }

    void stop(long store) {
        stores.stop(store);
        up.remove(store);
    }

    static void eventually(Callable<Boolean> condition) {
        await().atMost(DEADLINE).pollInterval(Duration.ofMillis(5)).until(condition);
    }

    Optional<RegionPeer> replica(long store, long region) {
        return Optional.ofNullable(stores.node(store).router().find(region));
    }

    /** Repeats an operation until a leader has executed it. */
    <T> T onLeader(long region, Function<RegionPeer, T> operation) {
        return await().atMost(DEADLINE)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(10))
                .pollInSameThread()
                .ignoreExceptionsMatching(e ->
                        e instanceof RegionException
                                || e instanceof CompletionException
                                || e instanceof ChangeRejectedException)
                .until(
                        () ->
                                up.stream()
                                        .flatMap(store -> replica(store, region).stream())
                                        .filter(RegionPeer::isLeader)
                                        .findAny()
                                        .map(operation),
                        Optional::isPresent)
                .orElseThrow();
    }

    RegionPeer leader(long region) {
        return onLeader(region, leader -> leader);
    }

    StoreNode nodeOf(RegionPeer replica) {
        return stores.node(replica.self().getStoreId());
    }

    void put(long region, String key) {
        onLeader(
                region,
                leader ->
                        leader.propose(
                                        new RaftCommand.Write(
                                                new Command.RawPut(Bytes.utf8(key), Bytes.EMPTY)))
                                .join());
    }

    boolean has(long store, String key) {
        return stores.node(store).engine().get(Bytes.utf8(key)) != null;
    }

    /** Returns the ID of the child. */
    long split() {
        return split(LEFT, SPLIT_KEY);
    }

    long split(long region, Bytes key) {
        return onLeader(
                        region,
                        leader -> resultOf(nodeOf(leader).rangeChanges().split(leader, key, false)))
                .getRight()
                .getId();
    }

    Region merge(long source) {
        return onLeader(
                LEFT, leader -> resultOf(nodeOf(leader).rangeChanges().merge(leader, source)));
    }

    /** Makes a stopped replica of the left region need a snapshot. */
    void compactLogs() {
        compactLogs(LEFT, "k");
    }

    void compactLogs(long region, String key) {
        long index = nodeOf(leader(region)).engine().appliedIndex(new RegionId(region));
        for (long store : up) {
            eventually(() -> {
                put(region, key);
                replica(store, region)
                        .orElseThrow()
                        .group()
                        .snapshot()
                        .exceptionally(_ -> null)
                        .join();
                return stores.node(store).engine().raftLogs().log(new RegionId(region)).firstIndex()
                        > index + 1;
            });
        }
    }

    /** Waits until every store has exactly these regions, with equal checksums. */
    void assertConverges(Long... regions) {
        await().atMost(DEADLINE)
                .untilAsserted(() -> {
                    for (long store : up) {
                        assertThat(stores.node(store).engine().regions().keySet())
                                .extracting(RegionId::value)
                                .containsExactlyInAnyOrder(regions);
                        assertThat(has(store, "k") && has(store, "x")).isTrue();
                    }
                    for (long region : regions) {
                        KeyRange range = leader(region).range();
                        assertThat(leader(region).mergePhase()).isEqualTo(MergePhase.NONE);
                        assertThat(
                                        up.stream()
                                                .map(store ->
                                                        stores.node(store)
                                                                .engine()
                                                                .exporter()
                                                                .checksum(
                                                                        new RegionId(region),
                                                                        range,
                                                                        KvStateMachine
                                                                                .CANONICALIZER,
                                                                        () -> false,
                                                                        Runnable::run)
                                                                .join())
                                                .distinct())
                                .hasSize(1);
                    }
                });
    }
}
