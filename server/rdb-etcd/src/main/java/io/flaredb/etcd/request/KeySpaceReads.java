package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.auth.ReplicaChecks;
import io.flaredb.etcd.mvcc.ByteLimit;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.LeaseLeasesResponse;
import io.flaredb.etcd.proto.LeasePage;
import io.flaredb.etcd.proto.LeasePageRequest;
import io.flaredb.etcd.proto.LeaseStatus;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.engine.ExtensionReader;
import io.flaredb.storage.engine.ExtensionStorage;
import io.flaredb.storage.engine.StorageEngine;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/** Builds the read operations for one request to a key space. */
final class KeySpaceReads {

    /** The read pool is sized for responses of about this size. */
    private static final int ORDINARY_BYTES = 4 << 20;

    private static final int MAX_LEASE_PAGE = 100;
    private static final int LISTED_LEASE_BYTES = 28;

    private static final int LISTED_KEY_BYTES = 48;

    /** A response exists as objects and encoded. */
    private static final int RESPONSE_COPIES = 2;

    /** Bounds the work of an event loop, which would grow with the depth of a past revision. */
    private static final int MAX_MEMORY_READS = 8;

    /**
     * What a query sees of the key space.
     *
     * @param responseBytes charged by the query for the entries that it keeps
     */
    record View(
            MvccReader reader,
            KeySpaceState state,
            RegionPeer region,
            LongConsumer responseBytes) {}

    @FunctionalInterface
    interface Query {
        KeySpaceResponse.Builder run(View view);
    }

    private final StorageEngine engine;
    private final ExtensionCall call;
    private final KeySpaceRequest request;
    private final KeySpaceLayout layout;

    KeySpaceReads(StorageEngine engine, ExtensionCall call, KeySpaceRequest request) {
        this.request = request;
        this.engine = engine;
        this.call = call;
        this.layout = new KeySpaceLayout(call.namespace());
    }

    ExtensionOperation state() {
        return pointRead(
                Permissions.NONE, view -> KeySpaceResponse.newBuilder().setState(view.state()));
    }

    ExtensionOperation policy() {
        return snapshotRead(
                Permissions.ADMIN,
                view -> KeySpaceResponse.newBuilder().setPolicy(view.reader().policy()));
    }

    static void checkNoPendingWrite(KeySpaceState state) {
        if (MvccReader.hasPendingWrite(state)) {
            throw new BlockedException(RejectionReason.LARGE_WRITE);
        }
    }

    /**
     * Returns whether a write must wait for a pending one. It reads only memory, so it may miss
     * one.
     */
    boolean isBlocked(KeySpaceRequest write) {
        byte[] stored = engine.extensions().getFromMemory(layout.state());
        KeySpaceState state = stored == null ? null : MvccReader.parseState(stored);
        if (state == null || !MvccReader.hasPendingWrite(state)) {
            return false;
        }
        PendingRevision pending = PendingRevision.of(state);
        return write.hasLeaseRevoke()
                || PendingRevision.isUndecided(state)
                || RequestTraits.permissionsOf(write).keys().stream()
                        .anyMatch(each ->
                                pending.locks(each.range()) || changesKeyOf(pending.lease(), each));
    }

    private boolean changesKeyOf(long lease, ExtensionOperation.KeyPermission operation) {
        if (lease == 0 || operation.access() == KeyAccess.READ) {
            return false;
        }
        try {
            KeyChange head =
                    new MvccReader(new MemoryReader(engine.extensions()), layout)
                            .head(ByteStrings.toProto(operation.range().startInclusive()));
            return head != null && head.getLease() == lease;
        } catch (MemoryMiss _) {
            return false;
        }
    }

    ExtensionOperation timeToLive(LeaseTimeToLiveRequest request) {
        return snapshotRead(
                Permissions.NONE,
                view -> {
                    var response =
                            LeaseTimeToLiveResponse.newBuilder().setID(request.getID()).setTTL(-1);
                    LeaseRecord lease = view.reader().liveLease(request.getID());
                    if (lease != null) {
                        long remaining = remainingMillis(lease, view.region());
                        response.setTTL(
                                        TimeUnit.MILLISECONDS.toSeconds(
                                                Math.min(remaining, lease.ttlMillis() - 1)))
                                .setGrantedTTL(TimeUnit.MILLISECONDS.toSeconds(lease.ttlMillis()));
                    }
                    if (lease != null && request.getKeys()) {
                        checkNoPendingWrite(view.state()); // attachments have no revisions
                        scanReadableKeys(
                                view.reader(),
                                request.getID(),
                                lease,
                                key -> {
                                    view.responseBytes()
                                            .accept((long) key.size() + LISTED_KEY_BYTES);
                                    response.addKeys(key);
                                    return true;
                                });
                    }
                    return KeySpaceResponse.newBuilder().setLeaseTimeToLive(response);
                });
    }

