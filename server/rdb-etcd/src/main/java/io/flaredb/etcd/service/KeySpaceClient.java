package io.flaredb.etcd.service;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.auth.KeySpaceUser;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.AlarmMember;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.StateRequest;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.request.RequestTraits;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.ExtensionResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.StoreNode;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends requests to one key space through the store's request path. That path authorizes them, and
 * forwards them with a request ID if another store leads the region.
 *
 * <p>Futures fail with {@link EtcdException}, and may complete on any thread. Thread-safe.
 */
public final class KeySpaceClient {
    /** The context of a request that the node makes for itself. */
    public static final RequestContext AS_NODE = () -> CallerIdentity.NODE;

    /** How long a method that needs no quorum waits for one. Patroni waits for at least 1 s. */
    static final Duration REFRESH_TIMEOUT = Duration.ofMillis(500);

    private static final Duration CAPACITY_CHECK_INTERVAL = Duration.ofMillis(20);
    private static final RequestContext REFRESH = asNode(Duration.ofSeconds(2));
    static final KeySpaceRequest STATE =
            KeySpaceRequest.newBuilder().setState(StateRequest.getDefaultInstance()).build();
    private static final RegionContext ANY_REPLICA =
            RegionContext.newBuilder().setStaleRead(true).build();

    private final StoreNode node;
    private final Namespace namespace;
    private final EtcdRequestLimits limits;
    private final ByteString prefix;
    private final ByteString portSecret;
    private final KeySpaceAccess access;

    /**
     * The highest term of any response. Clients ignore 0, but reject a node whose term is too low.
     */
    private final AtomicLong term = new AtomicLong();

    /** The highest revision of any response, which a serializable read must not fall behind. */
    private final AtomicLong returnedRevision = new AtomicLong();

    private final AtomicLong refreshedRevision = new AtomicLong();
    private final AtomicLong failedWrites = new AtomicLong();

    /**
     * @param hasOwnCa whether the port admits its callers by certificates of the key space's CA
     */
    public KeySpaceClient(
            StoreNode node, Namespace namespace, EtcdRequestLimits limits, boolean hasOwnCa) {
        this.access = new KeySpaceAccess(node.environment().accessControl(), hasOwnCa);
        this.limits = limits;
        this.node = node;
        this.namespace = namespace;
        this.prefix = ByteStrings.toProto(namespace.prefix());
        this.portSecret = node.namespaceGuard().portSecret(namespace, Passwords::newKey);
    }

    /** Like {@link #AS_NODE}, but each forwarded request has a timeout. */
    public static RequestContext asNode(Duration timeout) {
        record NodeCall(CallerIdentity caller, Duration remainingTime) implements RequestContext {}
        return new NodeCall(CallerIdentity.NODE, timeout);
    }

    /**
     * Returns etcd's alarm CORRUPT for each store that has an inconsistent replica of any region,
     * as of this store's last heartbeat.
     */
    public List<AlarmMember> corruptAlarms() {
        return node.services().inconsistencies().keySet().stream()
                .map(id ->
                        AlarmMember.newBuilder()
                                .setMemberID(id)
                                .setAlarm(AlarmType.CORRUPT)
                                .build())
                .toList();
    }

    /**
     * Returns whether a replica on this store differs from the majority. Without a majority, all
     * stores have a finding, and failing all their probes would cause an outage.
     */
    public boolean isCorrupt() {
        return node.inconsistencies().stream().anyMatch(Inconsistency::getRebuilding);
    }

    /** Returns whether a gate of the cluster version is open. */
    boolean allows(int gate) {
        return node.clusterVersion().allows(gate);
    }

    public EtcdRequestLimits limits() {
        return limits;
    }

    public TaskScheduler scheduler() {
        return node.controlLoop().scheduler();
    }

    public KeySpaceAccess access() {
        return access;
    }

    /** Fails unless the caller administers the key space under its current policy. */
    public CompletableFuture<KeySpaceState> requireAdmin(String operation, RequestContext context) {
        return state(context)
                .thenApply(state -> {
                    access.require(operation, context.caller(), KeySpaceUser::isAdmin);
                    return state;
                });
    }

