package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.LeaseCaller;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.Command.Extension.Kind;
import io.flaredb.rpc.ByteStrings;
import io.flaredb.server.expiry.DeadlineSource;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.extension.StoreExtension;
import io.flaredb.storage.engine.StorageEngine;

/** Turns the requests for etcd key spaces into reads and log entries. Thread-safe. */
public final class EtcdStoreExtension implements StoreExtension {
    /** The maximum number of leases in one renewal. */
    public static final int MAX_RENEWALS = 1_024;

    @Override
    public String type() {
        return KeySpaceLayout.TYPE;
    }

    @Override
    public DeadlineSource deadlines(StorageEngine engine) {
        return new EtcdDeadlineSource(engine.extensions());
    }

    @Override
    public ExtensionOperation prepare(StorageEngine engine, ExtensionCall call) {
        KeySpaceRequest request = Payloads.parse(KeySpaceRequest.parser(), call.payload());
        KeySpaceReads reads = new KeySpaceReads(engine, call);
        return switch (request.getRequestCase()) {
            case RANGE -> {
                EtcdValidator.check(request.getRange());
                yield reads.range(permissionsOf(request, call), request);
            }
            case PUT -> {
                EtcdValidator.check(request.getPut());
                yield keyOperation(request, call, reads);
            }
            case DELETE_RANGE -> {
                EtcdValidator.check(request.getDeleteRange());
                yield keyOperation(request, call, reads);
            }
            case TXN -> {
                EtcdValidator.check(request.getTxn());
                yield keyOperation(request, call, reads);
            }
            case COMPACT -> update(Permissions.ADMIN, call, Kind.DELETE, true, call.payload());
            case LEASE_GRANT -> {
                if (request.getLeaseGrant().getID() == 0) {
                    throw new IllegalArgumentException("lease ID is 0; the node must choose one");
                }
                yield leaseUpdate(request, call, Kind.WRITE);
            }
            case LEASE_REVOKE -> leaseUpdate(request, call, Kind.DELETE);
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
            case IMPORT_STEP -> ImportOperations.step(call, request.getImportStep());
            case IMPORT_READ -> ImportOperations.read(engine, call, request.getImportRead());
            case LEASE_LEASES -> reads.leases();
            case STATE -> reads.state();
            case STATUS -> new MaintenanceReads(engine, reads).status();
            case HASH -> new MaintenanceReads(engine, reads).hash(request.getHash());
            case ALARM ->
                    RequestTraits.changesAlarm(request)
                            ? update(Permissions.ADMIN, call, Kind.DELETE, false, call.payload())
                            : new MaintenanceReads(engine, reads).alarms();
            case DUE_WORK, REQUEST_NOT_SET ->
                    throw new IllegalArgumentException(
                            "request is "
                                    + request.getRequestCase()
                                    + ", which clients cannot send");
        };
    }

    private static ExtensionOperation keyOperation(
            KeySpaceRequest request, ExtensionCall call, KeySpaceReads reads) {
        Permissions permissions = permissionsOf(request, call);
        if (RequestTraits.isRead(request)) {
            return reads.transaction(permissions, request);
        }
        Kind kind = RequestTraits.mayPut(request) ? Kind.WRITE : Kind.DELETE;
        return update(permissions, call, kind, false, call.payload());
    }

    private static Permissions permissionsOf(KeySpaceRequest request, ExtensionCall call) {
        return call.isAdmin() ? Permissions.NONE : RequestTraits.permissionsOf(request);
    }

    private static ExtensionOperation leaseUpdate(
            KeySpaceRequest request, ExtensionCall call, Kind kind) {
        var caller = LeaseCaller.newBuilder().setUser(call.user()).setAdmin(call.isAdmin());
        return update(
                Permissions.NONE,
                call,
                kind,
                true,
                request.toBuilder().setCaller(caller).build().toByteString());
    }

    private static ExtensionOperation update(
            Permissions permissions,
            ExtensionCall call,
            Kind kind,
            boolean needsStamp,
            ByteString payload) {
        EtcdValidator.checkWriteSize(payload.size());
        return new ExtensionOperation.Update(
                permissions,
                new Command.Extension(
                        call.namespace(), kind, needsStamp, Bytes.wrap(payload.toByteArray())),
                result ->
                        ByteStrings.toProto(
                                result.details().isEmpty() ? result.retained() : result.details()));
    }
}
