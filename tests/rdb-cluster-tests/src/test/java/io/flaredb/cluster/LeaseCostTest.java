package io.flaredb.cluster;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a lease involves only the regions of its keys. No random lease ID is in those. */
@Timeout(120)
class LeaseCostTest {
    private static final Duration HOUR = Duration.ofHours(1);

    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private LocalCluster cluster;
    private FlareDb db;

    @BeforeEach
    void start(@TempDir Path directory) {
        List<Bytes> splits = IntStream.range(10, 30).mapToObj(i -> utf8("k" + i)).toList();
        cluster =
                LocalCluster.start(
                        directory,
                        LocalCluster.DEFAULTS
                                .withInitialRegions(new InitialRegions(1, splits))
                                .withEnvironment(
                                        ServerEnvironment.DEFAULT.withMeterRegistry(meters)));
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
        assertThat(keyCount()).isZero(); // waits for all leaders
    }

    @AfterEach
    void stop() {
        db.close();
        cluster.close();
    }

    private long keyCount() {
        return db.cas().count(KeyRange.ALL);
    }

    private long requests(String... operations) {
        return Stream.of(operations)
                .flatMap(name ->
                        meters
                                .find("flaredb.request.duration")
                                .tags("operation", name, "result", "ok")
                                .timers()
                                .stream())
                .mapToLong(Timer::count)
                .sum();
    }

    private long deletions() {
        return requests("LeaseRelease", "LeaseDeleteKeys");
    }

    private LeaseId leaseWith(Duration ttl, String... keys) {
        LeaseId lease = db.leases().grantUnmanaged(ttl);
        Stream.of(keys).forEach(key -> db.cas().put(utf8(key), Bytes.EMPTY, Expiry.lease(lease)));
        return lease;
    }

    private void attachMany(String prefix, int count, LeaseId lease) {
        List<CasOperation> puts =
                IntStream.range(0, count)
                        .mapToObj(i ->
                                CasOperation.put(
                                        utf8(prefix + i), Bytes.EMPTY, Expiry.lease(lease)))
                        .toList();
        Lists.partition(puts, 1_000).forEach(db.cas()::batch);
    }

    @Test
    void revocationCallsOnlyTheRegionsOfItsKeys() {
        LeaseId lease = leaseWith(HOUR, "k12/a", "k25/a");

        db.leases().revoke(lease);
        assertThatThrownBy(() -> db.leases().revoke(lease)).isInstanceOf(LeaseEndedException.class);

        assertThat(keyCount()).isZero();
        assertThat(deletions()).isBetween(2L, 9L);
    }

    @Test
    void revocationOfLongKeysSkipsTheRegionsBetweenThem() {
        String padding = "x".repeat(300);
        LeaseId lease = leaseWith(HOUR, "k10/" + padding, "k29/" + padding);

        db.leases().revoke(lease);

        assertThat(keyCount()).isZero();
        assertThat(deletions()).isBetween(2L, 9L);
    }

    @Test
    void revocationOfOneLongKeySkipsTheRegionsThatLaterShareItsPrefix() {
        String prefix = "k12/" + "x".repeat(100);
        LeaseId lease = leaseWith(HOUR, prefix + "a");
        IntStream.range(10, 22).forEach(i -> db.cluster().splitRegion(utf8(prefix + i)));

        db.leases().revoke(lease);

        assertThat(keyCount()).isZero();
        assertThat(deletions()).isBetween(1L, 9L);
    }

    @Test
    void inspectionCallsOnlyTheRegionsOfItsKeys() {
        LeaseId lease = leaseWith(HOUR, "k25/a", "k12/a");

        assertThat(db.leases().inspect(lease).orElseThrow().keys())
                .containsExactly(utf8("k12/a"), utf8("k25/a"));
        assertThat(requests("LeaseKeys")).isBetween(2L, 9L);
    }

    @Test
    void recipesCallOnlyTheRegionsOfTheirKeys() {
        db.recipes().register(utf8("k15/service"), Bytes.EMPTY, HOUR).close();

        assertThat(keyCount()).isZero();
        assertThat(deletions()).isBetween(1L, 9L);
    }

    @Test
    void furtherKeysInARegionNeedFewWritesToTheLease() {
        LeaseId lease =
                leaseWith(
                        HOUR,
                        IntStream.range(100, 300).mapToObj(i -> "k12/" + i).toArray(String[]::new));

        assertThat(requests("LeaseAddRanges")).isLessThan(20);
        db.leases().revoke(lease);
        assertThat(keyCount()).isZero();
    }

    @Test
    void revocationFindsKeysThatSplitsHaveMoved() {
        LeaseId lease = db.leases().grantUnmanaged(HOUR);
        attachMany("k12/", 5_000, lease);
        db.cluster().splitRegion(utf8("k12/2"));
        db.cluster().splitRegion(utf8("k12/4"));

        db.leases().revoke(lease);

        assertThat(keyCount()).isZero();
    }

    @Test
    void leasesThatEndedBeforeARestartLoseTheirKeysAndAreNoLongerStored() {
        List<LeaseId> leases =
                IntStream.range(0, 3).mapToObj(_ -> db.leases().grantUnmanaged(HOUR)).toList();
        for (int i = 0; i < leases.size(); i++) {
            attachMany("k12/" + i + "/", 3_000, leases.get(i));
        }
        StoreNode node = cluster.store().node();
        node.controlLoop().close(); // no release gets as far as deleting its lease

        for (LeaseId lease : leases) {
            node.regionOf(lease.bytes())
                    .propose(
                            new RaftCommand.Write(
                                    new Command.RevokeLease(lease.bytes(), null, true)))
                    .join();
        }
        cluster.restart(() -> {});

        StorageEngine engine = cluster.store().node().engine();
        await().atMost(Duration.ofSeconds(60))
                .until(() -> engine.scanLeases(KeyRange.ALL, 1, 1).entries().isEmpty());
        assertThat(keyCount()).isZero();
    }

    @Test
    void revocationDeletesTheKeysOfALeaseThatARecoveryHasLost() {
        LeaseId lease = leaseWith(HOUR, "k12/a");
        StoreNode node = cluster.store().node();
        LeaseId lost = new LeaseId(lease.bytes().slice(0, 15).concat(utf8("x")));
        Bytes key = utf8("k25/a");
        node.regionOf(lost.bytes()).propose(new RaftCommand.RaiseVersionBase(1_000)).join();
        node.regionOf(key)
                .propose(
                        new RaftCommand.Write(
                                new Command.CasPut(
                                        key, key, new ExpiryChange.Attach(lost.bytes()))))
                .join();

        assertThatThrownBy(() -> db.leases().revoke(lost)).isInstanceOf(LeaseEndedException.class);

        assertThat(db.cas().get(key)).isEmpty();
        assertThat(requests("LeaseRelease"))
                .as("the revocation has not relied on the sweep")
                .isPositive();
    }

    @Test
    void keyOfALeaseThatNoRegionKnowsIsDeletedAfterARestart() {
        Bytes key = utf8("k12/a");
        var put = new Command.CasPut(key, key, new ExpiryChange.Attach(utf8("k20/lost lease..")));
        cluster.store().node().regionOf(key).propose(new RaftCommand.Write(put)).join();

        cluster.restart(() -> {});

        await().atMost(Duration.ofSeconds(90)).until(() -> keyCount() == 0);
    }
}