    /** Fails if authentication would stop the other nodes from serving the key space. */
    CompletableFuture<?> checkMayEnableAuthentication() {
        if (!node.namespaceGuard().isActive()) {
            return CompletableFuture.completedFuture(null);
        }
        return awaitRefresh(node.services().refresh())
                .thenRun(() -> {
                    if (node.services().storeCount() > 1) {
                        throw new EtcdException(
                                Status.FAILED_PRECONDITION,
                                "flaredb: authentication in a cluster of several nodes needs TLS, because any local process could otherwise act as a node; restart the nodes with --tls-ca, --tls-cert and --tls-key, or with --insecure to give every caller of their own ports full access");
                    }
                });
    }

    public Namespace namespace() {
        return namespace;
    }

    /**
     * Returns the header for a method that sends no request of its own. If the leader does not
     * respond soon, the header describes this store's replica, or else the last refresh. Never
     * fails.
     */
    public CompletableFuture<ResponseHeader> currentHeader() {
        return awaitRefresh(
                        CompletableFuture.allOf(
                                refreshWith(() -> readReplica(STATE, REFRESH)),
                                refreshWith(() -> execute(STATE, REFRESH))))
                .thenApply(_ -> header(refreshedRevision.get()));
    }

    /** Completes normally when a refresh has ended, or after {@link #REFRESH_TIMEOUT}. */
    CompletableFuture<?> awaitRefresh(CompletableFuture<?> refresh) {
        return scheduler().completeOnTimeout(Futures.settled(refresh), false, REFRESH_TIMEOUT);
    }

    private CompletableFuture<?> refreshWith(Supplier<CompletableFuture<KeySpaceResponse>> read) {
        return Futures.started(read)
                .thenAccept(response ->
                        refreshedRevision.accumulateAndGet(response.getRevision(), Math::max));
    }

    /**
     * Returns the header for a request that has just completed. Its member ID is this store's ID.
     */
    public ResponseHeader header(long revision) {
        StoreIdentity identity = node.assignedIdentity();
        return ResponseHeader.newBuilder()
                .setClusterId(
                        identity.clusterId() ^ Integer.toUnsignedLong(namespace.name().hashCode()))
                .setMemberId(identity.storeId())
                .setRevision(revision)
                .setRaftTerm(term.get())
                .build();
    }

    /** Reads the revision and the other counters, linearizably. */
    public CompletableFuture<KeySpaceState> state(RequestContext context) {
        return execute(STATE, context).thenApply(KeySpaceResponse::getState);
    }

    /**
     * Executes a request. A write is applied at most once; after a timeout, its outcome is unknown.
     */
    public CompletableFuture<KeySpaceResponse> execute(
            KeySpaceRequest request, RequestContext context) {
        EtcdException excess = limits.findExcess(request);
        if (excess != null) {
            return CompletableFuture.failedFuture(excess);
        }
        return send(request, context)
                .thenCompose(response -> {
                    if (response.getIsExpensive()) {
                        return execute(
                                request.toBuilder().setIsExpensive(true).build(),
                                LongRequestContext.of(context));
                    }
                    boolean isUsable =
                            response.getResponseCase()
                                            != KeySpaceResponse.ResponseCase.RESPONSE_NOT_SET
                                    && context.hasCapacityFor(response);
                    return response.getReplayRevision() == 0 || isUsable
                            ? CompletableFuture.completedFuture(response)
                            : replay(request, response.getReplayRevision(), context);
                });
    }

    /**
     * Executes a read on this store's replica, which may be outdated or have no leader. If that
     * replica does not exist or cannot serve the read, the leader executes it.
     */
    public CompletableFuture<KeySpaceResponse> readReplica(
            KeySpaceRequest read, RequestContext context) {
        return access.send(
                read,
                context,
                (request, call) -> sendToOwnReplica(request, null, call).thenApply(this::unwrap));
    }

    /**
     * @param fallback the target if this store cannot serve the read; null for the leader
     */
    private CompletableFuture<ExtensionResponse> sendToOwnReplica(
            KeySpaceRequest read, @Nullable RegionContext fallback, RequestContext context) {
        RegionPeer replica = replica();
        if (replica == null) {
            return send(read, fallback, context);
        }
        RegionContext target =
                ANY_REPLICA.toBuilder()
                        .setClusterId(node.identity().clusterId())
                        .setRegionId(replica.id().value())
                        .setRegionEpoch(replica.descriptor().getEpoch())
                        .build();
        return send(read, target, context)
                .thenCompose(response ->
                        response.hasRegionError()
                                ? send(read, fallback, context)
                                : CompletableFuture.completedFuture(response));
    }

