package io.flaredb.server.cluster;

import static java.util.stream.Collectors.partitioningBy;

import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.consistency.ConsistentReader;
import io.flaredb.client.internal.consistency.ReadValidator;
import io.flaredb.client.internal.consistency.SnapshotBatcher;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.LeaseScreen;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.session.RegionSessions;
import io.flaredb.client.internal.session.RequestTicket;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.PinnedSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.internal.watcher.WatchManager;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import io.grpc.Context;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Implements {@link ClusterClient} on a remote or embedded backend. Thread-safe. */
public final class BackendClusterClient implements ClusterClient {
    private static final int MAX_WRITERS = 1_024;

    private final Backend backend;
    private final LocalRegions local;
    private final Timer timer;
    private final WatchManager watches;
    private final SnapshotBatcher snapshots;
    private final RetryLoop readRetries;

    /**
     * Assigns request IDs, by user name. With shared sessions, one user could make the store
     * replace the sessions of the others.
     */
    private final LoadingCache<String, KvSender> writers;

    /** The same for the writes that start within the process. */
    private final LoadingCache<String, RegionSessions> localSessions =
            CacheBuilder.newBuilder()
                    .maximumSize(MAX_WRITERS)
                    .build(CacheLoader.from(() -> new RegionSessions(System::currentTimeMillis)));

    /** Creates a client. Closing it closes the backend and the timer. */
    public BackendClusterClient(Backend backend, LocalRegions local, Timer timer) {
        this.backend = backend;
        this.local = local;
        this.timer = timer;
        this.snapshots = new SnapshotBatcher(timer);
        this.readRetries = new RetryLoop(timer);
        this.watches = WatchManager.forNonBlockingListeners(backend, timer, ClientMetrics.NONE);
        this.writers =
                CacheBuilder.newBuilder()
                        .maximumSize(MAX_WRITERS)
                        .build(CacheLoader.from(backend::kvWithOwnSessions));
    }

    @Override
    public void bindTo(long clusterId) {
        backend.bindTo(clusterId);
    }

    @Override
    public <Q, R> CompletableFuture<R> send(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        return detached(() -> {
            KvSender sender = senderWithContext(method, request, user);
            if (!needsValidation(method, method.context(request))) {
                return new ForwardedRequest(sender, deadline, limit, timer).start(method, request);
            }
            return new ConsistentReader(sender, user, snapshots, readRetries, ClientMetrics.NONE)
                    .read(
                            sender,
                            () -> deadline,
                            kv ->
                                    new ForwardedRequest(kv, deadline, limit, timer)
                                            .start(method, request));
        });
    }

    @Override
    public <Q, R> CompletableFuture<R> sendScreened(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        return detached(() -> {
            KvSender sender = senderWithContext(method, request, user);
            return new ScreenedRequest(sender, deadline, limit, timer).start(method, request);
        });
    }

    /** Returns a sender that repeats the user, the snapshot and the priority of a request. */
    private <Q> KvSender senderWithContext(KvMethod<Q, ?> method, Q request, RegionContext user) {
        RegionContext context = method.context(request);
        KvSender sender = senderFor(method, request, user);
        if (context.getSnapshotTimestamp() != 0) {
            sender = new PinnedSender(sender, context.getSnapshotTimestamp());
        }
        if (!user.getOnBehalfOf().isEmpty()) {
            sender = new ContextSender(() -> user, sender);
        }
        return context.hasPriority()
                ? ContextSender.withPriority(sender, context::getPriority)
                : sender;
    }

    /** A read with a priority belongs to a transaction, whose commit validates it. */
    private static boolean needsValidation(KvMethod<?, ?> method, RegionContext context) {
        return ReadValidator.METHODS.contains(method)
                && !context.getStaleRead()
                && context.getSnapshotTimestamp() == 0
                && context.getPriority().getTimestamp() == 0;
    }

    @Override
    public <Q, R> CompletableFuture<R> sendLocalFirst(
            LocalAttempt<R> attempt,
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        boolean needsId =
                method.kind() == KvMethod.Kind.WRITE
                        && method.requestId(request).equals(RequestId.getDefaultInstance());
        RequestTicket ticket =
                needsId
                        ? localSessions.getUnchecked(user.getOnBehalfOf()).next(attempt.regionId())
                        : null;
        return new LocalFirstRequest<>(
                        method,
                        request,
                        ticket,
                        retry -> send(method, retry, user, limit, deadline),
                        timer,
                        deadline)
                .start(attempt);
    }