    ExtensionOperation leasePage(LeasePageRequest request) {
        int limit = Math.min(request.getLimit(), MAX_LEASE_PAGE);
        return snapshotRead(
                Permissions.NONE,
                view -> {
                    MvccReader reader = view.reader();
                    var page = LeasePage.newBuilder();
                    long first = request.getFromId();
                    LeaseRecord selected = reader.liveLease(first);
                    if (!request.getWithKeys()) {
                        reader.scanLeases(
                                first,
                                (id, lease) ->
                                        MvccReader.hasEnded(lease)
                                                || !isAccessible(lease)
                                                || page.addLeases(entryOf(id, lease, view.region()))
                                                                .getLeasesCount()
                                                        < limit);
                    } else if (selected != null) {
                        checkNoPendingWrite(view.state());
                        scanReadableKeys(
                                reader,
                                first,
                                selected,
                                key -> page.addKeys(key).getKeysCount() < limit);
                        page.addLeases(entryOf(first, selected, view.region()));
                    }
                    return KeySpaceResponse.newBuilder().setLeasePage(page);
                });
    }

    private static LeasePage.Entry.Builder entryOf(long id, LeaseRecord lease, RegionPeer region) {
        return LeasePage.Entry.newBuilder()
                .setId(id)
                .setTtlMs(lease.ttlMillis())
                .setRemainingMs(remainingMillis(lease, region))
                .setOwner(lease.owner());
    }

    private static long remainingMillis(LeaseRecord lease, RegionPeer region) {
        return lease.deadline().equals(MvccReader.NOT_STARTED)
                ? lease.ttlMillis()
                : lease.deadline().remainingMillis(region.clock().nowMillis());
    }

    private void scanReadableKeys(
            MvccReader reader, long id, LeaseRecord lease, Predicate<ByteString> visitor) {
        if (!isAccessible(lease)) {
            call.auditDenial().accept("does not own the lease %x".formatted(id));
            throw EtcdError.PERMISSION_DENIED.exception();
        }
        ReplicaChecks.checkLease(reader, id, request.getAuthorization());
        reader.scanAttachedKeys(
                id,
                ByteString.EMPTY,
                key -> !call.isReadable().test(Bytes.wrap(key.toByteArray())) || visitor.test(key));
    }

    /**
     * Lists the caller's leases, or all of them for an administrator, in the order of their expiry.
     */
    ExtensionOperation leases() {
        record Listed(long id, long deadlineMillis) {}
        return snapshotRead(
                Permissions.NONE,
                view -> {
                    List<Listed> leases = new ArrayList<>();
                    view.reader()
                            .scanLeases(
                                    0,
                                    (id, lease) -> {
                                        if (!MvccReader.hasEnded(lease) && isAccessible(lease)) {
                                            ReplicaChecks.checkLease(
                                                    view.reader(), id, request.getAuthorization());
                                            view.responseBytes().accept(LISTED_LEASE_BYTES);
                                            leases.add(
                                                    new Listed(
                                                            id,
                                                            lease.deadline().regionTimeMillis()));
                                        }
                                        return true;
                                    });
                    leases.sort(Comparator.comparingLong(Listed::deadlineMillis));
                    var response = LeaseLeasesResponse.newBuilder();
                    leases.forEach(
                            each -> response.addLeases(LeaseStatus.newBuilder().setID(each.id())));
                    return KeySpaceResponse.newBuilder().setLeaseLeases(response);
                });
    }

    private boolean isAccessible(LeaseRecord lease) {
        return lease.isAccessibleTo(call.isAdmin() ? null : call.user());
    }

    /** Returns an operation that runs a query on a snapshot, on a read thread. */
    ExtensionOperation.Query snapshotRead(Permissions permissions, Query query) {
        return new ExtensionOperation.Query(
                permissions, (region, progress) -> runOnSnapshot(query, region, progress));
    }

    ByteString runOnSnapshot(Query query, RegionPeer region, ReadProgress progress) {
        // Only a leader can complete a pending write, and the quorum may never return.
        Query completing =
                view ->
                        query.run(
                                region.isLeader()
                                        ? view
                                        : new View(
                                                view.reader.completing(),
                                                view.state,
                                                region,
                                                view.responseBytes));
        long base = versionBase(region);
        return engine.extensions()
                .atSnapshot(snapshot -> run(completing, snapshot, base, region, progress));
    }