    /** Returns this store's replica of the key space, or null if it has none that is running. */
    public @Nullable RegionPeer replica() {
        try {
            return node.regionOf(namespace.prefix());
        } catch (RegionException
                | IllegalStateException ignored) { // the latter before the store joins
            return null;
        }
    }

    /** Returns the number of writes that found no leader, timed out or were cancelled. */
    public long failedWrites() {
        return failedWrites.get();
    }

    /** The write has been applied, so a failure must not claim that it had no effect. */
    private CompletableFuture<KeySpaceResponse> replay(
            KeySpaceRequest write, long revision, RequestContext context) {
        return send(
                        write.toBuilder().setReplayRevision(revision).build(),
                        LongRequestContext.of(context))
                .exceptionally(_ -> {
                    throw EtcdError.TIMED_OUT.exception();
                });
    }

    private CompletableFuture<KeySpaceResponse> send(
            KeySpaceRequest request, RequestContext context) {
        return access.send(
                request,
                context,
                RequestTraits.isSerializable(request)
                        ? this::sendToAnyReplica
                        : this::sendToLeader);
    }

    private CompletableFuture<KeySpaceResponse> sendToLeader(
            KeySpaceRequest request, RequestContext context) {
        return send(request, null, context).thenApply(this::unwrap);
    }

    private CompletableFuture<KeySpaceResponse> sendToAnyReplica(
            KeySpaceRequest read, RequestContext context) {
        long minRevision = returnedRevision.get();
        var local = sendToOwnReplica(read, ANY_REPLICA, context).thenApply(this::unwrap);
        if (!read.hasRange() && !read.hasTxn()) {
            // A replica may lack a grant, or the policy that the leader has just named.
            return knowsLeader() || (read.hasReadPolicy() && !hasReplica())
                    ? repeatOnLeader(read, context, local)
                    : local;
        }
        return local.handle((response, error) ->
                        error == null
                                ? response.getRevision() < minRevision
                                : EtcdError.FUTURE_REVISION.isCauseOf(error))
                .thenCompose(isBehind ->
                        isBehind && (knowsLeader() || !hasReplica())
                                ? repeatOnLeader(read, context, local)
                                : local);
    }

    /**
     * A member of etcd has applied every revision that it has returned, and STM clients rely on
     * that. This node returns the leader's responses, so its replica may be behind them.
     */
    private CompletableFuture<KeySpaceResponse> repeatOnLeader(
            KeySpaceRequest read,
            RequestContext context,
            CompletableFuture<KeySpaceResponse> outdated) {
        return sendToLeader(read, context)
                .exceptionallyCompose(error -> {
                    Status.Code code = Status.fromThrowable(error).getCode();
                    if (code != Status.Code.UNAVAILABLE && code != Status.Code.CANCELLED) {
                        return CompletableFuture.failedFuture(error);
                    }
                    if (!hasReplica()) {
                        returnedRevision.set(0); // or each read of an outage would wait
                    }
                    return outdated;
                });
    }

    private CompletableFuture<ExtensionResponse> send(
            KeySpaceRequest request, @Nullable RegionContext target, RequestContext context) {
        var envelope =
                ExtensionRequest.newBuilder()
                        .setKey(prefix)
                        .setPortSecret(portSecret)
                        .setPayload(request.toByteString())
                        .setDecodedBytes(RequestTraits.decodedBytesOf(request))
                        .setLogName(
                                context instanceof CompositeCall call
                                        ? call.logName()
                                        : RequestTraits.logNameOf(request));
        if (target != null) {
            envelope.setContext(target);
        }
        Attempt attempt = new Attempt(RequestTraits.methodOf(request), envelope.build(), context);
        attempt.start();
        return attempt.outcome;
    }

    /**
     * One request. The default timeout is meant for outages, so a client's request without a
     * deadline waits longer if the key space is only busy.
     */
    private final class Attempt implements Responder<ExtensionResponse> {
        final CompletableFuture<ExtensionResponse> outcome = new CompletableFuture<>();
        private final KvMethod<ExtensionRequest, ExtensionResponse> method;
        private final ExtensionRequest request;
        private RequestContext context;
        private @Nullable Deadline sendableBy;

        Attempt(
                KvMethod<ExtensionRequest, ExtensionResponse> method,
                ExtensionRequest request,
                RequestContext context) {
            this.method = method;
            this.request = request;
            this.context = context;
        }

        void start() {
            node.handler().execute(method, request, context, this);
        }

