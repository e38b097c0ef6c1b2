package io.flaredb.server.expiry;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the deadlines of CAS keys from the expiry index. A key that has a lease has no deadline.
 */
public final class KeyDeadlineSource implements DeadlineSource {
    private static final int MAX_PAGE_BYTES = 1 << 20;

    private final StorageEngine engine;
    private final LockWaitQueue lockWaits;

    public KeyDeadlineSource(StorageEngine engine, LockWaitQueue lockWaits) {
        this.engine = engine;
        this.lockWaits = lockWaits;
    }

    @Override
    public String kind() {
        return "key";
    }

    @Override
    public Runnable subscribe(RegionPeer region, ChangeListener listener) {
        ExpiryObserver observer =
                new ExpiryObserver() {
                    @Override
                    public void onExpiryUpdates(List<ExpiryUpdate> updates) {
                        updates.forEach(update -> report(update, listener));
                    }

                    @Override
                    public void onKeyDeadlinesMoved() {
                        listener.invalidate();
                    }
                };
        region.stateMachine().addExpiryObserver(observer);
        return () -> region.stateMachine().removeExpiryObserver(observer);
    }

    private static void report(ExpiryUpdate update, ChangeListener listener) {
        switch (update) {
            case ExpiryUpdate.KeyChanged changed ->
                    listener.update(changed.key(), deadlineOf(changed.after()));
            case ExpiryUpdate.RangeDeleted(KeyRange range) -> listener.removeRange(range);
        }
    }

    @Override
    public @Nullable Bytes scan(KeyRange range, int limit, ObjLongConsumer<Bytes> each) {
        ScanPage<ExpiryEntry> page = engine.scanExpiries(range, limit, MAX_PAGE_BYTES);
        page.entries().forEach(entry -> each.accept(entry.key(), deadlineOf(entry.expiry())));
        return page.resumeKey();
    }

    private static long deadlineOf(@Nullable KeyExpiry expiry) {
        return expiry instanceof KeyExpiry.Deadline(long millis) ? millis : NEVER;
    }

    @Override
    public RaftCommand expire(RegionPeer region, List<Bytes> keys) {
        return new RaftCommand.Expire(keys);
    }

    @Override
    public boolean isReserved(LeaderTenure tenure, Bytes key) {
        return lockWaits.isReserved(tenure.transactions(), key);
    }

    @Override
    public CompletableFuture<ApplyResult> proposeReserved(
            LeaderTenure tenure, List<Bytes> keys, RaftCommand command) {
        return lockWaits.expire(tenure.transactions(), keys, () -> tenure.propose(command));
    }
}
