package io.flaredb.etcd.lock;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeRequest.SortOrder;
import io.flaredb.etcd.proto.RangeRequest.SortTarget;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchCreateRequest.FilterType;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The contenders for a lock or an election. Each has the key {@code NAME/LEASE}, with the lease in
 * hexadecimal. The one with the lowest {@code create_revision} is the holder.
 */
record ContenderQueue(RecipeCall call, ByteString name) {
    private static final Logger LOG = LoggerFactory.getLogger(ContenderQueue.class);

    /**
     * A key in the queue.
     *
     * @param hasValue whether the key has the requested value
     * @param header that of the transaction that has created or found the key
     * @param isHolder whether no key preceded it then
     */
    record Contender(
            ByteString key,
            long createRevision,
            boolean hasValue,
            ResponseHeader header,
            boolean isHolder) {}

    ByteString start() {
        return name.concat(ByteString.copyFromUtf8("/"));
    }

    ByteString end() {
        return name.concat(ByteString.copyFromUtf8("0")); // the character after the slash
    }

    /** Returns a request for the holder. */
    RangeRequest.Builder first() {
        return byCreation(SortOrder.ASCEND);
    }

    private RangeRequest.Builder byCreation(SortOrder order) {
        return RangeRequest.newBuilder()
                .setKey(start())
                .setRangeEnd(end())
                .setSortTarget(SortTarget.CREATE)
                .setSortOrder(order)
                .setLimit(1);
    }

    /** Returns a transaction that succeeds if a key has a {@code create_revision}. */
    static TxnRequest.Builder ifCreatedAt(ByteString key, long revision) {
        return TxnRequest.newBuilder()
                .addCompare(
                        Compare.newBuilder()
                                .setKey(key)
                                .setTarget(Compare.CompareTarget.CREATE)
                                .setCreateRevision(revision));
    }

    static RequestOp.Builder put(ByteString key, ByteString value, long lease) {
        return RequestOp.newBuilder()
                .setRequestPut(PutRequest.newBuilder().setKey(key).setValue(value).setLease(lease));
    }

    /** Adds a lease's key, unless it exists. */
    Contender join(long lease, ByteString value) {
        ByteString key = start().concat(ByteString.copyFromUtf8(Long.toString(lease, 16)));
        var getHolder = RequestOp.newBuilder().setRequestRange(first().setKeysOnly(true));
        TxnResponse response =
                call.txn(
                        ifCreatedAt(key, 0)
                                .addSuccess(put(key, value, lease))
                                .addSuccess(getHolder)
                                .addFailure(
                                        RequestOp.newBuilder()
                                                .setRequestRange(
                                                        RangeRequest.newBuilder().setKey(key)))
                                .addFailure(getHolder));
        KeyValue own =
                response.getSucceeded()
                        ? KeyValue.newBuilder()
                                .setCreateRevision(response.getHeader().getRevision())
                                .setValue(value)
                                .build()
                        : response.getResponses(0).getResponseRange().getKvs(0);
        KeyValue holder = response.getResponses(1).getResponseRange().getKvs(0);
        return new Contender(
                key,
                own.getCreateRevision(),
                own.getValue().equals(value),
                response.getHeader(),
                holder.getCreateRevision() == own.getCreateRevision());
    }

    /**
     * Waits until no key precedes a contender. A wait that fails or is cancelled deletes its key.
     *
     * @return the header of a read that has found the contender to be the holder, or null if its
     *     key has been deleted
     */
    @Nullable ResponseHeader awaitTurn(Contender contender) {
        try {
            awaitPredecessors(contender);
            RangeResponse own =
                    call.rangeWithRetries(
                            RangeRequest.newBuilder().setKey(contender.key()).setKeysOnly(true));
            // A key that was created again is at the end of the queue.
            return own.getKvsCount() == 1
                            && own.getKvs(0).getCreateRevision() == contender.createRevision()
                    ? own.getHeader()
                    : null;
        } catch (EtcdException e) {
            if (!call.isServerStopping()) { // the deletion could overtake a retry on another node
                abandon(contender);
            }
            throw e;
        }
    }

    /** Watches only the nearest predecessor, so a release wakes one contender. */
    private void awaitPredecessors(Contender contender) {
        while (true) {
            RangeResponse last =
                    call.rangeWithRetries(
                            byCreation(SortOrder.DESCEND)
                                    .setMaxCreateRevision(contender.createRevision() - 1)
                                    .setKeysOnly(true));
            if (last.getKvsCount() == 0) {
                return;
            }
            try (RecipeWatch deletion =
                    call.watch(
                            WatchCreateRequest.newBuilder()
                                    .setKey(last.getKvs(0).getKey())
                                    .setStartRevision(last.getHeader().getRevision() + 1)
                                    .addFilters(FilterType.NOPUT))) {
                var unused = deletion.next();
            }
        }
    }

    /** Tries to delete a contender's key. */
    void abandon(Contender contender) {
        try {
            var unused = leave(call, contender.key(), contender.createRevision());
        } catch (EtcdException e) {
            LOG.debug("the key of an abandoned wait remains until its lease ends", e);
        }
    }

    /** Deletes a key if it has a {@code create_revision}. */
    static ResponseHeader leave(RecipeCall call, ByteString key, long createRevision) {
        return call.txn(
                        ifCreatedAt(key, createRevision)
                                .addSuccess(
                                        RequestOp.newBuilder()
                                                .setRequestDeleteRange(
                                                        DeleteRangeRequest.newBuilder()
                                                                .setKey(key))))
                .getHeader();
    }
}
