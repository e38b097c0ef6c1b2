package io.flaredb.etcd.request;

import com.google.protobuf.MessageLite;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.rpc.decoding.BoundedDecoder;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * The limits of the requests on one etcd port. Only the node that receives a call checks them. A
 * leader accepts up to {@link #MAX}, and replicas apply every log entry, so nodes may have
 * different limits.
 *
 * @param txnOperations the comparisons of a transaction, and the operations of each branch
 * @param writeBytes the size of a put, a deletion or a transaction that may write
 */
public record EtcdRequestLimits(int txnOperations, int writeBytes) {
    /** The defaults of etcd. */
    public static final EtcdRequestLimits DEFAULT = new EtcdRequestLimits(128, 1_536 << 10);

    /** The highest settings. */
    public static final EtcdRequestLimits MAX =
            new EtcdRequestLimits(32_768, Payloads.MAX_WRITE_BYTES);

    /** The amount by which the limit of etcd's gRPC server exceeds that of a write. */
    private static final int GRPC_OVERHEAD_BYTES = 512 << 10;

    /** The protobuf fields of a comparison, and of one operation in each branch. */
    public static final int FIELDS_PER_OPERATION = 20;

    /** Returns the maximum size of any request. */
    public int messageBytes() {
        return writeBytes + GRPC_OVERHEAD_BYTES;
    }

    /** Returns the maximum number of fields and list elements in a request. */
    public int fields() {
        return Math.max(BoundedDecoder.MAX_FIELDS, FIELDS_PER_OPERATION * txnOperations);
    }

    /** Returns the request, or throws {@link EtcdException} if etcd would not have decoded it. */
    public <Q extends MessageLite> Q checkSize(Q request) {
        if (request.getSerializedSize() > messageBytes()) {
            throw new EtcdException(
                    Status.RESOURCE_EXHAUSTED,
                    "grpc: received message larger than max (%d vs. %d)"
                            .formatted(request.getSerializedSize(), messageBytes()));
        }
        return request;
    }

    /**
     * Returns the error of a request that exceeds a limit, or null. As in etcd, other errors go
     * first.
     */
    public @Nullable EtcdException findExcess(KeySpaceRequest request) {
        try {
            if (request.hasTxn()) {
                EtcdValidator.checkOperations(request.getTxn(), txnOperations);
            }
            // A repetition with the flag has passed this check without it.
            if (request.getSerializedSize() <= writeBytes
                    || request.getIsExpensive()
                    || RequestTraits.isRead(request)) {
                return null;
            }
            switch (request.getRequestCase()) {
                case PUT -> EtcdValidator.check(request.getPut());
                case DELETE_RANGE -> EtcdValidator.check(request.getDeleteRange());
                case TXN -> EtcdValidator.check(request.getTxn());
                default -> {
                    return null;
                }
            }
            return EtcdError.REQUEST_TOO_LARGE.exception();
        } catch (IllegalArgumentException e) {
            return new EtcdException(Status.INVALID_ARGUMENT, e.getMessage());
        }
    }
}
