package io.flaredb.server.expiry;

import static io.flaredb.server.expiry.ExpiryFixture.VALUE;
import static io.flaredb.server.expiry.ExpiryFixture.await;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.server.region.DirectTransfers;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ExpirySchedulerTest {
    private static final Bytes KEY = Bytes.utf8("k");

    private ExpiryFixture store;

    @BeforeEach
    void start(@TempDir Path dir) {
        store = new ExpiryFixture(dir, 1);
    }

    @AfterEach
    void stop() {
        store.close();
    }

    @Test
    void aCleanRestartContinuesTheTtl() {
        store.put(KEY, 3_600_000);
        awaitQueued(1);
        store.advance(3_000); // too little for a periodic tick
        store.restart(1);

        store.leader();
        store.advance(3_597_000);
        store.assertNotDue(KEY);
        store.advance(1);
        store.awaitExpired(KEY);
    }

    @Test
    void downtimeCountsForATtlButNotForALease() {
        Bytes overdue = Bytes.utf8("overdue");
        store.put(overdue, 8_000);
        store.put(KEY, 60_000);
        store.write(new Command.GrantLease(1, 10_000, 1, 1, "", false)).join();
        long leaseDeadline = leaseDeadline();
        store.stop(1);
        store.moveWallClocks(Duration.ofSeconds(20));
        store.start(1);

        RegionPeer leader = store.leader();
        await(() -> !leader.downtime().isCatchingUp(leader.term()));

        assertThat(store.node(1).engine().getVersioned(overdue)).isNull();
        assertThat(leaseDeadline()).isEqualTo(leaseDeadline);
        store.advance(40_000);
        store.assertNotDue(KEY);
        store.advance(10);
        store.awaitExpired(KEY);
    }

    private long leaseDeadline() {
        var lease = store.node(1).engine().scanLeases(KeyRange.ALL, 1, 999).entries().getFirst();
        return LeaseRecord.decode(lease.value()).deadline().regionTimeMillis();
    }

    @Test
    void pauseCountsOnlyForTheTtlsThatPrecedeIt() {
        Bytes later = Bytes.utf8("later");
        store.put(KEY, 8_000);
        store.pause(Duration.ofSeconds(20));
        store.put(later, 8_000);

        store.awaitExpired(KEY);
        store.advance(8_000);
        store.assertNotDue(later);
    }

    @Test
    void logsTheTimeMoreOftenWhenADeadlineIsNear() {
        store.put(KEY, 70_000);
        store.advance(10_000);
        await(() -> store.loggedMillis(1) == 10_001);
        store.advance(1_000);
        await(() -> store.loggedMillis(1) == 11_001);
    }

    @Test
    void logsNothingOnceNoDeadlineIsLeft() {
        store.put(KEY, 5_000);
        awaitQueued(1);
        store.write(new Command.CasDeleteRange(KeyRange.ALL)).join();
        awaitQueued(0);
        long logged = store.loggedMillis(1);
        store.advance(60_000);
        store.restart(1);

        store.leader();
        assertThat(store.loggedMillis(1)).isEqualTo(logged);
    }

    @Test
    void expiresManyKeysWithTheSameDeadline() {
        int count = 100_000;
        putAll(count, "", 1_000);
        awaitQueued(count);

        long start = System.nanoTime();
        store.advance(1_001);
        await(() ->
                store.meters.counter("flaredb.expiry.processed", "kind", "key").count() >= count);
        System.out.printf(
                "%d keys expired in %d ms%n", count, (System.nanoTime() - start) / 1_000_000);

        assertThat(store.node(1).engine().countVersioned(KeyRange.ALL, 1).count()).isZero();
    }

    @Test
    void expiresMoreKeysThanFitInMemory() {
        store.node(1).expiry().setBudget(0);
        putAll(3_000, "late", 20_000);
        putAll(3_000, "early", 1_000);

        store.advance(1_001);
        await(() -> store.node(1).engine().countVersioned(KeyRange.ALL, 9_000).count() == 3_000);
        assertThat(queued()).isLessThan(1_000);
        store.advance(19_001);
        await(() -> store.node(1).engine().countVersioned(KeyRange.ALL, 1).count() == 0);
    }

    @Test
    void retriesAnExpiryThatWasRejected() {
        store.put(KEY, 10);
        awaitQueued(1);
        DirectTransfers.withProposalsPaused(
                store.leader(),
                () -> {
                    store.advance(11);
                    await(() ->
                            store.meters.counter("flaredb.expiry.scans", "kind", "key").count()
                                    > 1);
                });
        store.awaitExpired(KEY);
    }

    private void putAll(int count, String prefix, long ttlMillis) {
        ExpiryChange ttl = new ExpiryChange.After(ttlMillis);
        for (int first = 0; first < count; first += 1_000) {
            List<CasStep> steps =
                    IntStream.range(first, first + 1_000)
                            .<CasStep>mapToObj(
                                    i -> new CasStep.Swap(Bytes.utf8(prefix + i), 0, VALUE, ttl))
                            .toList();
            store.write(new Command.CasBatch(steps)).join();
        }
    }

    private void awaitQueued(int count) {
        await(() -> queued() == count);
    }

    private double queued() {
        return store.meters.get("flaredb.expiry.queued").tag("kind", "key").gauge().value();
    }
}
