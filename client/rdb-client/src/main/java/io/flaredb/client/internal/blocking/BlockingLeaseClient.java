package io.flaredb.client.internal.blocking;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.client.lease.AsyncLeases;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.lease.Leases;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements {@link Leases} by waiting for the futures of {@link AsyncLeases}. Thread-safe. */
public final class BlockingLeaseClient implements Leases {
    private final AsyncLeases direct;
    private final AsyncLeases async;
    private final Executor executor;

    /**
     * Creates the client.
     *
     * @param direct completes its futures without an executor, to wake the waiting thread sooner
     * @param executor completes the futures that resolve an interrupted write
     */
    public BlockingLeaseClient(AsyncLeases direct, AsyncLeases async, Executor executor) {
        this.direct = direct;
        this.async = async;
        this.executor = executor;
    }

    @Override
    public Lease grant(Duration ttl) {
        return awaitManaged(
                direct.grant(ttl),
                future ->
                        FutureWaiter.write(
                                future,
                                lease -> new WriteOutcome.LeaseGranted(lease.id()),
                                executor));
    }

    @Override
    public LeaseId grantUnmanaged(Duration ttl) {
        return FutureWaiter.write(
                direct.grantUnmanaged(ttl), WriteOutcome.LeaseGranted::new, executor);
    }

    @Override
    public Lease keepAlive(LeaseId id) {
        return awaitManaged(direct.keepAlive(id), FutureWaiter::read);
    }

    /** Abandons a lease that an interrupted caller does not receive and therefore cannot close. */
    private static Lease awaitManaged(
            CompletableFuture<Lease> future, Function<CompletableFuture<Lease>, Lease> waiter) {
        try {
            return waiter.apply(future);
        } catch (FlareDbException e) {
            future.thenAccept(Lease::abandon);
            throw e;
        }
    }

    @Override
    public Duration renew(LeaseId id) {
        return FutureWaiter.read(direct.renew(id));
    }

    @Override
    public void revoke(LeaseId id) {
        FutureWaiter.write(direct.revoke(id), WriteOutcomes::written, executor);
    }

    @Override
    public Optional<LeaseInfo> inspect(LeaseId id, int maxKeys) {
        return FutureWaiter.read(direct.inspect(id, maxKeys));
    }

    @Override
    public List<LeaseSummary> list(@Nullable String owner, @Nullable LeaseId after, int limit) {
        return FutureWaiter.read(direct.list(owner, after, limit));
    }

    @Override
    public List<LeaseSummary> find(String idPrefix, int limit) {
        return FutureWaiter.read(direct.find(idPrefix, limit));
    }

    @Override
    public long revokeAll(String owner) {
        return FutureWaiter.write(direct.revokeAll(owner), WriteOutcomes::written, executor);
    }

    @Override
    public AsyncLeases async() {
        return async;
    }
}
