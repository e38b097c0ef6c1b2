package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Starts, restarts and closes watches of the keys of {@link CasClients}, and checks their events.
 */
public final class WatchClients {
    private final SimulatedCluster cluster;
    private final World world;
    private final CasClients writers;
    private final List<CheckedWatch> open = new ArrayList<>();
    private final List<CheckedWatch> all = new ArrayList<>();
    private final long maxOpen;

    public WatchClients(SimulatedCluster cluster, CasClients writers) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.writers = writers;
        this.maxOpen = world.between(2, 10);
    }

    /** Starts a watch. If there are enough, it sometimes replaces or restarts one. */
    public void changeWatches(SimulatedClient client) {
        if (open.size() < maxOpen) {
            KeyRange range = chooseRange();
            var watch =
                    new CheckedWatch(
                            "watch" + all.size(),
                            writers.process,
                            client,
                            range,
                            event -> onEvent(range, event));
            open.add(watch);
            all.add(watch);
        } else if (world.chance(0.1)) {
            world.pick(open).restart();
        } else if (world.chance(0.1)) {
            open.remove(world.random().nextInt(open.size())).close();
        } else if (world.chance(0.3)) {
            CheckedWatch watch = world.pick(open);
            long startNanos = world.nowNanos();
            watch.sync(() -> {
                world.reached("watch synced");
                writers.keys.stream()
                        .filter(key -> key.isIn(watch.range))
                        .forEach(key -> checkSynced(watch, key, startNanos));
            });
        }
    }

    /** A sync must cover every change that a client knew of when it started. */
    private void checkSynced(CheckedWatch watch, KeyHistory key, long startNanos) {
        KeyHistory.Change known = key.lastKnownBefore(startNanos);
        WatchEvent.Change last = watch.lastChangeOf(key);
        boolean isBehind =
                last == null
                        ? watch.hasInitialState
                                && key.hasExistedThroughout(startNanos, world.nowNanos())
                        : known != null
                                && KeyHistory.orderOf(DeliveryChecker.kindOf(last), last.version())
                                        < known.order();
        if (isBehind) {
            world.fail(watch + " has finished a sync without the " + known + " of " + key);
        }
    }

    /** Returns a key, a prefix, a range between two keys, or all keys. */
    private KeyRange chooseRange() {
        String name = world.pick(writers.keys).name;
        Bytes key = Bytes.utf8(name);
        Bytes other = Bytes.utf8(world.pick(writers.keys).name);
        return world.pick(
                List.of(
                        new KeyRange(key, key.next()),
                        new KeyRange(
                                Bytes.utf8(name.charAt(0) + "/"), Bytes.utf8(name.charAt(0) + "0")),
                        new KeyRange(key, key.compareTo(other) < 0 ? other : Bytes.EMPTY),
                        new KeyRange(Bytes.EMPTY, key.next()),
                        KeyRange.ALL));
    }

    private void onEvent(KeyRange range, WatchEvent event) {
        world.reached("watch event " + event.getClass().getSimpleName());
        if (event instanceof WatchEvent.Resync && cluster.keepsWatchHistory()) {
            world.fail("a watch receives a resync, although no history was trimmed");
        }
        if (event instanceof WatchEvent.Change change) {
            if (!range.contains(change.key())) {
                world.fail(
                        "a watch receives the key "
                                + change.key()
                                + ", which is outside its range");
            }
            writers.keys.stream()
                    .filter(key -> change.key().equals(Bytes.utf8(key.name)))
                    .forEach(key -> record(key, change));
        }
    }

    private static void record(KeyHistory key, WatchEvent.Change change) {
        if (change instanceof WatchEvent.Put put) {
            key.onPut(put.version(), ByteString.copyFrom(put.value().unsafeArray()));
        } else {
            key.onRemoved(DeliveryChecker.kindOf(change), change.version());
        }
    }

    /** Waits until every open watch has all changes. Call it after the faults. */
    public CompletableFuture<?> awaitDelivery(SimulatedClient client) {
        open.forEach(CheckedWatch::quiesce);
        long endNanos = world.nowNanos() + 8 * SECOND;
        return writers.awaitExpiry(client)
                .thenCompose(_ ->
                        writers.await(() ->
                                writers.readAll(client)
                                        .thenApply((List<@Nullable Write> current) ->
                                                world.nowNanos() < endNanos
                                                        ? "the watches are not idle"
                                                        : findMissing(current))))
                .thenRun(() -> open.forEach(CheckedWatch::close));
    }

    private @Nullable String findMissing(List<@Nullable Write> current) {
        for (CheckedWatch watch : open) {
            for (int i = 0; i < current.size(); i++) {
                KeyHistory key = writers.keys.get(i);
                String missing =
                        key.isIn(watch.range)
                                ? new DeliveryChecker(world, watch, key)
                                        .replay()
                                        .findMissing(current.get(i))
                                : null;
                if (missing != null) {
                    return watch + " has not received " + missing;
                }
            }
        }
        return null;
    }

    public void check() {
        for (CheckedWatch watch : all) {
            writers.keys.stream()
                    .filter(key -> key.isIn(watch.range))
                    .forEach(key -> new DeliveryChecker(world, watch, key).replay());
        }
    }
}
