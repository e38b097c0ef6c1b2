package io.flaredb.server.request;

import com.google.protobuf.Message;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.WriteFingerprint;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessRule;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.contention.KeyReservations;
import io.flaredb.server.contention.LockWaitQueue;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.lease.LeaseMonitor;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.readsnapshot.SnapshotCoordinator;
import io.flaredb.server.readsnapshot.SnapshotParticipant;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.traffic.TrafficMeter;
import io.flaredb.server.transaction.TransactionCoordinator;
import io.flaredb.server.write.WritePipeline;
import io.flaredb.storage.engine.StorageEngine;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;

/**
 * Executes key-value requests for every transport. Each request passes through the same steps:
 *
 * <ol>
 *   <li>Validation against the size limits.
 *   <li>Authorization of every key and range.
 *   <li>Routing: the cluster, region, leader, epoch and key range checks.
 *   <li>Execution: ReadIndex and a read, or a {@link WriteHandler} and the stages of the {@link
 *       WritePipeline}.
 *   <li>Completion: error classification and metrics.
 * </ol>
 *
 * <p>A request that names no region goes to the {@link RequestForwarder} after the second step. If
 * this store leads the region of its keys, it continues with the third step, and is sent over the
 * network only if that fails. Thread-safe.
 */
public final class KvHandler {
    /** The forwarder executes these in several steps, even within one region. */
    private static final Set<KvMethod<?, ?>> MULTI_STEP =
            Set.of(
                    KvMethod.RAW_COUNT,
                    KvMethod.CAS_COUNT,
                    KvMethod.LEASE_GRANT,
                    KvMethod.LEASE_REVOKE,
                    KvMethod.LEASE_RELEASE,
                    KvMethod.LEASE_KEYS,
                    KvMethod.RESOLVE_WRITE);

    private final KvOperations operations;
    private final ReadHandler reads;
    private final WriteHandler writes;
    private final ReservingReadHandler reservingReads;
    private final KvAuthorizer authorizer;
    private final ClusterVersion clusterVersion;
    private final SlowRequestLog slowLog;
    private final RegionRouter router;
    private final TrafficMeter traffic;
    private final RequestMetrics localMetrics;
    private final RequestMetrics forwardingMetrics;
    private volatile @Nullable RequestForwarder forwarder; // null until the store has joined

    /**
     * Creates a handler.
     *
     * @param readConsistency how a leader confirms its leadership before a read
     * @param onCorruption called after a read has failed with {@code DATA_LOSS}
     */
    public KvHandler(
            StorageEngine engine,
            RegionRouter router,
            ReadPool readPool,
            Consistency readConsistency,
            WritePipeline pipeline,
            LockWaitQueue lockWaits,
            KeyReservations reservations,
            ServerEnvironment environment,
            ClusterVersion clusterVersion,
            LeaseMonitor leases,
            TransactionCoordinator transactions,
            SnapshotCoordinator snapshots,
            SnapshotParticipant snapshotSteps,
            NamespaceGuard namespaceGuard,
            TrafficMeter traffic,
            Consumer<Throwable> onCorruption) {
        this.router = router;
        this.traffic = traffic;
        this.clusterVersion = clusterVersion;
        this.authorizer = new KvAuthorizer(environment.accessControl());
        this.operations = new KvOperations(engine, readPool.limits().maxResponseBytes());
        this.reads = new ReadHandler(router, readPool, readConsistency, lockWaits, onCorruption);
        this.reservingReads = new ReservingReadHandler(router, pipeline, reads, reservations);
        this.writes =
                new WriteHandler(
                        router,
                        pipeline,
                        reservations,
                        new SessionOwners(),
                        authorizer,
                        environment.clock(),
                        clusterVersion);
        new LeaseOperations(engine, authorizer, leases, clusterVersion).addTo(operations);
        new LeaseKeyOperations(engine.leaseKeys(), authorizer, leases.deleter()).addTo(operations);
        new RestoreOperations(
                        engine, authorizer, namespaceGuard, router, environment.meterRegistry())
                .addTo(operations);
        new TransactionOperations(transactions, authorizer).addTo(operations);
        new SnapshotOperations(snapshots, snapshotSteps, authorizer).addTo(operations);
        new ExtensionOperations(engine, authorizer, namespaceGuard, router).addTo(operations);
        this.slowLog =
                new SlowRequestLog(
                        LoggerFactory.getLogger(SlowRequestLog.class),
                        environment.clock()::nanoTime);
        this.localMetrics =
                new RequestMetrics(
                        environment.meterRegistry(),
                        traffic.errors(),
                        "flaredb.request.duration",
                        "Key-value requests handled by the store");
        this.forwardingMetrics =
                new RequestMetrics(
                        environment.meterRegistry(),
                        traffic.errors(),
                        "flaredb.forwarded.request.duration",
                        "Key-value requests that the store received without a region context");
    }

