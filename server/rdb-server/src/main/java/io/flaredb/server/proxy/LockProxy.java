package io.flaredb.server.proxy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ReleaseLockResponse;
import io.flaredb.proto.kv.RenewLockResponse;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.cluster.DelegatedLocks;
import io.flaredb.server.request.KvAuthorizer;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.request.Responder;
import io.grpc.Context;
import java.net.InetSocketAddress;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Serves locks by running the Java client's recipe on behalf of the caller, whose permissions the
 * leaders of the regions check. Thread-safe.
 *
 * <p>A waiting call does not count as a forwarded request, because waiters could then keep a holder
 * from renewing its lock.
 */
public final class LockProxy {
    private static final RequestFailure SHUTTING_DOWN =
            new RequestFailure(Code.UNAVAILABLE, KvProxy.SHUTTING_DOWN, null);

    /** Covers the objects of a waiting call, its lease and its watch. */
    private static final int CALL_OVERHEAD_BYTES = 10 * 1024;

    /** Besides the request and its copy, the name is in the waiter key and in several ranges. */
    private static final int NAME_COPIES = 6;

    private final DelegatedLocks locks;
    private final KvProxy forwarding;
    private final KvAuthorizer authorizer;

    private final MemoryBudget callMemory;

    /** Separate, so that new calls cannot take the memory for the views of the waiting ones. */
    private final MemoryBudget viewMemory;

    private final AtomicInteger waiters = new AtomicInteger();
    private final MetricGroup metrics;
    private volatile boolean closed;

    private static final class ViewTooLargeException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Creates a proxy whose calls and views of queues share {@code maxBytes}. */
    public LockProxy(
            DelegatedLocks locks,
            KvProxy forwarding,
            long maxBytes,
            ServerEnvironment environment) {
        this.locks = locks;
        this.forwarding = forwarding;
        this.authorizer = new KvAuthorizer(environment.accessControl());

        this.callMemory = new MemoryBudget(HeapBudget.GRPC_LOCKS, maxBytes / 3 * 2);
        this.viewMemory = new MemoryBudget(HeapBudget.GRPC_LOCKS, maxBytes / 3);
        this.metrics = environment.newMetricGroup();
        metrics.gauge("flaredb.lock.waiters", "gRPC calls that wait for a lock", waiters::get);
    }

    /** Waits for a lock until the cancellation completes. */
    public void acquire(
            AcquireLockRequest request,
            CallerIdentity caller,
            CompletableFuture<?> cancellation,
            Responder<AcquireLockResponse> responder) {
        int sizeBytes =
                CALL_OVERHEAD_BYTES
                        + 2 * request.getSerializedSize()
                        + NAME_COPIES * request.getName().size();
        long needed =
                Math.min(sizeBytes, callMemory.maxUserBytes()); // the largest value fits any heap
        var reserved = callMemory.tryReserve(caller.userName(), needed);
        if (reserved == null) {
            responder.fail(exhausted("too many calls wait for locks", callMemory));
            return;
        }
        var views = viewMemory.newReservation(caller.userName());
        waiters.incrementAndGet();
        // A request that has timed out uses its memory until it has left the queue.
        var finished = new AtomicReference<>(CompletableFuture.allOf());
        run(
                () -> {
                    var acquisition =
                            locks.acquire(
                                    request,
                                    KvProxy.userOf(caller),
                                    describe(caller),
                                    change -> resize(views, change),
                                    name ->
                                            authorizer.requireReadWrite(
                                                    "LockAcquire", caller, name),
                                    cancellation);
                    finished.set(acquisition.finished());
                    return acquisition.response();
                },
                () -> {
                    waiters.decrementAndGet();
                    Objects.requireNonNull(finished.get()).thenRun(reserved::close);
                },
                responder);
    }

    private static void resize(MemoryBudget.Reservation views, int changeBytes) {
        if (changeBytes <= 0) {
            views.release(-changeBytes);
        } else if (!views.tryAdd(changeBytes)) {
            throw new ViewTooLargeException();
        }
    }

    /** Tells operators who holds a lock. Only an authenticated caller has a name and an address. */
    private static String describe(CallerIdentity caller) {
        return caller.address() instanceof InetSocketAddress remote
                ? caller.name() + "@" + remote.getHostString()
                : "gRPC";
    }

    private static RequestFailure exhausted(String problem, MemoryBudget budget) {
        String detail =
                "%s on this store: the maximum is %d bytes, and three quarters of that per user; use another node, or a larger heap"
                        .formatted(problem, budget.maxBytes());
        return new RequestFailure(
                Code.RESOURCE_EXHAUSTED,
                RejectionReason.WAIT_MEMORY.message(detail),
                new BlockedException(RejectionReason.WAIT_MEMORY));
    }

    public void renew(
            LockHandle lock, RequestContext context, Responder<RenewLockResponse> responder) {
        Consumer<Bytes> check =
                name -> authorizer.requireReadWrite("LockRenew", context.caller(), name);
        forward(
                lock,
                context,
                (user, deadline) ->
                        locks.renew(lock, user, check, deadline)
                                .thenApply(held ->
                                        RenewLockResponse.newBuilder().setHeld(held).build()),
                responder);
    }

    public void release(
            LockHandle lock, RequestContext context, Responder<ReleaseLockResponse> responder) {
        BoundaryMask mask = authorizer.privilegesOrNone(context.caller()).boundaryMask();
        forward(
                lock,
                context,
                (user, deadline) ->
                        locks.release(lock, user, mask::widen, deadline)
                                .thenApply(revoked -> ReleaseLockResponse.getDefaultInstance()),
                responder);
    }

    private <R> void forward(
            LockHandle lock,
            RequestContext context,
            BiFunction<RegionContext, Deadline, CompletableFuture<R>> operation,
            Responder<R> responder) {
        var reserved =
                forwarding.tryReserve(
                        context.caller().userName(),
                        lock.getSerializedSize(),
                        /* isRenewal= */ true);
        if (reserved == null) {
            responder.fail(forwarding.rejection());
            return;
        }
        Deadline deadline = Deadline.after(KvProxy.timeoutFor(context.remainingTime()));
        run(
                () -> operation.apply(KvProxy.userOf(context.caller()), deadline),
                reserved::close,
                responder);
    }

    private <R> void run(
            Supplier<CompletableFuture<R>> operation, Runnable free, Responder<R> responder) {
        if (closed) {
            free.run();
            responder.fail(SHUTTING_DOWN);
            return;
        }
        // Callers share watches and renewals, which must not end with the current gRPC call.
        Context.ROOT.run(() ->
                Futures.started(operation)
                        .whenComplete((response, error) -> {
                            free.run();
                            if (error == null) {
                                responder.respond(response);
                            } else if (closed) {
                                responder.fail(SHUTTING_DOWN);
                            } else if (Futures.unwrap(error) instanceof ViewTooLargeException) {
                                responder.fail(
                                        exhausted(
                                                "the watched lock queues have too many keys",
                                                viewMemory));
                            } else { // like a renewal, each of these calls is safe to repeat
                                responder.fail(
                                        forwarding.classify(
                                                KvMethod.LEASE_KEEP_ALIVE, Futures.unwrap(error)));
                            }
                        }));
    }

    /** Sends the waiting callers to another node, and removes them from their queues. */
    public void close() {
        closed = true;
        locks.close();
        metrics.close();
    }
}
