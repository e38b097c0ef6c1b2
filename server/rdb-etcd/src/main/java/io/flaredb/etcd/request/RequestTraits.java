package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AlarmRequest.AlarmAction;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.ExtensionResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.extension.ExtensionOperation.KeyPermission;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Derives from a request how it is sent, and which permissions it needs. */
public final class RequestTraits {
    /**
     * The objects of a comparison or an operation, which a node decodes twice, and of its
     * permission.
     */
    private static final int ELEMENT_BYTES = 512;

    /** The fixed overhead of a request covers these. */
    private static final int UNCOUNTED_ELEMENTS = 4;

    private RequestTraits() {}

    /** Estimates the memory of a decoded request, in addition to its encoded size. */
    public static int decodedBytesOf(KeySpaceRequest request) {
        return ELEMENT_BYTES * Math.max(0, elementsOf(request.getTxn()) - UNCOUNTED_ELEMENTS);
    }

    private static int elementsOf(TxnRequest txn) {
        return txn.getCompareCount()
                + elementsOf(txn.getSuccessList())
                + elementsOf(txn.getFailureList());
    }

    private static int elementsOf(List<RequestOp> branch) {
        int count = branch.size();
        for (RequestOp each : branch) {
            count += each.hasRequestTxn() ? elementsOf(each.getRequestTxn()) : 0;
        }
        return count;
    }

    /** Returns the RPC that carries a request to the key space's region. */
    public static KvMethod<ExtensionRequest, ExtensionResponse> methodOf(KeySpaceRequest request) {
        return switch (request.getRequestCase()) {
            case RANGE ->
                    request.getRange().getRangeEnd().isEmpty()
                                    && request.getRange().getRevision() <= 0
                            ? KvMethod.EXTENSION_GET
                            : KvMethod.EXTENSION_SCAN;
            case PUT, DELETE_RANGE, TXN ->
                    isRead(request) ? KvMethod.EXTENSION_SCAN : KvMethod.EXTENSION_WRITE;
            case STATE, REQUEST_NOT_SET -> KvMethod.EXTENSION_GET;
            case LEASE_TIME_TO_LIVE, LEASE_LEASES, LEASE_PAGE -> KvMethod.EXTENSION_SCAN;
            case COMPACT, LEASE_GRANT, LEASE_REVOKE, DUE_WORK -> KvMethod.EXTENSION_WRITE;
            case HISTORY, ENTRY_PAGE, KEY_PAGE -> KvMethod.EXTENSION_SCAN;
            case LEASE_RENEWAL -> KvMethod.EXTENSION_RENEW;
            case STATUS, HASH -> KvMethod.EXTENSION_SCAN;
            case ALARM ->
                    changesAlarm(request) ? KvMethod.EXTENSION_WRITE : KvMethod.EXTENSION_SCAN;
            case IMPORT_STEP, AUTO_COMPACTION, POLICY_CHANGE -> KvMethod.EXTENSION_WRITE;
            case IMPORT_READ, SNAPSHOT_STEP, READ_POLICY -> KvMethod.EXTENSION_SCAN;
        };
    }

    /** Returns the name of the etcd method behind a request, for logs. */
    public static String logNameOf(KeySpaceRequest request) {
        return switch (request.getRequestCase()) {
            case RANGE, ENTRY_PAGE, KEY_PAGE -> "EtcdRange";
            case PUT -> "EtcdPut";
            case DELETE_RANGE -> "EtcdDeleteRange";
            case TXN -> "EtcdTxn";
            case COMPACT, AUTO_COMPACTION -> "EtcdCompact";
            case LEASE_GRANT -> "EtcdLeaseGrant";
            case LEASE_REVOKE -> "EtcdLeaseRevoke";
            case LEASE_RENEWAL -> "EtcdLeaseKeepAlive";
            case LEASE_TIME_TO_LIVE -> "EtcdLeaseTimeToLive";
            case LEASE_LEASES, LEASE_PAGE -> "EtcdLeaseLeases";
            case HISTORY -> "EtcdWatch";
            case STATUS, STATE -> "EtcdStatus";
            case ALARM -> "EtcdAlarm";
            case HASH -> "EtcdHashKV";
            case IMPORT_STEP, IMPORT_READ -> "EtcdImport";
            case SNAPSHOT_STEP -> "EtcdSnapshot";
            case POLICY_CHANGE, READ_POLICY -> "EtcdAuth";
            case DUE_WORK, REQUEST_NOT_SET -> "";
        };
    }

    static boolean changesAlarm(KeySpaceRequest request) {
        AlarmAction action = request.getAlarm().getAction();
        return action == AlarmAction.ACTIVATE || action == AlarmAction.DEACTIVATE;
    }

