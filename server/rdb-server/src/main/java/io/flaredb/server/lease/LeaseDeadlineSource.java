package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseUpdate;
import io.flaredb.kv.lease.StoredLease;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/** Gives the expiry scheduler the deadlines of leases. Thread-safe. */
public final class LeaseDeadlineSource implements DeadlineSource {
    private static final int MAX_PAGE_BYTES = 1 << 20;

    private final StorageEngine engine;
    private final ClusterVersion version;

    public LeaseDeadlineSource(StorageEngine engine, ClusterVersion version) {
        this.engine = engine;
        this.version = version;
    }

    @Override
    public String kind() {
        return "lease";
    }

    @Override
    public Runnable subscribe(RegionPeer region, ChangeListener listener) {
        ExpiryObserver observer =
                new ExpiryObserver() {
                    @Override
                    public void onLeaseUpdates(List<LeaseUpdate> updates) {
                        updates.forEach(update ->
                                listener.update(
                                        update.leaseId(),
                                        update.hasEnded() ? NEVER : update.deadlineMillis()));
                    }
                };
        region.stateMachine().addExpiryObserver(observer);
        return () -> region.stateMachine().removeExpiryObserver(observer);
    }

    @Override
    public @Nullable Bytes scan(KeyRange range, int limit, ObjLongConsumer<Bytes> each) {
        ScanPage<RawEntry> page = engine.scanLeases(range, limit, MAX_PAGE_BYTES);
        for (RawEntry entry : page.entries()) {
            StoredLease lease = StoredLease.decode(entry.value());
            each.accept(
                    entry.key(),
                    lease.hasEnded() ? NEVER : lease.terms().deadline().regionTimeMillis());
        }
        return page.resumeKey();
    }

    @Override
    public RaftCommand expire(RegionPeer region, List<Bytes> leaseIds) {
        return new RaftCommand.Write(
                new Command.ExpireLeases(
                        leaseIds,
                        region.clock().lastOutage(),
                        version.allows(ClusterVersion.FORMAT_19)));
    }

    @Override
    public boolean isRenewable() {
        return true;
    }
}