    /**
     * Starts forwarding the requests that name no region. Until then they fail with {@code
     * UNAVAILABLE}.
     */
    public void forwardWith(RequestForwarder forwarder) {
        this.forwarder = forwarder;
    }

    /**
     * Starts a request and reports its outcome, including any error, to {@code responder}. A write
     * is durable on a majority of replicas before it is acknowledged.
     *
     * <p>Does not block unless {@link RequestContext#mayBlockCallingThread} allows it.
     */
    public <Q, R> void execute(
            KvMethod<Q, R> method, Q request, RequestContext context, Responder<R> responder) {
        RegionContext target = method.context(request);
        String logName = method.logName(request);
        InFlightRequest<R> inFlight =
                track(method, logName, target.getRegionId(), context, responder);
        var guard = new BoundaryGuard(router, authorizer, clusterVersion, context.caller());
        KvOperation<R> operation;
        BoundaryGuard.Plan<Q> plan;
        try {
            KvRequestValidator.checkSize(
                    ((Message) request).getSerializedSize(), HeapBudget.HEAP_BYTES);
            if (!target.getOnBehalfOf().isEmpty()) {
                CallerIdentity user = authorizer.onBehalfOf(logName, context.caller(), target);
                inFlight = inFlight.withContext(new ForwardedContext(user, context, () -> false));
            }
            CallerIdentity caller = inFlight.context().caller();
            operation =
                    authorizer.authorize(
                            logName, caller, operations.prepare(method, request, caller));
            plan = guard.plan(method, request, target, operation.scope());
            if (!plan.request().equals(request)) {
                operation =
                        authorizer.authorize(
                                logName,
                                caller,
                                operations.prepare(method, plan.request(), caller));
            }
        } catch (RuntimeException e) {
            inFlight.fail(e);
            return;
        }
        boolean needsFingerprint = operation.needsFingerprint();
        if (needsFingerprint) {
            operation =
                    operation.withId(
                            WriteFingerprint.addTo(operation.id(), method, (Message) request));
        }
        if (target.getRegionId() == KvMethod.AUTHORIZE_ONLY) {
            // Not an error, so the metrics do not count it.
            responder.respond(
                    method.errorResponse(
                            RegionErrors.regionNotFound(target.getRegionId()).error()));
        } else if (plan.path() != BoundaryGuard.Path.IN_REGION) {
            Q forwarded =
                    needsFingerprint
                            ? method.withRequestId(plan.request(), operation.id())
                            : plan.request();
            forward(
                    method,
                    new BoundaryGuard.Plan<>(plan.path(), intoGap(method, forwarded, target)),
                    operation,
                    inFlight,
                    guard);
        } else {
            executeInRegion(target, operation, inFlight, guard);
        }
    }

    private static <Q> Q intoGap(KvMethod<Q, ?> method, Q request, RegionContext target) {
        return target.getRegionId() == 0
                ? request
                : method.withContext(
                        request,
                        target.toBuilder()
                                .clearRegionId()
                                .setRegionEpoch(KvMethod.GAP_EPOCH)
                                .build());
    }

