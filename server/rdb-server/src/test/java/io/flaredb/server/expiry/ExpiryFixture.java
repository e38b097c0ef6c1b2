package io.flaredb.server.expiry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.DirectTransfers;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.ExpiryChange;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;

/** Stores that replicate one region, and whose clocks move only when the test moves them. */
final class ExpiryFixture implements AutoCloseable {
    static final Bytes VALUE = Bytes.utf8("v");

    private static final long START_MILLIS = 1_800_000_000_000L;

    /** The distance between the monotonic clocks of two stores. */
    private static final long ORIGIN_MILLIS = 1L << 30;

    private record Clocks(AtomicLong wallOffsetMillis, AtomicLong nanos) {}

    final MeterRegistry meters = new SimpleMeterRegistry();
    private final TestStores stores;
    private final long[] ids;
    private final Map<Long, Clocks> clocks = new HashMap<>();
    private volatile @Nullable TimeBounds majorityTime = TimeBounds.exactly(START_MILLIS);

    ExpiryFixture(Path dir, long... ids) {
        this.stores = new TestStores(dir, ids);
        this.ids = ids;
        for (long id : ids) {
            start(id);
        }
        stores.awaitStableLeader();
        advance(1); // a stamp is never 0
    }

    void start(long id) {
        Clocks own =
                clocks.computeIfAbsent(
                        id,
                        _ ->
                                new Clocks(
                                        new AtomicLong(START_MILLIS - id * ORIGIN_MILLIS),
                                        new AtomicLong(id * ORIGIN_MILLIS * 1_000_000)));
        TimeSource clock =
                new TimeSource(
                        () -> own.nanos().get() / 1_000_000 + own.wallOffsetMillis().get(),
                        own.nanos()::get);
        ServerEnvironment environment =
                ServerEnvironment.DEFAULT.withPeerMonitoring(new ClusterClock()).withClock(clock);
        environment.condition().verifyTimeWith(() -> majorityTime);
        stores.start(id, id == 1 ? environment.withMeterRegistry(meters) : environment);
    }

    void stop(long id) {
        stores.stop(id);
    }

    void campaign(long id) {
        stores.campaign(id);
    }

    void restart(long id) {
        stores.stop(id);
        start(id);
    }

    StoreNode node(long id) {
        return stores.node(id);
    }

    RegionPeer peer(long id) {
        return node(id).regions().iterator().next();
    }

    RegionPeer leader() {
        for (long id : ids) {
            if (peer(id).isLeader() && peer(id).isElected()) {
                return peer(id);
            }
        }
        return stores.leader();
    }

    long loggedMillis(long id) {
        return node(id).engine().applyState(peer(id).id()).regionTimeMillis();
    }

    /** Lets time pass on all stores. */
    void advance(long millis) {
        moveMajorityTime(millis, () -> advanceOn(millis, ids));
    }

    /** While the clocks move one after the other, the time is only known to be in an interval. */
    private void moveMajorityTime(long millis, Runnable moveClocks) {
        long before = Objects.requireNonNull(majorityTime).earliestMillis();
        majorityTime = new TimeBounds(before + Math.min(0, millis), before + Math.max(0, millis));
        moveClocks.run();
        majorityTime = TimeBounds.exactly(before + millis);
    }

    /** Lets time pass on some stores, in steps that are not mistaken for jumps. */
    void advanceOn(long millis, long... storeIds) {
        for (long left = millis; left > 0; left -= 1_000) {
            for (long id : storeIds) {
                clocksOf(id).nanos().addAndGet(Math.min(left, 1_000) * 1_000_000);
                var _ = peer(id).clock().nowMillis(); // takes a sample
            }
        }
    }

    /** Sets the wall clock of every store, also of a stopped one. */
    void moveWallClocks(Duration by) {
        moveMajorityTime(
                by.toMillis(),
                () ->
                        clocks.values()
                                .forEach(own -> own.wallOffsetMillis().addAndGet(by.toMillis())));
    }

    /** Makes both clocks of every store jump, as after a pause of all processes. */
    void pause(Duration time) {
        long after = Objects.requireNonNull(majorityTime).earliestMillis() + time.toMillis();
        majorityTime = null; // A paused process takes no stamp with an earlier time.
        clocks.values().forEach(own -> own.nanos().addAndGet(time.toNanos()));
        majorityTime = TimeBounds.exactly(after);
    }

    private Clocks clocksOf(long id) {
        return Objects.requireNonNull(clocks.get(id));
    }

    void transferTo(long id) {
        await(() -> DirectTransfers.tryTransfer(leader(), peer(id)));
        await(() -> leader() == peer(id));
    }

    CompletableFuture<CommandResult> write(Command command) {
        return leader().propose(new RaftCommand.Write(command))
                .thenApply(applied ->
                        ((DedupResult.Applied) ((ApplyResult.Completed) applied).outcome())
                                .result());
    }

    /** Writes a key with a TTL, waits for all replicas and returns the key's version. */
    long put(Bytes key, long ttlMillis) {
        CommandResult result =
                write(new Command.CasPut(key, VALUE, new ExpiryChange.After(ttlMillis))).join();
        awaitReplicas();
        return ((CommandResult.Swapped) result).version();
    }

    void awaitReplicas() {
        RegionPeer leader = leader();
        long index = node(leader.self().getStoreId()).engine().appliedIndex(leader.id());
        for (long id : ids) {
            await(() -> node(id).engine().appliedIndex(leader.id()) >= index);
        }
    }

    /** Checks that a key outlives an expiry that the leader proposes now. */
    void assertNotDue(Bytes key) {
        leader().propose(new RaftCommand.Expire(List.of(key))).join();
        awaitReplicas();
        for (long id : ids) {
            assertThat(node(id).engine().getVersioned(key)).as("store %d", id).isNotNull();
        }
    }

    void awaitExpired(Bytes key) {
        for (long id : ids) {
            await(() -> node(id).engine().getVersioned(key) == null);
        }
    }

    static void await(Callable<Boolean> condition) {
        Awaitility.await()
                .pollDelay(Duration.ZERO)
                .pollInterval(5, TimeUnit.MILLISECONDS)
                .atMost(TestStores.DEADLINE)
                .until(condition);
    }

    @Override
    public void close() {
        stores.close();
    }
}