    @Override
    public <Q, R> CompletableFuture<R> sendByKey(
            KvMethod<Q, R> method, Q request, Deadline deadline) {
        KvSender kv = senderFor(method, request, RegionContext.getDefaultInstance());
        return detached(() -> ForwardedRequest.sendByKey(kv, method, request, deadline));
    }

    @Override
    public <Q, R> Optional<CompletableFuture<R>> sendOnceIfLed(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        return Optional.ofNullable(local.findLed(range.startInclusive()))
                .map(RegionRef::of)
                .filter(region -> region.range().equals(range))
                .map(region ->
                        detached(() ->
                                        local.execute(
                                                method,
                                                method.withContext(request, region.context())))
                                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS));
    }

    @Override
    public <Q, R> CompletableFuture<R> sendToRange(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        KvSender kv =
                new ContextSender(
                        senderFor(method, request, RegionContext.getDefaultInstance()),
                        region -> CrossRegionException.requireRange(region, range));
        return detached(() -> ForwardedRequest.sendByKey(kv, method, request, deadline));
    }

    @Override
    public CompletableFuture<KeyRange> locate(Bytes key, Deadline deadline) {
        return detached(() -> backend.kv().locate(key, deadline).thenApply(RegionRef::range));
    }

    @Override
    public CompletableFuture<?> split(Bytes key, Deadline deadline) {
        return detached(() -> backend.splitRegion(key, false, deadline));
    }

    private <Q> KvSender senderFor(KvMethod<Q, ?> method, Q request, RegionContext user) {
        return switch (method.kind()) {
            case READ ->
                    method.context(request).getStaleRead() ? backend.kv().stale() : backend.kv();
            case WRITE -> {
                RequestId id = method.requestId(request);
                yield id.equals(RequestId.getDefaultInstance())
                        ? writers.getUnchecked(user.getOnBehalfOf())
                        : backend.kv(id);
            }
            // A finish shares its stream with the parallel prepares, which then cannot overtake it.
            case REPEATABLE ->
                    method == KvMethod.TXN_FINISH
                            ? new LocalFirstSender(local, backend.kv())
                            : backend.coordinationKv();
            case RESOLVE -> backend.kv();
        };
    }

    @Override
    public CompletableFuture<Void> readLeases(
            Collection<Bytes> leaseIds,
            boolean withKeyRanges,
            BiConsumer<Bytes, LeaseStatus> each,
            Deadline deadline) {
        var requests = new LeaseRequests(leaseSender(), deadline);
        // The leases of this store must not wait for the routes of the others.
        var groups = leaseIds.stream().collect(partitioningBy(id -> local.findLed(id) != null));
        return Futures.forEach(
                groups.values(), ids -> detached(() -> requests.get(ids, withKeyRanges, each)));
    }

    @Override
    public CompletableFuture<Void> readLeasesScreened(
            Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline) {
        var screen = new LeaseScreen(leaseSender(), deadline);
        return detached(() -> screen.get(List.copyOf(leaseIds), /* withKeyRanges= */ true, each));
    }

    @Override
    public CompletableFuture<Void> addLeaseRanges(
            Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded, Deadline deadline) {
        return detached(
                () -> new LeaseRangeRequests(leaseSender(), deadline).addRanges(added, onEnded));
    }

    @Override
    public CompletableFuture<Map<Bytes, CompletableFuture<Void>>> deleteLeaseKeys(
            Map<Bytes, List<KeyRange>> ranges, Runnable onProgress, Deadline deadline) {
        return detached(
                () -> new LeaseKeyDeletion(leaseSender(), onProgress, deadline).start(ranges));
    }

    private KvSender leaseSender() {
        return new LocalFirstSender(local, backend.coordinationKv());
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        return detached(() -> backend.timestamps(count, deadline));
    }

    /** Requests share route lookups and streams, which must not end with the current gRPC call. */
    private static <T extends @Nullable Object> CompletableFuture<T> detached(
            Supplier<CompletableFuture<T>> request) {
        Context callerContext = Context.ROOT.attach();
        try {
            return Futures.started(request);
        } finally {
            Context.ROOT.detach(callerContext);
        }
    }

    @Override
    public WatchConsumer.Source newWatcher(
            KeyRange range, WatchOptions options, RegionContext user, WatchConsumer consumer) {
        return watches.newWatcher(backend.watches().withFields(user), range, options, consumer);
    }

    @Override
    public DelegatedLocks newLocks() {
        return new DelegatedLocks(backend, writers::getUnchecked, watches, timer);
    }

    @Override
    public void close() {
        readRetries.close();
        watches.close();
        backend.close();
        timer.close();
    }
}
