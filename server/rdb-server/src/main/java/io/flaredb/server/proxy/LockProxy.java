package io.flaredb.server.proxy;

import io.flaredb.client.internal.recipe.DelegatedLocks;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ReleaseLockResponse;
import io.flaredb.proto.kv.RenewLockResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.admission.UserQuota;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.request.Responder;
import io.flaredb.server.watch.WatchLimits;
import io.grpc.Context;
import java.net.InetSocketAddress;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * Serves locks by running the Java client's recipe on behalf of the caller, whose permissions the
 * leaders of the regions check. Thread-safe.
 *
 * <p>A waiting call costs about as much as a forwarded watch, so it has the same limits. It does
 * not count as a forwarded request, because waiters could then keep a holder from renewing its
 * lock.
 */
public final class LockProxy {
    private static final RequestFailure SHUTTING_DOWN =
            new RequestFailure(Code.UNAVAILABLE, KvProxy.SHUTTING_DOWN, null);

    private final DelegatedLocks locks;
    private final KvProxy forwarding;
    private final WatchLimits limits;
    private final Semaphore slots;
    private final UserQuota quota = new UserQuota();
    private final MetricGroup metrics;
    private volatile boolean closed;

    /** Creates a proxy that owns the metric group. */
    public LockProxy(
            DelegatedLocks locks, KvProxy forwarding, WatchLimits limits, MetricGroup metrics) {
        this.locks = locks;
        this.forwarding = forwarding;
        this.limits = limits;
        this.slots = new Semaphore(limits.maxWatches());
        this.metrics = metrics;
        metrics.gauge(
                "flaredb.lock.waiters",
                "gRPC calls that wait for a lock",
                () -> limits.maxWatches() - slots.availablePermits());
    }

    /** Waits for a lock until the cancellation completes. */
    public void acquire(
            AcquireLockRequest request,
            CallerIdentity caller,
            CompletableFuture<?> cancellation,
            Responder<AcquireLockResponse> responder) {
        int needed = limits.slotsOf(request.getSerializedSize());
        String user = caller.userName();
        if (!quota.tryReserve(user, needed, limits.maxWatchesPerUser())) {
            responder.fail(tooManyWaiters(caller.toString(), limits.maxWatchesPerUser()));
        } else if (!slots.tryAcquire(needed)) {
            quota.release(user, needed);
            responder.fail(tooManyWaiters("all callers", limits.maxWatches()));
        } else {
            run(
                    () ->
                            locks.acquire(
                                    request,
                                    KvProxy.userOf(caller),
                                    describe(caller),
                                    cancellation),
                    () -> {
                        slots.release(needed);
                        quota.release(user, needed);
                    },
                    responder);
        }
    }

    /** Tells operators who holds a lock. Only an authenticated caller has a name and an address. */
    private static String describe(CallerIdentity caller) {
        return caller.address() instanceof InetSocketAddress remote
                ? caller.name() + "@" + remote.getHostString()
                : "gRPC";
    }

    private static RequestFailure tooManyWaiters(String callers, int max) {
        return new RequestFailure(
                Code.RESOURCE_EXHAUSTED,
                "too many calls wait for locks on this store: the maximum for %s is %d; use another node, or raise --max-watches"
                        .formatted(callers, max),
                null);
    }

    public void renew(
            LockHandle lock, RequestContext context, Responder<RenewLockResponse> responder) {
        forward(
                lock,
                context,
                (user, deadline) ->
                        locks.renew(lock, user, deadline)
                                .thenApply(held ->
                                        RenewLockResponse.newBuilder().setHeld(held).build()),
                responder);
    }

    public void release(
            LockHandle lock, RequestContext context, Responder<ReleaseLockResponse> responder) {
        forward(
                lock,
                context,
                (user, deadline) ->
                        locks.release(lock, user, deadline)
                                .thenApply(revoked -> ReleaseLockResponse.getDefaultInstance()),
                responder);
    }

    private <R> void forward(
            LockHandle lock,
            RequestContext context,
            BiFunction<RegionContext, Deadline, CompletableFuture<R>> operation,
            Responder<R> responder) {
        Runnable free =
                forwarding.tryReserve(
                        context.caller().userName(),
                        lock.getSerializedSize(),
                        /* isRenewal= */ true);
        if (free == null) {
            responder.fail(forwarding.rejection());
            return;
        }
        Deadline deadline = Deadline.after(KvProxy.timeoutFor(context.remainingTime()));
        run(() -> operation.apply(KvProxy.userOf(context.caller()), deadline), free, responder);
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