        @Override
        public void respond(ExtensionResponse response) {
            outcome.complete(response);
        }

        @Override
        public void fail(RequestFailure failure) {
            if (failure.code() == RequestFailure.Code.RESOURCE_EXHAUSTED
                    && failure.cause() instanceof BlockedException blocked
                    && blocked.reason() == RejectionReason.RESPONSE_MEMORY) {
                repeatWhenSendable(blocked);
                return;
            }
            EtcdException error = new EtcdException(statusOf(failure).withCause(failure.cause()));
            // After UNAVAILABLE, a write has had no effect.
            if (failure.code() != RequestFailure.Code.UNAVAILABLE
                    || context.remainingTime() != null
                    || context.isCancelled()
                    || context.caller().kind() == CallerIdentity.Kind.NODE) {
                giveUp(error);
                return;
            }
            context = LongRequestContext.of(context);
            state(REFRESH)
                    .thenRun(this::start)
                    .exceptionally(_ -> {
                        giveUp(error);
                        return null;
                    });
        }

        /** Repeats a read whose response could not be buffered. etcd's clients would not retry. */
        private void repeatWhenSendable(BlockedException cause) {
            if (sendableBy == null) {
                sendableBy =
                        Deadline.after(
                                KvProxy.timeoutFor(context.remainingTime()), context::isCancelled);
            }
            if (sendableBy.isExpired()) {
                sendableBy = null;
                fail(
                        RequestFailure.noEffect(
                                RequestFailure.Code.UNAVAILABLE, cause.reason().message(), cause));
                return;
            }
            scheduler()
                    .delayedExecutor(CAPACITY_CHECK_INTERVAL)
                    .execute(() -> {
                        if (context.hasResponseCapacity()) {
                            start();
                        } else {
                            repeatWhenSendable(cause);
                        }
                    });
        }

        private void giveUp(EtcdException error) {
            Status.Code code = error.getStatus().getCode();
            if ((method == KvMethod.EXTENSION_WRITE || method == KvMethod.EXTENSION_RENEW)
                    && (code == Status.Code.UNAVAILABLE || code == Status.Code.CANCELLED)) {
                failedWrites.incrementAndGet();
            }
            outcome.completeExceptionally(error);
        }
    }

    /** Returns whether this store has a replica of the key space that knows a leader. */
    boolean knowsLeader() {
        RegionPeer replica = replica();
        return replica != null && replica.state().leader() != null;
    }

    public boolean hasReplica() {
        return replica() != null;
    }

    private KeySpaceResponse unwrap(ExtensionResponse envelope) {
        if (envelope.getTerm() > term.get()) {
            term.accumulateAndGet(envelope.getTerm(), Math::max);
        }
        KeySpaceResponse response =
                Payloads.parse(KeySpaceResponse.parser(), envelope.getPayload());
        if (response.hasError()) {
            throw new EtcdException(response.getError());
        }
        returnedRevision.accumulateAndGet(response.getRevision(), Math::max);
        return response;
    }

    private Status statusOf(RequestFailure failure) {
        return switch (failure.code()) {
            case INVALID_ARGUMENT -> Status.INVALID_ARGUMENT.withDescription(failure.message());
            case UNAUTHENTICATED -> EtcdError.INVALID_AUTH_TOKEN.status();
            // Without TLS, no user has been denied: the leader does not trust this node.
            case PERMISSION_DENIED ->
                    access.cluster.isEnabled()
                            ? EtcdError.PERMISSION_DENIED.status()
                            : Status.FAILED_PRECONDITION.withDescription(
                                    "flaredb: " + failure.message());
            case UNAVAILABLE ->
                    (knowsLeader() ? EtcdError.TIMED_OUT : EtcdError.NO_LEADER).status();
            case UNKNOWN, ABORTED -> EtcdError.TIMED_OUT.status();
            case RESOURCE_EXHAUSTED -> EtcdError.TOO_MANY_REQUESTS.status();
            case FAILED_PRECONDITION ->
                    failure.isNotWritable()
                            ? EtcdError.NO_SPACE.status()
                            : Status.FAILED_PRECONDITION.withDescription(failure.message());
            case CANCELLED -> Status.CANCELLED.withDescription(failure.message());
            case DATA_LOSS -> Status.DATA_LOSS.withDescription(failure.message());
            case INTERNAL -> Status.INTERNAL.withDescription(failure.message());
        };
    }
}
