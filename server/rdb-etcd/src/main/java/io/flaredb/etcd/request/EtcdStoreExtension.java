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
import io.flaredb.etcd.request.LargeWriteQueues.Scheduling;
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
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.ExtensionStorage;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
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
    private final LargeWriteQueues largeWrites = new LargeWriteQueues();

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
            case COMPACT -> maintenance(WRITE_ALL, request, call, /* needsStamp= */ true);
            case LEASE_GRANT -> {
                if (request.getLeaseGrant().getID() == 0) {
                    throw new IllegalArgumentException("lease ID is 0; the node must choose one");
                }
                yield leaseUpdate(request, call, Kind.WRITE, /* isBlocked= */ false);
            }
            case AUTO_COMPACTION -> {
                Retention retention = request.getAutoCompaction();
                if (retention.getAgeMs() <= 0 && retention.getRevisions() <= 0) {
                    throw new IllegalArgumentException("the retention is not positive");
                }
                yield maintenance(Permissions.ADMIN, request, call, /* needsStamp= */ true);
            }
            case LEASE_REVOKE -> leaseUpdate(request, call, Kind.DELETE, reads.isBlocked(request));
            case LEASE_RENEWAL -> {
                int count = request.getLeaseRenewal().getIdsCount();
                if (count > MAX_RENEWALS) {
                    throw new IllegalArgumentException(
                            "request renews %d leases; the maximum is %d"
                                    .formatted(count, MAX_RENEWALS));
                }
                yield leaseUpdate(request, call, Kind.RENEWAL, /* isBlocked= */ false);
            }
            case HISTORY -> new HistoryQuery(engine, request.getHistory()).toOperation(reads);
            case LEASE_TIME_TO_LIVE -> reads.timeToLive(request.getLeaseTimeToLive());
            case IMPORT_STEP ->
                    ImportOperations.step(call, request, largeWrites.stage(Scheduling.IMMEDIATE));
            case IMPORT_READ -> ImportOperations.read(engine, call, request.getImportRead());
            case SNAPSHOT_STEP -> snapshots.prepare(engine, call, request.getSnapshotStep());
            case LEASE_PAGE -> reads.leasePage(request.getLeasePage());
            case LEASE_LEASES -> reads.leases();
            case POLICY_CHANGE ->
                    maintenance(Permissions.ADMIN, request, call, /* needsStamp= */ false);
            case READ_POLICY -> reads.policy();
            case STATE -> reads.state();
            case STATUS -> new MaintenanceReads(engine, reads).status();
            case HASH -> new MaintenanceReads(engine, reads).hash(request.getHash());
            case ALARM ->
                    RequestTraits.changesAlarm(request)
                            ? maintenance(Permissions.ADMIN, request, call, /* needsStamp= */ false)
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

    @Override
    public CompletableFuture<?> awaitUnblocked(
            RegionPeer region, String user, int sizeBytes, @Nullable Duration timeout) {
        return largeWrites.awaitEnd(region, user, sizeBytes, timeout);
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

    private ExtensionOperation keyOperation(
            KeySpaceRequest request, ExtensionCall call, KeySpaceReads reads, EntryReads entries) {
        Permissions permissions = permissionsOf(request, call);
        if (RequestTraits.isRead(request)) {
            return entries.transaction(permissions, request);
        }
        Kind kind = RequestTraits.mayPut(request) ? Kind.WRITE : Kind.DELETE;
        var command = commandOf(call, kind, request.getIsExpensive(), call.payload());
        return update(permissions, request, call, command, reads.isBlocked(request));
    }

    private static Permissions permissionsOf(KeySpaceRequest request, ExtensionCall call) {
        return call.isAdmin() ? Permissions.NONE : RequestTraits.permissionsOf(request);
    }

    private ExtensionOperation.Update leaseUpdate(
            KeySpaceRequest request, ExtensionCall call, Kind kind, boolean isBlocked) {
        var caller = LeaseCaller.newBuilder().setUser(call.user()).setAdmin(call.isAdmin());
        ByteString payload = request.toBuilder().setCaller(caller).build().toByteString();
        return update(
                Permissions.NONE, request, call, commandOf(call, kind, true, payload), isBlocked);
    }

    private ExtensionOperation.Update update(
            Permissions permissions,
            KeySpaceRequest request,
            ExtensionCall call,
            Command.Extension command,
            boolean isBlocked) {
        if (!request
                .getIsExpensive()) { // the node's fields must not make a checked write too large
            EtcdValidator.checkWriteSize(
                    request.toBuilder().clearAuthorization().build().getSerializedSize());
        }
        String denial = leaseDenialOf(request);
        Consumer<String> audit = call.auditDenial(); // the call would retain the request

        return new ExtensionOperation.Update(
                permissions,
                command,
                largeWrites.stage(
                        request.getIsExpensive()
                                ? Scheduling.EXPENSIVE
                                : isBlocked ? Scheduling.BLOCKED : Scheduling.IMMEDIATE),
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

    private ExtensionOperation maintenance(
            Permissions permissions,
            KeySpaceRequest request,
            ExtensionCall call,
            boolean needsStamp) {
        return update(
                permissions,
                request,
                call,
                commandOf(call, Kind.DELETE, needsStamp, call.payload()),
                /* isBlocked= */ false);
    }

    private static Command.Extension commandOf(
            ExtensionCall call, Kind kind, boolean needsStamp, ByteString payload) {
        return new Command.Extension(
                call.namespace(), kind, needsStamp, Bytes.wrap(payload.toByteArray()));
    }
}