    /**
     * Avoids the snapshot, and uses the row cache. A query reads at the revision of the state,
     * which it reads first, so later writes do not affect it. A sweep does, and needs the snapshot.
     */
    ExtensionOperation pointRead(Permissions permissions, Query query) {
        ExtensionStorage storage = engine.extensions();
        return new ExtensionOperation.Query(
                permissions,
                null,
                region -> {
                    try {
                        return run(
                                query,
                                new MemoryReader(storage),
                                versionBase(region),
                                region,
                                ReadProgress.IGNORED);
                    } catch (MemoryMiss | BlockedException _) {
                        return null;
                    }
                },
                (region, progress) -> {
                    KeySpaceState before = stateOf(storage, region);
                    try {
                        ByteString response =
                                run(query, storage, versionBase(region), region, progress);
                        if (before.getCompactRevision()
                                == stateOf(storage, region).getCompactRevision()) {
                            return response;
                        }
                    } catch (DataCorruptionException | BlockedException _) {
                        // The snapshot shows whether a record is really missing or pending.
                    }
                    return runOnSnapshot(query, region, progress);
                });
    }

    private KeySpaceState stateOf(ExtensionReader storage, RegionPeer region) {
        return new MvccReader(storage, layout).state(versionBase(region));
    }

    private long versionBase(RegionPeer region) {
        return engine.applyState(region.id()).versionBase();
    }

    /**
     * Throws if the version base has changed while the data was read. A restore or an unsafe
     * recovery could otherwise give the data a revision that belongs to other data.
     */
    static void checkVersionBase(StorageEngine engine, RegionPeer region, long before) {
        if (engine.applyState(region.id()).versionBase() != before) {
            throw RegionErrors.serverIsBusy(RejectionReason.RESTORE);
        }
    }

    private ByteString run(
            Query query,
            ExtensionReader storage,
            long versionBase,
            RegionPeer region,
            ReadProgress progress) {
        KeySpaceState state = new MvccReader(storage, layout).state(versionBase);
        checkVersionBase(engine, region, versionBase);
        try (var reservation = EtcdMemory.LARGE_REQUESTS.newReservation(call.user())) {
            MvccReader.checkNotImporting(state);
            if (ReplicaChecks.isOutdated(request, state)) {
                return ReplicaChecks.outdated(state).toByteString();
            }
            // No etcd port has checked a request of the console.
            boolean mayBypassCa = call.clusterHasDedicatedCa() && !request.hasAuthorization();
            if (!call.isAdmin() && (state.getAuthEnabled() || mayBypassCa)) {
                call.auditDenial().accept("is not a user of the key space");
                throw EtcdError.PERMISSION_DENIED.exception();
            }
            if (PendingRevision.isUndecided(state)
                    && Long.compareUnsigned(versionBase, state.getVersionBase()) > 0) {
                throw RegionErrors.serverIsBusy(
                        RejectionReason.RESTORE); // after a restore, the revision has yet to jump
            }
            ByteLimit size =
                    ByteLimit.rejecting(
                            Payloads.MAX_RESPONSE_BYTES,
                            "the response would have",
                            "use Range to list the keys");
            MvccReader reader =
                    new MvccReader(storage, layout, PendingRevision.of(state))
                            .metered(progress::advance);
            LongConsumer responseBytes =
                    size.andThen(added -> reserve(reservation, size.usedBytes()));
            KeySpaceResponse.Builder response =
                    query.run(new View(reader, state, region, responseBytes));
            if (response.getRevision() == 0) {
                response.setRevision(state.getRevision());
            }
            if (response.hasState() || response.hasHistory() || response.hasPolicy()) {
                response.setPolicyVersion(ReplicaChecks.versionOf(state));
            }
            return response.build().toByteString();
        } catch (EtcdException e) {
            return ReplicaChecks.responseTo(e, request, state).toByteString();
        }
    }

    /** The node that has received the request retries it until the memory is free. */
    private static void reserve(MemoryBudget.Reservation reservation, long responseBytes) {
        // The largest response must fit into any heap.
        long bytes =
                Math.min(RESPONSE_COPIES * responseBytes, EtcdMemory.LARGE_REQUESTS.maxUserBytes());
        if (responseBytes > ORDINARY_BYTES
                && bytes > reservation.sizeBytes()
                && !reservation.tryAdd(bytes - reservation.sizeBytes())) {
            throw RegionErrors.serverIsBusy(RejectionReason.RESPONSE_MEMORY);
        }
    }

    /** Ends a read that needs RocksDB. */
    private static final class MemoryMiss extends RuntimeException {
        private static final long serialVersionUID = 1;

        MemoryMiss() {
            super(null, null, false, false);
        }
    }

    /** Never blocks. It cannot tell an absent key from one that is not in memory. */
    private static final class MemoryReader implements ExtensionReader {
        private final ExtensionStorage storage;
        private int reads;

        MemoryReader(ExtensionStorage storage) {
            this.storage = storage;
        }

        @Override
        public byte[] get(Bytes key) {
            byte[] value = ++reads > MAX_MEMORY_READS ? null : storage.getFromMemory(key);
            if (value == null) {
                throw new MemoryMiss();
            }
            return value;
        }

        @Override
        public void scan(KeyRange range, Visitor visitor) {
            throw new MemoryMiss();
        }
    }
}
