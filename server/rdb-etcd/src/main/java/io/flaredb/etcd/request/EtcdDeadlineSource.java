package io.flaredb.etcd.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.ExtensionStorage;
import io.flaredb.storage.mutation.Mutation;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Gives the expiry scheduler the deadlines of leases, sweeps and pending writes. It identifies them
 * by the storage keys of their records. Thread-safe.
 */
final class EtcdDeadlineSource implements DeadlineSource {
    private final ExtensionStorage storage;

    EtcdDeadlineSource(ExtensionStorage storage) {
        this.storage = storage;
    }

    private interface SweepSchedule {
        long nextStepMillis(Namespace namespace, long storedMillis);
    }

    @Override
    public String kind() {
        return "etcd";
    }

    @Override
    public Runnable subscribe(RegionPeer region, ChangeListener listener) {
        Map<Namespace, SweepPacer> pacers = new HashMap<>();
        SweepSchedule paced =
                (namespace, stored) ->
                        pacers.computeIfAbsent(namespace, _ -> new SweepPacer())
                                .pace(stored, region.clock()::nowMillis);
        LargeWriteWaitList largeWrites = LargeWriteWaitList.of(region);
        ExpiryObserver observer =
                new ExpiryObserver() {
                    @Override
                    public void onExtensionChanges(Collection<Mutation> changes) {
                        KeySpaceLayout layout = null;
                        for (Mutation change : changes) {
                            if (layout == null
                                    || !change.key().startsWith(layout.namespace().prefix())) {
                                layout = layoutOf(change.key());
                            }
                            if (layout != null
                                    && (layout.isLease(change.key())
                                            || layout.isState(change.key()))) {
                                listener.update(
                                        change.key(),
                                        deadlineOf(layout, change.key(), change.stored(), paced));
                            }
                            if (layout != null && layout.isState(change.key())) {
                                largeWrites.setPending(hasPendingWrite(change.stored()));
                            }
                        }
                    }
                };
        largeWrites.setPending(false); // a removed observer may have reported once more
        region.stateMachine().addExpiryObserver(observer);
        return () -> {
            region.stateMachine().removeExpiryObserver(observer);
            largeWrites.setPending(false); // only the leader observes the end
        };
    }

    private static boolean hasPendingWrite(byte @Nullable [] state) {
        return state != null && MvccReader.hasPendingWrite(MvccReader.parseState(state));
    }

    private static @Nullable KeySpaceLayout layoutOf(Bytes key) {
        Namespace namespace = Namespace.containing(key);
        return namespace != null && namespace.type().equals(KeySpaceLayout.TYPE)
                ? new KeySpaceLayout(namespace)
                : null;
    }

    private static long deadlineOf(
            KeySpaceLayout layout, Bytes key, byte @Nullable [] stored, SweepSchedule sweeps) {
        if (stored == null) {
            return NEVER;
        }
        if (layout.isLease(key)) {
            return LeaseRecord.decode(Bytes.wrap(stored)).deadline().regionTimeMillis();
        }
        KeySpaceState state = MvccReader.parseState(stored);
        if (MvccReader.hasPendingWrite(state)) {
            return state.getWriteStartMs();
        }
        long sweepMillis = state.getSweepDeadlineMs();
        return sweepMillis == 0 ? NEVER : sweeps.nextStepMillis(layout.namespace(), sweepMillis);
    }

    /** A page has deadlines of only the first key space in the range. */
    @Override
    public @Nullable Bytes scan(KeyRange range, int limit, ObjLongConsumer<Bytes> each) {
        Namespace namespace = storage.firstNamespace(range);
        if (namespace == null) {
            return null;
        }
        Bytes end = namespace.range().endExclusive();
        if (!namespace.type().equals(KeySpaceLayout.TYPE)) {
            return end;
        }
        KeySpaceLayout layout = new KeySpaceLayout(namespace);
        List<Bytes> keys = new ArrayList<>();
        storage.scan( // the state follows the leases
                range.intersect(
                        new KeyRange(layout.leases().startInclusive(), layout.state().next())),
                (key, stored) -> {
                    if (layout.isLease(key) || layout.isState(key)) {
                        each.accept(key, deadlineOf(layout, key, stored, (_, millis) -> millis));
                    }
                    keys.add(key);
                    return keys.size() < limit;
                });
        return keys.size() < limit ? end : keys.getLast().next();
    }

    @Override
    public RaftCommand expire(RegionPeer region, List<Bytes> keys) {
        Outage outage = region.clock().lastOutage();
        Map<KeySpaceLayout, DueWork.Builder> work = new HashMap<>();
        for (Bytes key : keys) {
            KeySpaceLayout layout = Objects.requireNonNull(layoutOf(key));
            DueWork.Builder due = work.computeIfAbsent(layout, _ -> DueWork.newBuilder());
            if (layout.isLease(key)) {
                due.addLeaseIds(layout.idOfLease(key));
            } else {
                due.setSweep(true)
                        .setHeldRevision(
                                HistoryHolds.of(storage, region.scheduler())
                                        .oldestRevision(
                                                layout.namespace(), region.scheduler().nanoTime()));
            }
        }
        List<RaftCommand.ClientCommand> parts = new ArrayList<>();
        work.forEach((layout, due) -> {
            due.setOutageEndMs(outage.endMillis()).setOutageDurationMs(outage.durationMillis());
            Bytes payload =
                    Bytes.wrap(KeySpaceRequest.newBuilder().setDueWork(due).build().toByteArray());
            parts.add(
                    new RaftCommand.Write(
                            new Command.Extension(
                                    layout.namespace(),
                                    Command.Extension.Kind.DELETE,
                                    true,
                                    payload)));
        });
        return new RaftCommand.Batch(parts);
    }

    @Override
    public boolean isRenewable() {
        return true;
    }

    @Override
    public int maxKeys() {
        return RaftCommand.Batch.MAX_PARTS;
    }
}