    /**
     * Applies the {@link AccessRule} of an RPC for administrators to a command of a batch stream.
     *
     * @return null if the sender may use the method
     */
    public @Nullable RequestFailure findDenial(KvMethod<?, ?> method, CallerIdentity sender) {
        try {
            if (AccessRule.of(method.descriptor()) == AccessRule.ADMIN) {
                authorizer.requireClusterAdmin(method.name(), sender);
            }
            return null;
        } catch (RequestDeniedException e) {
            return RequestFailure.of(e);
        }
    }

    private <R> InFlightRequest<R> track(
            KvMethod<?, R> method,
            String logName,
            long regionId,
            RequestContext context,
            Responder<R> responder) {
        RequestMetrics metrics = regionId == 0 ? forwardingMetrics : localMetrics;
        RegionPeer region = regionId == 0 ? null : router.find(regionId);
        Runnable countSuccess =
                region == null
                        ? TrafficMeter.NOT_COUNTED
                        : traffic.start(method, region.requestCounts());
        var measurement =
                new InFlightRequest.Measurement(
                        logName,
                        regionId,
                        metrics,
                        metrics.startNanos(),
                        slowLog,
                        slowLog.start(context.caller()),
                        countSuccess);
        return new InFlightRequest<>(
                method, context, responder, measurement, UnaryOperator.identity());
    }

    private <R> void executeInRegion(
            RegionContext target,
            KvOperation<R> operation,
            InFlightRequest<R> request,
            BoundaryGuard guard) {
        InFlightRequest<R> inFlight = request.routedBy(guard, operation.scope().firstKey());
        switch (operation) {
            case KvOperation.Read<R> read
                    when target.getPriority().getTimestamp() != 0
                            && ReservingReadHandler.METHODS.contains(request.method())
                            && read.footprint() != Footprint.NONE
                            && !ReadHandler.allowsAnyReplica(target) ->
                    reservingReads.read(
                            target,
                            read,
                            authorizer.mayWrite(inFlight.context().caller(), read.scope()),
                            inFlight);
            case KvOperation.Read<R> read -> reads.read(target, read, inFlight);
            case KvOperation.Write<R> write -> writes.write(target, write, inFlight);
            case KvOperation.Transact<R> transact -> writes.transact(target, transact, inFlight);
            case KvOperation.Delegated<R> delegated ->
                    inFlight.completeWith(Futures.started(delegated.run()));
            case KvOperation.Release<R> release -> writes.release(target, release, inFlight);
            case KvOperation.Resolve<R> resolve -> writes.resolve(target, resolve, inFlight);
        }
    }

    /**
     * Executes a request that the store makes itself. Never blocks.
     *
     * @return fails with a {@link RegionException} after a region error
     */
    public <Q, R> CompletableFuture<R> executeAsNode(KvMethod<Q, R> method, Q request) {
        return executeAsNode(method, request, WritePipeline.UNBATCHED);
    }

    /** The same with a {@link RequestContext#writeExecutor}. */
    public <Q, R> CompletableFuture<R> executeAsNode(
            KvMethod<Q, R> method, Q request, Executor writeExecutor) {
        CompletableFuture<R> outcome = new CompletableFuture<>();
        Consumer<R> onResponse =
                response -> {
                    RegionError error = method.regionError(response);
                    Futures.complete(
                            outcome, response, error == null ? null : new RegionException(error));
                };
        Consumer<RequestFailure> onFailure =
                failure ->
                        outcome.completeExceptionally(
                                new IllegalStateException(failure.message(), failure.cause()));
        var context = new NodeContext(CallerIdentity.NODE, writeExecutor);
        execute(method, request, context, Responder.of(onResponse, onFailure));
        return outcome;
    }

    private record NodeContext(CallerIdentity caller, Executor writeExecutor)
            implements RequestContext {}

