package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeyCounts;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.LeaseCaller;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.Command.Extension.Kind;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.decoding.BoundedDecoder;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.extension.StoreExtension;
import io.flaredb.server.region.LargeWriteWaitList.Scheduling;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.ExtensionStorage;
import io.flaredb.storage.engine.StorageEngine;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Turns the requests for etcd key spaces into reads and log entries. Thread-safe. */
public final class EtcdStoreExtension implements StoreExtension {
    /** The maximum number of leases in one renewal. */
    public static final int MAX_RENEWALS = 1_024;

    /** The largest request that an etcd port accepts, and the fields that wrap it. */
    private static final int MAX_PAYLOAD_BYTES = EtcdRequestLimits.MAX.messageBytes() + 1_024;

    /** A smaller payload cannot have enough elements to matter. */
    private static final int MIN_CHECKED_BYTES = 64 << 10;

    private static final BoundedDecoder<KeySpaceRequest> DECODER =
            BoundedDecoder.of(KeySpaceRequest.getDefaultInstance())
                    .withMaxFields(EtcdRequestLimits.MAX.fields());

    private static final Permissions WRITE_ALL = Permissions.allKeys(KeyAccess.WRITE);

    private static final ByteString DENIED =
            EtcdError.PERMISSION_DENIED.exception().toResponse().toByteString();

    private final SnapshotViews snapshots = new SnapshotViews();
    private final KeyCounts counts = new KeyCounts();

    @Override
    public String type() {
        return KeySpaceLayout.TYPE;
    }

    @Override
    public DeadlineSource deadlines(StorageEngine engine) {
        return new EtcdDeadlineSource(engine.extensions());
    }

    @Override
    public boolean authenticatesUsers(ExtensionStorage storage, Namespace namespace) {
        byte[] state = storage.get(new KeySpaceLayout(namespace).state());
        return state != null && MvccReader.parseState(state).getAuthEnabled();
    }

    @Override
    public ExtensionOperation prepare(StorageEngine engine, ExtensionCall call) {
        KeySpaceRequest request = decode(call.payload());
        KeySpaceReads reads = new KeySpaceReads(engine, call, request);
        EntryReads entries = new EntryReads(reads, counts, engine.extensions());
        return switch (request.getRequestCase()) {
            case RANGE -> {
                EtcdValidator.check(request.getRange());
                yield entries.range(permissionsOf(request, call), request.getRange());
            }
            case ENTRY_PAGE -> entries.page(permissionsOf(request, call), request.getEntryPage());
            case KEY_PAGE -> entries.keyPage(permissionsOf(request, call), request.getKeyPage());
            case PUT -> {
                EtcdValidator.check(request.getPut());
                yield keyOperation(request, call, reads, entries);
            }
            case DELETE_RANGE -> {
                EtcdValidator.check(request.getDeleteRange());
                yield keyOperation(request, call, reads, entries);
            }
            case TXN -> {
                EtcdValidator.check(request.getTxn());
                yield keyOperation(request, call, reads, entries);
            }
            case COMPACT -> update(WRITE_ALL, request, call, Kind.DELETE, true, call.payload());
            case LEASE_GRANT -> {
                if (request.getLeaseGrant().getID() == 0) {
                    throw new IllegalArgumentException("lease ID is 0; the node must choose one");
                }
                yield leaseUpdate(request, call, Kind.WRITE);
            }
            case AUTO_COMPACTION -> {
                Retention retention = request.getAutoCompaction();
                if (retention.getAgeMs() <= 0 && retention.getRevisions() <= 0) {
                    throw new IllegalArgumentException("the retention is not positive");
                }
                yield update(Permissions.ADMIN, request, call, Kind.DELETE, true, call.payload());
            }
            case LEASE_REVOKE ->
                    leaseUpdate(request, call, Kind.DELETE).blockedIf(reads.isBlocked(request));
            case LEASE_RENEWAL -> {
                int count = request.getLeaseRenewal().getIdsCount();
                if (count > MAX_RENEWALS) {
                    throw new IllegalArgumentException(
                            "request renews %d leases; the maximum is %d"
                                    .formatted(count, MAX_RENEWALS));
                }
                yield leaseUpdate(request, call, Kind.RENEWAL);
            }
            case HISTORY -> new HistoryQuery(engine, request.getHistory()).toOperation(reads);
            case LEASE_TIME_TO_LIVE -> reads.timeToLive(request.getLeaseTimeToLive());
            case IMPORT_STEP -> ImportOperations.step(call, request);
            case IMPORT_READ -> ImportOperations.read(engine, call, request.getImportRead());
            case SNAPSHOT_STEP -> snapshots.prepare(engine, call, request.getSnapshotStep());
            case LEASE_PAGE -> reads.leasePage(request.getLeasePage());
            case LEASE_LEASES -> reads.leases();
            case POLICY_CHANGE -> adminUpdate(request, call);
            case READ_POLICY -> reads.policy();
            case STATE -> reads.state();
            case STATUS -> new MaintenanceReads(engine, reads).status();
            case HASH -> new MaintenanceReads(engine, reads).hash(request.getHash());
            case ALARM ->
                    RequestTraits.changesAlarm(request)
                            ? adminUpdate(request, call)
                            : new MaintenanceReads(engine, reads).alarms();
            case DUE_WORK, REQUEST_NOT_SET ->
                    throw new IllegalArgumentException(
                            "request is "
                                    + request.getRequestCase()
                                    + ", which clients cannot send");
        };
    }

