package io.flaredb.etcd.lock;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.service.CompositeCall;
import io.flaredb.etcd.service.EtcdKvService;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.KvResponse;
import io.flaredb.etcd.service.StreamTerminator;
import io.flaredb.etcd.watch.EtcdWatchDispatcher;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.request.RequestContext;
import io.grpc.Context;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The blocking operations of one Lock or Election call, with the caller's permissions. They throw
 * {@link EtcdException}. Only {@link #wake} and {@link #abort} are thread-safe.
 */
final class RecipeCall {
    /** The TTL of a session in etcd's Go client. */
    private static final long DEFAULT_TTL_SECONDS = 60;

    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    /** The fixed overhead of a call covers a response of this size. */
    private static final int UNCOUNTED_BYTES = 1_024;

    private final EtcdKvService kv;
    private final EtcdLeaseService leases;
    private final EtcdWatchDispatcher watches;
    private final RequestContext context;
    private final RequestContext abortableContext;
    private final MemoryBudget.Reservation memory;
    private final Runnable releaseAdmission = AdmissionControl.earlyRelease();
    private final AtomicReference<@Nullable Status> abortStatus = new AtomicReference<>();
    private volatile @Nullable Thread waiter;
    private int requestBytes;

    RecipeCall(
            EtcdKvService kv,
            EtcdLeaseService leases,
            EtcdWatchDispatcher watches,
            CallerIdentity caller,
            String logName,
            MemoryBudget memory) {
        this.kv = kv;
        this.leases = leases;
        this.watches = watches;
        this.memory = memory.newReservation(caller.userName());
        this.context =
                new CompositeCall(caller, logName, Context.current().getDeadline(), () -> false);
        this.abortableContext =
                new CompositeCall(
                        caller,
                        logName,
                        Context.current().getDeadline(),
                        () -> abortStatus.get() != null);
    }

    /** Reserves the memory of the call itself. Call it first. */
    void holdRequest(int sizeBytes) {
        requestBytes = sizeBytes;
        hold(0);
    }

    /**
     * Reserves memory for stored keys and values. A call keeps only the last ones that it has read.
     */
    void hold(int sizeBytes) {
        long growthBytes =
                requestBytes
                        + (sizeBytes > UNCOUNTED_BYTES ? 2L * sizeBytes : 0)
                        - memory.sizeBytes();
        if (growthBytes > 0 && !memory.tryAdd(growthBytes)) {
            throw new EtcdException(RejectionReason.WAIT_MEMORY);
        }
    }

    /**
     * Releases the memory once the transport has sent the last response, or the call is aborted.
     */
    void releaseAfterClose() {
        waiter = Thread.currentThread();
        while (abortStatus.get() == null) {
            LockSupport.park(this);
        }
        memory.close();
    }

    /** Returns an error that etcd reports with the code UNKNOWN. */
    static EtcdException error(String message) {
        return new EtcdException(Status.UNKNOWN, message);
    }

    /** Returns the given lease, or grants one if it is 0. */
    long leaseOrNew(long lease) {
        return lease != 0
                ? lease
                : join(leases.grant(
                                LeaseGrantRequest.newBuilder().setTTL(DEFAULT_TTL_SECONDS).build(),
                                context))
                        .getID();
    }

    /** An abort ends the retries, but an attempt in flight may still be applied. */
    TxnResponse txn(TxnRequest.Builder request) {
        return join(kv.txn(request.build(), abortableContext).thenCompose(KvResponse::toMessage));
    }

    /**
     * Ignores an abort. This is for a cleanup, and for a write whose outcome a cleanup must know.
     */
    TxnResponse txnDespiteAbort(TxnRequest.Builder request) {
        return join(kv.txn(request.build(), context).thenCompose(KvResponse::toMessage));
    }

    RangeResponse range(RangeRequest.Builder request) {
        var response =
                kv.range(request.build(), abortableContext).thenCompose(KvResponse::toMessage);
        await(response);
        hold(join(response).getSerializedSize());
        return join(response);
    }

    /** Like {@link #range}, but outlasts leader changes and overload, as a watch does. */
    RangeResponse rangeWithRetries(RangeRequest.Builder request) {
        while (true) {
            try {
                return range(request);
            } catch (EtcdException e) {
                if (e.getStatus().getCode() != Status.Code.UNAVAILABLE
                        && !EtcdError.TOO_MANY_REQUESTS.isCauseOf(e)) {
                    throw e;
                }
            }
            await(kv.scheduler().completeOnTimeout(new CompletableFuture<>(), true, RETRY_DELAY));
        }
    }

    RecipeWatch watch(WatchCreateRequest.Builder request) {
        releaseAdmission.run();
        return new RecipeWatch(this, sink -> watches.open(context.caller(), sink), request.build());
    }

    private void await(CompletableFuture<?> future) {
        Futures.always(future, this::wake);
        awaitUntil(future::isDone);
    }

    /** Waits for a condition, which it checks after each {@link #wake}. Throws after an abort. */
    void awaitUntil(BooleanSupplier condition) {
        waiter = Thread.currentThread();
        while (true) {
            checkNotAborted();
            if (condition.getAsBoolean()) {
                return;
            }
            LockSupport.park(this);
        }
    }

    void checkNotAborted() {
        Status status = abortStatus.get();
        if (status != null) {
            throw new EtcdException(status);
        }
    }

    void wake() {
        LockSupport.unpark(waiter);
    }

    /** Ends the current wait and all later ones. An interrupt could close a file of the store. */
    void abort(Status status) {
        abortStatus.compareAndSet(null, status);
        wake();
    }

    boolean isServerStopping() {
        return StreamTerminator.STOPPED.equals(abortStatus.get());
    }

    private static <T> T join(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof EtcdException expected ? expected : e;
        }
    }
}
