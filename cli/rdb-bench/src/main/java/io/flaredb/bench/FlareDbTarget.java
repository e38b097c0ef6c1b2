package io.flaredb.bench;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.recipe.AsyncDistributedLock;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.tso.AsyncTso;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** A benchmark target that accesses FlareDB through the public client API. */
public final class FlareDbTarget implements Target {
    private final FlareDb db;
    private final AsyncRawKv raw;
    private final AsyncRawKv stale;
    private final AsyncCasKv cas;
    private final AsyncTso tso;

    /**
     * Creates a target.
     *
     * @param db the client; closing the target closes it
     */
    public FlareDbTarget(FlareDb db) {
        this.db = db;
        this.raw = db.raw().async();
        this.stale = db.raw().stale().async();
        this.cas = db.cas().async();
        this.tso = db.tso().async();
    }

    @Override
    public String name() {
        return "flaredb";
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        return raw.put(key, value);
    }

    @Override
    public CompletableFuture<?> putAll(Map<Bytes, Bytes> entries) {
        return raw.batchPut(entries);
    }

    @Override
    public CompletableFuture<Boolean> get(Bytes key) {
        return raw.get(key).thenApply(FlareDbTarget::isValue);
    }

    @Override
    public CompletableFuture<Boolean> getStale(Bytes key) {
        return stale.get(key).thenApply(FlareDbTarget::isValue);
    }

    private static boolean isValue(Optional<Bytes> found) {
        return found.isPresent() && !found.get().isEmpty(); // Benchmarks never write empty values.
    }

    @Override
    public CompletableFuture<Long> version(Bytes key) {
        return cas.get(key).thenApply(found -> found.map(VersionedValue::version).orElse(0L));
    }

    @Override
    public CompletableFuture<OptionalLong> swap(Bytes key, long expectedVersion, Bytes value) {
        return cas.put(key, expectedVersion, value).thenApply(FlareDbTarget::newVersion);
    }

    private static OptionalLong newVersion(CasResult result) {
        return result instanceof CasResult.Swapped(long version)
                ? OptionalLong.of(version)
                : OptionalLong.empty();
    }

    @Override
    public CompletableFuture<Integer> scan(Bytes startInclusive, int limit) {
        return raw.scan(new KeyRange(startInclusive, Bytes.EMPTY), limit).thenApply(List::size);
    }

    @Override
    public CompletableFuture<?> transfer(Bytes from, Bytes to) {
        return db.transactionAsync(
                tx -> CompletableFuture.allOf(add(tx, from, -1), add(tx, to, 1)));
    }

    private static CompletableFuture<Void> add(AsyncTransaction tx, Bytes account, long amount) {
        return tx.get(account)
                .thenAccept(found ->
                        tx.put(account, DataSet.addToBalance(found.orElseThrow().value(), amount)));
    }

    @Override
    public CompletableFuture<Long> timestamp() {
        return tso.next();
    }

    @Override
    public CompletableFuture<?> putWatched(Bytes key, Bytes value) {
        return cas.put(key, value);
    }

    @Override
    public Watcher watch(Bytes prefix, Consumer<Bytes> listener) {
        Watch watch =
                db.watches()
                        .watch(
                                KeyRange.startingWith(prefix),
                                event -> {
                                    if (event instanceof WatchEvent.Put put && !put.initial()) {
                                        listener.accept(put.key());
                                    }
                                });
        return watch::close;
    }

    @Override
    public Contender contender(Bytes name) {
        AsyncDistributedLock lock = db.recipes().lock(name).async();
        return () -> lock.acquire().thenCompose(HeldLock::closeAsync);
    }

    @Override
    public void close() {
        db.close();
    }
}