    @Override
    public @Nullable String warning(StorageEngine engine, RegionPeer region, Namespace namespace) {
        return HistoryCheck.DEFAULT.warning(engine, region, namespace);
    }

    private static KeySpaceRequest decode(ByteString payload) {
        if (payload.size() > MAX_PAYLOAD_BYTES) {
            throw new IllegalArgumentException(
                    "request is %d bytes; the maximum is %d"
                            .formatted(payload.size(), MAX_PAYLOAD_BYTES));
        }
        try {
            return payload.size() < MIN_CHECKED_BYTES
                    ? Payloads.parse(KeySpaceRequest.parser(), payload)
                    : DECODER.decode(payload);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    private static ExtensionOperation keyOperation(
            KeySpaceRequest request, ExtensionCall call, KeySpaceReads reads, EntryReads entries) {
        Permissions permissions = permissionsOf(request, call);
        if (RequestTraits.isRead(request)) {
            return entries.transaction(permissions, request);
        }
        Kind kind = RequestTraits.mayPut(request) ? Kind.WRITE : Kind.DELETE;
        return update(permissions, request, call, kind, request.getIsExpensive(), call.payload())
                .blockedIf(reads.isBlocked(request));
    }

    private static Permissions permissionsOf(KeySpaceRequest request, ExtensionCall call) {
        return call.isAdmin() ? Permissions.NONE : RequestTraits.permissionsOf(request);
    }

    private static ExtensionOperation.Update leaseUpdate(
            KeySpaceRequest request, ExtensionCall call, Kind kind) {
        var caller = LeaseCaller.newBuilder().setUser(call.user()).setAdmin(call.isAdmin());
        return update(
                Permissions.NONE,
                request,
                call,
                kind,
                true,
                request.toBuilder().setCaller(caller).build().toByteString());
    }

    private static ExtensionOperation.Update update(
            Permissions permissions,
            KeySpaceRequest request,
            ExtensionCall call,
            Kind kind,
            boolean needsStamp,
            ByteString payload) {
        if (!request
                .getIsExpensive()) { // the node's fields must not make a checked write too large
            EtcdValidator.checkWriteSize(
                    request.toBuilder().clearAuthorization().build().getSerializedSize());
        }
        String denial = leaseDenialOf(request);
        Consumer<String> audit = call.auditDenial(); // the call would retain the request

        return new ExtensionOperation.Update(
                permissions,
                new Command.Extension(
                        call.namespace(), kind, needsStamp, Bytes.wrap(payload.toByteArray())),
                request.getIsExpensive() ? Scheduling.EXPENSIVE : Scheduling.IMMEDIATE,
                result -> responseOf(result, denial, audit),
                AdminActions.auditOf(request, call));
    }

    /** Returns the reason for which the state machine may deny a request, or null if it cannot. */
    private static @Nullable String leaseDenialOf(KeySpaceRequest request) {
        if (request.getAuthorization().getForbiddenCount() > 0) {
            return "may not write all keys of a lease";
        }
        return switch (request.getRequestCase()) {
            case LEASE_REVOKE ->
                    "does not own the lease " + Long.toHexString(request.getLeaseRevoke().getID());
            case LEASE_RENEWAL -> "does not own a lease that it renews";
            default -> null;
        };
    }

    private static ByteString responseOf(
            CommandResult.Opaque result, @Nullable String denial, Consumer<String> audit) {
        ByteString response =
                ByteStrings.toProto(
                        result.details().isEmpty() ? result.retained() : result.details());
        if (denial != null && response.equals(DENIED)) {
            audit.accept(denial);
        }
        return response;
    }

    private static ExtensionOperation adminUpdate(KeySpaceRequest request, ExtensionCall call) {
        return update(Permissions.ADMIN, request, call, Kind.DELETE, false, call.payload());
    }
}
