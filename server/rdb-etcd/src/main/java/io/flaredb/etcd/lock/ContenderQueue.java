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
import java.util.Objects;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The contenders for a lock or an election. Each has the key {@code NAME/LEASE}, with the lease in
 * hexadecimal. The one with the lowest {@code create_revision} is the holder.
 *
 * <p>A deletion can be applied after its call has ended and the same lease has joined again. Every
 * join therefore writes the key, and every deletion requires that the key was not written after a
 * revision that its call has seen.
 */
final class ContenderQueue {
    private static final Logger LOG = LoggerFactory.getLogger(ContenderQueue.class);

    private final RecipeCall call;
    private final ByteString name;

    ContenderQueue(RecipeCall call, ByteString name) {
        this.call = call;
        this.name = name;
    }

    /**
     * A key in the queue.
     *
     * @param lastRevision the revision at which this call has last seen the key
     * @param isNew whether this call has created the key
     * @param header that of the transaction that has created or found the key
     * @param isHolder whether no key preceded it then
     */
    record Contender(
            ByteString key,
            long createRevision,
            long lastRevision,
            boolean isNew,
            ResponseHeader header,
            boolean isHolder) {
        Contender withLastRevision(long revision) {
            return new Contender(key, createRevision, revision, isNew, header, isHolder);
        }
    }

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

    /**
     * Adds a lease's key, or writes it again if an earlier call has added it.
     *
     * @param value null keeps the value of an existing key
     */
    Contender join(long lease, @Nullable ByteString value) {
        ByteString key = start().concat(ByteString.copyFromUtf8(Long.toString(lease, 16)));
        RequestOp.Builder put =
                put(key, Objects.requireNonNullElse(value, ByteString.EMPTY), lease);
        while (true) {
            Contender own = createOrFind(key, put);
            if (own.isNew()) {
                return own;
            }
            // After an abort, the key may belong to a later call, so it must not be abandoned.
            call.checkNotAborted();
            RequestOp.Builder rewrite = put.clone();
            rewrite.getRequestPutBuilder().setIgnoreValue(value == null);
            TxnResponse response =
                    abandonOnFailure(
                            own,
                            () ->
                                    call.txn(
                                            ifCreatedAt(key, own.createRevision())
                                                    .addSuccess(rewrite)));
            if (response.getSucceeded()) {
                return own.withLastRevision(response.getHeader().getRevision());
            }
        }
    }

    private Contender createOrFind(ByteString key, RequestOp.Builder put) {
        var getHolder = RequestOp.newBuilder().setRequestRange(first().setKeysOnly(true));
        TxnResponse response =
                call.txnDespiteAbort(
                        ifCreatedAt(key, 0)
                                .addSuccess(put)
                                .addSuccess(getHolder)
                                .addFailure(
                                        RequestOp.newBuilder().setRequestRange(withoutValue(key)))
                                .addFailure(getHolder));
        long revision = response.getHeader().getRevision();
        long createRevision =
                response.getSucceeded()
                        ? revision
                        : response.getResponses(0).getResponseRange().getKvs(0).getCreateRevision();
        KeyValue holder = response.getResponses(1).getResponseRange().getKvs(0);
        return new Contender(
                key,
                createRevision,
                revision,
                response.getSucceeded(),
                response.getHeader(),
                holder.getCreateRevision() == createRevision);
    }

    private static RangeRequest.Builder withoutValue(ByteString key) {
        return RangeRequest.newBuilder().setKey(key).setKeysOnly(true);
    }

    /**
     * Waits until no key precedes a contender. A wait that fails or is cancelled deletes its key.
     *
     * @return the header of a request that has found the contender to be the holder, or null if its
     *     key has been deleted
     */
    @Nullable ResponseHeader awaitTurn(Contender contender) {
        return this.<@Nullable ResponseHeader>abandonOnFailure(
                contender,
                () -> {
                    call.checkNotAborted();
                    if (contender.isHolder()) {
                        return contender.header();
                    }
                    awaitPredecessors(contender);
                    RangeResponse own = call.rangeWithRetries(withoutValue(contender.key()));
                    // A key that was created again is at the end of the queue.
                    return own.getKvsCount() == 1
                                    && own.getKvs(0).getCreateRevision()
                                            == contender.createRevision()
                            ? own.getHeader()
                            : null;
                });
    }

    private <T extends @Nullable Object> T abandonOnFailure(Contender contender, Supplier<T> step) {
        try {
            return step.get();
        } catch (EtcdException e) {
            // An earlier call may hold the lock, and a retry on another node keeps its place.
            if ((contender.isNew() || !contender.isHolder()) && !call.isServerStopping()) {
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
                deletion.next();
            }
        }
    }

    private void abandon(Contender contender) {
        try {
            call.txnDespiteAbort(deletionOf(contender.key(), contender.lastRevision()));
        } catch (EtcdException e) {
            LOG.debug("the key of an abandoned wait remains until its lease ends", e);
        }
    }

    /** Deletes a key if its {@code create_revision} passes a test. */
    static ResponseHeader leave(RecipeCall call, ByteString key, LongPredicate createRevision) {
        LongPredicate isOwn = createRevision;
        while (true) {
            RangeResponse own = call.range(withoutValue(key));
            if (own.getKvsCount() == 0 || !isOwn.test(own.getKvs(0).getCreateRevision())) {
                return own.getHeader();
            }
            isOwn = created -> created == own.getKvs(0).getCreateRevision();
            TxnResponse response = call.txn(deletionOf(key, own.getHeader().getRevision()));
            if (response.getSucceeded()) {
                return response.getHeader();
            }
        }
    }

    /** Returns a transaction that deletes a key unless it was written after a revision. */
    private static TxnRequest.Builder deletionOf(ByteString key, long lastRevision) {
        return TxnRequest.newBuilder()
                .addCompare(
                        Compare.newBuilder()
                                .setKey(key)
                                .setTarget(Compare.CompareTarget.MOD)
                                .setResult(Compare.CompareResult.LESS)
                                .setModRevision(lastRevision + 1))
                .addSuccess(
                        RequestOp.newBuilder()
                                .setRequestDeleteRange(
                                        DeleteRangeRequest.newBuilder().setKey(key)));
    }
}
