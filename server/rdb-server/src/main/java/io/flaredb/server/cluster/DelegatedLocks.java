package io.flaredb.server.cluster;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.common.collect.MapMaker;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.operation.AsyncWatchClient;
import io.flaredb.client.internal.operation.KeepAliveSender;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.LeaseScreen;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.operation.PerKeyUpdateQueue;
import io.flaredb.client.internal.recipe.LockHold;
import io.flaredb.client.internal.recipe.LockKeys;
import io.flaredb.client.internal.recipe.LockManager;
import io.flaredb.client.internal.recipe.LockRequest;
import io.flaredb.client.internal.recipe.LockValue;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.watcher.WatchManager;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RegionContext;
import io.grpc.Context;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.UnaryOperator;

/**
 * Runs the lock recipe in a store, on behalf of the callers of {@code lockpb.proto}. Thread-safe.
 *
 * <p>The store waits with a lease that it has granted as the caller, and passes the lease on with
 * the lock. It keeps no state about a holder. Callers do not bring a lease as they do in etcd: two
 * attempts would share it, and the cancellation of one could release the lock of the other.
 *
 * <p>Each {@code user} has only the {@code on_behalf_of} fields. Methods throw {@link
 * io.flaredb.client.InvalidRequestException}, and must be called outside of a gRPC call's context.
 */
public final class DelegatedLocks {
    /** The store bounds the callers instead. */
    private static final FlareDbOptions OPTIONS =
            FlareDbOptions.defaults().withMaxInFlight(1 << 20);

    private final Backend backend;
    private final Function<String, KvSender> writers;
    private final WatchManager watches;
    private final Timer timer;
    private final OperationRunner runner;
    private final RetryLoop retry;

    /** A manager without requests needs no closing: its watches and leases end within seconds. */
    private final Map<RegionContext, LockManager> managers = new MapMaker().weakValues().makeMap();

    /**
     * Creates the locks of a store.
     *
     * @param writers returns the sender that has the sessions of a user name
     */
    public DelegatedLocks(
            Backend backend,
            Function<String, KvSender> writers,
            WatchManager watches,
            Timer timer) {
        this.backend = backend;
        this.writers = writers;
        this.watches = watches;
        this.timer = timer;
        this.retry = new RetryLoop(timer);
        this.runner =
                OperationRunner.direct(OPTIONS, new OperationRunner.Lifecycle(OPTIONS))
                        .withTimeout(this::timeout);
    }

    private Duration timeout() {
        return backend.coordinationTimeout(OPTIONS.timeout());
    }

    private KvSender writerOf(RegionContext user) {
        return new ContextSender(() -> user, writers.apply(user.getOnBehalfOf()));
    }

    private KvSender renewerOf(RegionContext user) {
        return new ContextSender(() -> user, backend.coordinationKv());
    }

    private AsyncCasClient casOver(KvSender kv) {
        return new AsyncCasClient(
                kv, kv, runner, retry, new PerKeyUpdateQueue(timer), Runnable::run);
    }

    private LockManager newManager(RegionContext user, IntConsumer viewMemory) {
        var renewer =
                new LeaseRenewer(
                        new KeepAliveSender(renewerOf(user), OPTIONS, this::timeout),
                        timer::after,
                        System::nanoTime,
                        Runnable::run,
                        Runnable::run,
                        ClientMetrics.NONE);
        return new LockManager(
                casOver(writerOf(user)),
                new AsyncLeaseClient(writerOf(user), runner, renewer),
                // The store revokes as itself, because the user's token may no longer be valid.
                new AsyncLeaseClient(writerOf(RegionContext.getDefaultInstance()), runner, renewer),
                // Large values must not delay the renewals on the connection of lockWatches().
                new AsyncWatchClient(watches, backend.watches().withFields(user), runner),
                viewMemory,
                timer,
                Runnable::run);
    }

    /**
     * A call that waits for a lock.
     *
     * @param response completes at the latest shortly after the call's timeout
     * @param finished completes when the request has the lock or has left the queue, which may be
     *     after the response
     */
    public record Acquisition(
            CompletableFuture<AcquireLockResponse> response, CompletableFuture<Void> finished) {}