    /** Returns whether any replica may serve a request, without confirming that it is current. */
    public static boolean isSerializable(KeySpaceRequest request) {
        return request.hasTxn()
                ? isRead(request)
                        && request.getReplayRevision() == 0
                        && branches(request.getTxn())
                                .allMatch(each -> each.getRequestRange().getSerializable())
                : request.getRange().getSerializable()
                        || request.getState().getSerializable()
                        || request.getHistory().getSerializable();
    }

    /** Returns whether a put, a deletion or a transaction needs no log entry. */
    static boolean isRead(KeySpaceRequest request) {
        return request.getReplayRevision() != 0
                || (request.hasTxn()
                        && branches(request.getTxn()).allMatch(RequestOp::hasRequestRange));
    }

    /** Returns whether a put, a deletion or a transaction may put a key. */
    static boolean mayPut(KeySpaceRequest request) {
        return request.hasPut() || mayPut(request.getTxn());
    }

    private static boolean mayPut(TxnRequest txn) {
        return branches(txn)
                .anyMatch(each ->
                        each.hasRequestPut()
                                || (each.hasRequestTxn() && mayPut(each.getRequestTxn())));
    }

    private static Stream<RequestOp> branches(TxnRequest txn) {
        return Stream.concat(txn.getSuccessList().stream(), txn.getFailureList().stream());
    }

    /** Returns the permissions that etcd's rules demand of a user of the key space. */
    public static Permissions etcdPermissionsOf(KeySpaceRequest request) {
        return switch (request.getRequestCase()) {
            case RANGE, PUT, DELETE_RANGE, TXN, ENTRY_PAGE, KEY_PAGE -> permissionsOf(request);
            case LEASE_GRANT,
                    LEASE_REVOKE,
                    LEASE_RENEWAL,
                    LEASE_TIME_TO_LIVE,
                    LEASE_LEASES,
                    STATE,
                    STATUS ->
                    Permissions.NONE;
            case ALARM -> changesAlarm(request) ? Permissions.ADMIN : Permissions.NONE;
            default -> Permissions.ADMIN;
        };
    }

    /**
     * Returns the permissions for a range, a put, a deletion, or both branches of a transaction.
     */
    static Permissions permissionsOf(KeySpaceRequest request) {
        List<KeyPermission> needed = new ArrayList<>();
        if (request.hasRange()) {
            add(needed, request.getRange());
        } else if (request.hasEntryPage()) {
            add(needed, request.getEntryPage().getEntries().getRange());
        } else if (request.hasKeyPage()) {
            add(
                    needed,
                    KeyAccess.READ,
                    request.getKeyPage().getKey(),
                    request.getKeyPage().getRangeEnd());
        } else if (request.hasPut()) {
            add(needed, request.getPut());
        } else if (request.hasDeleteRange()) {
            add(needed, request.getDeleteRange());
        } else {
            add(needed, request.getTxn());
        }
        return new Permissions(false, needed);
    }

    private static void add(List<KeyPermission> needed, TxnRequest txn) {
        txn.getCompareList()
                .forEach(each -> add(needed, KeyAccess.READ, each.getKey(), each.getRangeEnd()));
        branches(txn)
                .forEach(each -> {
                    switch (each.getRequestCase()) {
                        case REQUEST_RANGE -> add(needed, each.getRequestRange());
                        case REQUEST_PUT -> add(needed, each.getRequestPut());
                        case REQUEST_DELETE_RANGE -> add(needed, each.getRequestDeleteRange());
                        case REQUEST_TXN -> add(needed, each.getRequestTxn());
                        case REQUEST_NOT_SET -> {}
                    }
                });
    }

    private static void add(List<KeyPermission> needed, RangeRequest range) {
        add(needed, KeyAccess.READ, range.getKey(), range.getRangeEnd());
    }

    private static void add(List<KeyPermission> needed, PutRequest put) {
        add(needed, writeAccess(put.getPrevKv()), put.getKey(), ByteString.EMPTY);
    }

    private static void add(List<KeyPermission> needed, DeleteRangeRequest delete) {
        add(needed, writeAccess(delete.getPrevKv()), delete.getKey(), delete.getRangeEnd());
    }

    private static KeyAccess writeAccess(boolean returnsPrevious) {
        return returnsPrevious ? KeyAccess.READ_WRITE : KeyAccess.WRITE;
    }

    private static void add(
            List<KeyPermission> needed, KeyAccess access, ByteString key, ByteString rangeEnd) {
        needed.add(new KeyPermission(access, KeySpaceLayout.rangeOf(key, rangeEnd)));
    }
}
