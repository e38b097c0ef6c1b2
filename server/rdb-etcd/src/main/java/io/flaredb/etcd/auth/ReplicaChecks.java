package io.flaredb.etcd.auth;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.Authorization;
import io.flaredb.etcd.proto.HistoryRequest.KeySpan;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceStateOrBuilder;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.Set;

/** The parts of an {@link Authorization} that the executing replica checks. */
public final class ReplicaChecks {
    static final Comparator<PolicyVersion> VERSION_ORDER =
            Comparator.comparing(PolicyVersion::getVersionBase, Long::compareUnsigned)
                    .thenComparingLong(PolicyVersion::getNumber);

    private static final Comparator<ByteString> KEY_ORDER =
            ByteString.unsignedLexicographicalComparator();

    private static final int MAX_BOUNDED_SEEKS = 16;

    private ReplicaChecks() {}

    public static PolicyVersion versionOf(KeySpaceStateOrBuilder state) {
        return PolicyVersion.newBuilder()
                .setVersionBase(state.getVersionBase())
                .setNumber(state.getPolicyNumber())
                .build();
    }

    /** Returns whether a request was authorized with a policy that may have allowed too much. */
    public static boolean isOutdated(KeySpaceRequest request, KeySpaceStateOrBuilder state) {
        if (!request.hasAuthorization()) {
            return false;
        }
        var required = versionOf(state).toBuilder().setNumber(state.getRevocationNumber()).build();
        return VERSION_ORDER.compare(request.getAuthorization().getPolicy(), required) < 0;
    }

    /** Returns the response to an {@link #isOutdated outdated} request. */
    public static KeySpaceResponse outdated(KeySpaceStateOrBuilder state) {
        return KeySpaceResponse.newBuilder()
                .setIsAuthorizationOutdated(true)
                .setPolicyVersion(versionOf(state))
                .build();
    }

    /** Returns the response to a failed request. A later grant may overrule {@link #checkLease}. */
    public static KeySpaceResponse responseTo(
            EtcdException failure, KeySpaceRequest request, KeySpaceStateOrBuilder state) {
        Authorization authorization = request.getAuthorization();
        return authorization.getForbiddenCount() > 0
                        && EtcdError.PERMISSION_DENIED.isCauseOf(failure)
                        && VERSION_ORDER.compare(authorization.getPolicy(), versionOf(state)) < 0
                ? outdated(state)
                : failure.toResponse();
    }

    /** Returns the leases that a write renews or revokes, or to which it may attach a key. */
    public static Set<Long> leasesOf(KeySpaceRequest write) {
        Set<Long> leases = new LinkedHashSet<>(write.getLeaseRenewal().getIdsList());
        leases.add(write.getLeaseRevoke().getID());
        leases.add(write.getPut().getLease());
        addLeases(write.getTxn(), leases);
        leases.remove(0L);
        return leases;
    }

    private static void addLeases(TxnRequest txn, Set<Long> leases) {
        for (RequestOp each : Iterables.concat(txn.getSuccessList(), txn.getFailureList())) {
            leases.add(each.getRequestPut().getLease());
            addLeases(each.getRequestTxn(), leases);
        }
    }

    /**
     * Throws {@link EtcdException} if a lease has a key that the caller may not access. It reads at
     * most one key per forbidden range.
     */
    public static void checkLease(MvccReader reader, long lease, Authorization authorization) {
        // A bounded seek skips no tombstones of permitted keys, but only an unbounded one can rule
        // out many ranges at once.
        boolean isBounded = authorization.getForbiddenCount() <= MAX_BOUNDED_SEEKS;
        ByteString key = ByteString.EMPTY;
        for (KeySpan span : authorization.getForbiddenList()) {
            if (key == null || KEY_ORDER.compare(key, span.getStart()) <= 0) {
                key =
                        reader.firstAttachedKey(
                                lease,
                                span.getStart(),
                                isBounded ? span.getEnd() : ByteString.EMPTY);
            }
            if (key == null && !isBounded) {
                return;
            }
            if (key != null
                    && (span.getEnd().isEmpty() || KEY_ORDER.compare(key, span.getEnd()) < 0)) {
                throw EtcdError.PERMISSION_DENIED.exception();
            }
        }
    }
}