    private <Q, R> void forward(
            KvMethod<Q, R> method,
            BoundaryGuard.Plan<Q> plan,
            KvOperation<R> operation,
            InFlightRequest<R> inFlight,
            BoundaryGuard guard) {
        Q request = plan.request();
        boolean isScreened = plan.path() == BoundaryGuard.Path.SCREENED;
        RequestForwarder current = forwarder;
        if (current == null) {
            inFlight.fail(
                    RequestFailure.unavailable(
                            "the store has not joined a bootstrapped cluster yet"));
            return;
        }
        if (AdmissionControl.isQueueBlocked()
                && !isScreened
                && !method.context(request).getStaleRead()
                // Its other leases may be in available regions.
                && !(request instanceof LeaseKeepAliveRequest renewal
                        && renewal.getLeaseIdsCount() > 1)
                && router.hasLostQuorum(operation.scope().firstKey())) {
            inFlight.fail(RequestFailure.unavailable("its region has no leader"));
            return;
        }
        AtomicBoolean ended = new AtomicBoolean();
        var attempts =
                new ForwardedContext(inFlight.context().caller(), inFlight.context(), ended::get);
        Responder<R> responder =
                Responder.of(
                        response -> {
                            ended.set(true);
                            inFlight.succeed(guard.maskForwarded(request, response));
                        },
                        failure -> {
                            ended.set(true);
                            if (failure.cause() instanceof SessionExpiredException expired
                                    && KvMethod.isInGap(method.context(request))) {
                                inFlight.fail(
                                        RegionErrors.sessionExpired(expired.minSessionStartMs()));
                            } else {
                                inFlight.fail(
                                        guard.maskForwarded(
                                                method, request, operation.scope(), failure));
                            }
                        });
        if (isScreened) {
            current.forwardScreened(method, request, attempts, responder);
        } else {
            var local =
                    localAttempt(
                            method.context(request), operation, inFlight.withContext(attempts));
            current.forward(method, request, attempts, local, responder);
        }
    }

    /** Returns null unless this store leads a region that can serve the whole operation. */
    private <R> ClusterClient.@Nullable LocalAttempt<R> localAttempt(
            RegionContext unrouted, KvOperation<R> operation, InFlightRequest<R> request) {
        RegionPeer region = router.findLed(operation.scope().firstKey());
        if (region == null
                || operation instanceof KvOperation.Delegated<R>
                || MULTI_STEP.contains(request.method())) {
            return null;
        }
        // The epoch is read first, so a split after the range check makes the attempt fail.
        RegionEpoch epoch = region.descriptor().getEpoch();
        if (!operation.scope().isWithin(region.range())) {
            return null;
        }
        RegionContext target =
                unrouted.toBuilder().setRegionId(region.id().value()).setRegionEpoch(epoch).build();
        return new ClusterClient.LocalAttempt<>() {
            @Override
            public long regionId() {
                return target.getRegionId();
            }

            @Override
            public boolean isLeader() {
                return region.isElected();
            }

            @Override
            public CompletableFuture<R> start(@Nullable RequestId assignedId) {
                CompletableFuture<R> outcome = new CompletableFuture<>();
                Consumer<RequestFailure> onFailure =
                        failure ->
                                outcome.completeExceptionally(
                                        localError(request.method(), failure));
                Responder<R> responder = Responder.of(outcome::complete, onFailure);
                executeInRegion(
                        target,
                        assignedId == null ? operation : operation.withId(assignedId),
                        track(
                                request.method(),
                                request.measurement().logName(),
                                regionId(),
                                request.context(),
                                responder),
                        new BoundaryGuard(router, authorizer, clusterVersion, CallerIdentity.NODE));
                return outcome;
            }
        };
    }

    /** Reports an outcome as {@link ClusterClient.LocalAttempt#start} specifies. */
    private static Throwable localError(KvMethod<?, ?> method, RequestFailure failure) {
        boolean isFinal =
                switch (failure.code()) {
                    case INVALID_ARGUMENT,
                            UNAUTHENTICATED,
                            PERMISSION_DENIED,
                            FAILED_PRECONDITION ->
                            true;
                    case DATA_LOSS -> method.kind() == KvMethod.Kind.READ;
                    default -> false;
                };
        return isFinal
                ? Objects.requireNonNull(failure.cause())
                : new OutcomeUnknownException(failure.message(), failure.cause(), null);
    }
}