    /**
     * Waits for a lock.
     *
     * @param process describes the caller in the value of a lock
     * @param viewMemory receives each change of the size of the user's views in bytes. If it
     *     throws, the calls that share the view fail.
     * @param permissionCheck throws if the user may not have the lock. A handoff needs no write of
     *     the user, so no region checks that.
     * @param cancellation ends the wait, and releases a lock that is acquired meanwhile
     */
    public Acquisition acquire(
            AcquireLockRequest call,
            RegionContext user,
            String process,
            IntConsumer viewMemory,
            Consumer<Bytes> permissionCheck,
            CompletableFuture<?> cancellation) {
        LockKeys keys = new LockKeys(toBytes(call.getName()));
        long ttlMs = Integer.toUnsignedLong(call.getTtlMs());
        ArgumentValidator.rejectIfInvalid(ExpiryLimits.leaseTtlProblem(ttlMs));
        // A lock publishes its value like a candidate, because the view has no values to compare.
        Bytes value = call.hasValue() ? toBytes(call.getValue()) : LockValue.next(process);
        ArgumentValidator.checkValue(value);
        long timeoutNanos =
                call.hasTimeoutMs()
                        ? TimeUnit.MILLISECONDS.toNanos(Integer.toUnsignedLong(call.getTimeoutMs()))
                        : LockRequest.NO_TIMEOUT;

        LockManager manager =
                managers.computeIfAbsent(user, absent -> newManager(user, viewMemory));
        // Another node may still reach the cluster.
        var request =
                new LockRequest(
                        manager,
                        keys,
                        Duration.ofMillis(ttlMs),
                        value,
                        timeoutNanos,
                        timeout(),
                        LockRequest.OnOutage.FAIL);
        CompletableFuture<Optional<LockHold>> acquired = request.start();
        cancellation.thenRun(Context.ROOT.wrap(request::cancel));
        CompletableFuture<AcquireLockResponse> responded =
                acquired.thenApplyAsync(
                        held -> {
                            try {
                                if (cancellation.isDone()) {
                                    throw new UnavailableException(
                                            "the caller stopped waiting for lock " + keys.name());
                                }
                                permissionCheck.accept(keys.name());
                            } catch (RuntimeException e) {
                                held.ifPresent(manager::discard);
                                throw e;
                            }
                            var response = AcquireLockResponse.newBuilder();
                            held.ifPresent(hold ->
                                    response.setToken(hold.token())
                                            .getLockBuilder()
                                            .setName(call.getName())
                                            .setToken(hold.token())
                                            .setLeaseId(toProto(hold.handOver().bytes())));
                            return response.build();
                        },
                        manager::execute);
        return new Acquisition(responded, request.finished());
    }

    /**
     * Renews the lease of a lock if its key still has that lease and the token, and says whether.
     */
    public CompletableFuture<Boolean> renew(
            LockHandle lock,
            RegionContext user,
            Consumer<Bytes> permissionCheck,
            Deadline deadline) {
        LockKeys keys = new LockKeys(toBytes(lock.getName()));
        permissionCheck.accept(keys.name());
        LeaseId lease = leaseOf(lock);
        KvSender kv = renewerOf(user);
        return casOver(kv)
                .getVersion(keys.name())
                .thenCompose(holder ->
                        holder.filter(entry -> entry.version() == lock.getToken())
                                        .flatMap(VersionedValue::lease)
                                        .equals(Optional.of(lease))
                                ? new LeaseRequests(kv, deadline)
                                        .keepAlive(List.of(lease.bytes()))
                                        .thenApply(ttls -> ttls.get(0) != 0)
                                : CompletableFuture.completedFuture(false));
    }

    /**
     * Revokes the lease of a lock, and waits until the lock's key is deleted.
     *
     * @param widen moves the bounds of a range to keys that the user may see
     */
    public CompletableFuture<?> release(
            LockHandle lock, RegionContext user, UnaryOperator<KeyRange> widen, Deadline deadline) {
        KeyRange keys = widen.apply(new LockKeys(toBytes(lock.getName())).range());
        Bytes lease = leaseOf(lock).bytes();
        KvSender kv = writerOf(user);
        var leases = new LeaseRequests(kv, deadline);
        return new LeaseScreen(kv, deadline)
                .rejects(lease)
                .thenCompose(rejected ->
                        rejected
                                ? leases.release(lease, keys)
                                : leases.revoke(lease, keys).thenAccept(_ -> {}));
    }

    private static LeaseId leaseOf(LockHandle lock) {
        ArgumentValidator.rejectIfInvalid(ExpiryLimits.leaseIdProblem(lock.getLeaseId().size()));
        return ExpiryMapper.toLeaseId(lock.getLeaseId());
    }

    /** Fails all waiting requests, and waits up to a second until they have left their queues. */
    public void close() {
        Futures.forEach(managers.values(), LockManager::endContenders)
                .completeOnTimeout(null, LockManager.CLOSE_NANOS, TimeUnit.NANOSECONDS)
                .join();
        retry.close();
    }
}
