package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.keepalive.NonBlockingCallback;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.recipe.CoordinationLoop.Delay;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Lends each contender a lease of its own, and reuses leases that have no keys. Confined to the
 * {@link CoordinationLoop}.
 *
 * <p>A lease has one borrower at a time. It therefore identifies the borrower's keys, and revoking
 * it affects no other lock.
 */
final class LeasePool {
    private static final int MAX_IDLE = 2_048;
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final long REVOKE_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long MAX_REVOKE_RETRY_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final AsyncLeaseClient leases;
    private final AsyncLeaseClient revoker;
    private final CoordinationLoop loop;
    private final List<PooledLease> idle = new ArrayList<>();
    private final Map<LeaseId, CompletableFuture<Void>> revocations = new HashMap<>();

    /** The leases whose revocation has failed and waits for its retry. */
    private final Map<PooledLease, Delay> retries = new HashMap<>();

    /** A lease with a loss callback that each borrower can replace. */
    static final class PooledLease {
        private final Lease lease;
        private final Duration ttl;
        private volatile Runnable onLost = () -> {};
        private Delay eviction = Delay.none();

        /** Contains the keys of the current or last borrower. */
        private KeyRange keys;

        private PooledLease(Lease lease, Duration ttl, KeyRange keys) {
            this.lease = lease;
            this.ttl = ttl;
            this.keys = keys;
        }

        Duration ttl() {
            return ttl;
        }

        LeaseId id() {
            return lease.id();
        }

        /** Thread-safe. */
        boolean isValid() {
            return lease.isValid();
        }

        /** Thread-safe. */
        Duration remaining() {
            return lease.remaining();
        }

        /**
         * Replaces the callback, which runs on any thread. The borrower must check {@link #isValid}
         * afterwards.
         */
        void onLost(Runnable callback) {
            onLost = callback;
        }

        void stopRenewing() {
            lease.abandon();
        }
    }

    LeasePool(AsyncLeaseClient leases, AsyncLeaseClient revoker, CoordinationLoop loop) {
        this.revoker = revoker;
        this.leases = leases;
        this.loop = loop;
    }

    CompletableFuture<PooledLease> borrow(Duration ttl, KeyRange keys) {
        for (int i = idle.size() - 1; i >= 0; i--) {
            PooledLease candidate = idle.get(i);
            if (candidate.ttl.equals(ttl) && candidate.isValid()) {
                idle.remove(i);
                candidate.eviction.cancel();
                candidate.keys = keys;
                return CompletableFuture.completedFuture(candidate);
            }
        }
        return leases.grantForLock(ttl)
                .thenApply(lease -> {
                    PooledLease pooled = new PooledLease(lease, ttl, keys);
                    lease.onLost((NonBlockingCallback) () -> pooled.onLost.run());
                    return pooled;
                });
    }

    /** Takes back a lease that has no keys and no write in flight. */
    void giveBack(PooledLease lease) {
        if (idle.size() >= MAX_IDLE) {
            discard(lease);
            return;
        }
        lease.onLost(() -> {});
        idle.add(lease);
        lease.eviction =
                loop.after(
                        IDLE_NANOS,
                        () -> {
                            idle.remove(lease);
                            discard(lease);
                        });
    }

    /**
     * Ends a lease that may have keys, which deletes them. Retries until the lease would have
     * expired anyway.
     */
    void discard(PooledLease lease) {
        lease.onLost(() -> {});
        lease.stopRenewing();
        revoke(lease, System.nanoTime());
    }

    private void revoke(PooledLease lease, long startNanos) {
        retries.remove(lease);
        CompletableFuture<Void> revocation = revoker.revoke(lease.id(), lease.keys);
        revocations.put(lease.id(), revocation);
        loop.when(
                revocation,
                revoked -> revocations.remove(lease.id()),
                error -> {
                    revocations.remove(lease.id());
                    long spentNanos = System.nanoTime() - startNanos;
                    if (isTransient(error) && spentNanos < lease.ttl.toNanos()) {
                        long delayNanos =
                                Math.clamp(
                                        spentNanos / 2, REVOKE_RETRY_NANOS, MAX_REVOKE_RETRY_NANOS);
                        retries.put(lease, loop.after(delayNanos, () -> revoke(lease, startNanos)));
                    }
                });
    }

    /** Returns whether a request failed only because the cluster did not respond. */
    static boolean isTransient(Throwable error) {
        return error instanceof UnavailableException || error instanceof OutcomeUnknownException;
    }

    /**
     * Revokes the idle leases, and retries failed revocations at once. The future completes when no
     * revocation is in flight, and never fails.
     */
    CompletableFuture<Void> drain() {
        for (PooledLease lease : idle) {
            lease.eviction.cancel();
            discard(lease);
        }
        idle.clear();
        retries.values().forEach(Delay::cancel);
        List.copyOf(retries.keySet()).forEach(this::discard);
        return CompletableFuture.allOf(revocations.values().toArray(CompletableFuture<?>[]::new))
                .exceptionally(expiresInstead -> null);
    }
}
