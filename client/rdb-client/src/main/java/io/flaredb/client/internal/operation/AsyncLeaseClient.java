package io.flaredb.client.internal.operation;

import com.google.common.base.Strings;
import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.bytes.internal.LockLeaseIds;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.client.lease.AsyncLeases;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.ListedLease;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** Implements the lease operations for both remote and embedded backends. Thread-safe. */
public final class AsyncLeaseClient implements AsyncLeases {
    private static final int CONCURRENT_REVOCATIONS = 64;

    /** Knowing a lease's ID allows attaching keys to it. */
    private static final SecureRandom RANDOM = new SecureRandom();

    private final KvSender kv;
    private final OperationRunner runner;
    private final LeaseRenewer renewer;

    /**
     * Creates the client.
     *
     * @param kv its reads must never be stale and never block
     */
    public AsyncLeaseClient(KvSender kv, OperationRunner runner, LeaseRenewer renewer) {
        this.kv = kv;
        this.runner = runner;
        this.renewer = renewer;
    }

    @Override
    public CompletableFuture<Lease> grant(Duration ttl) {
        return grant(ttl, /* isForLock= */ false);
    }

    /** Grants a lease whose ID has the mark of {@link LockLeaseIds}. */
    public CompletableFuture<Lease> grantForLock(Duration ttl) {
        return grant(ttl, /* isForLock= */ true);
    }

    private CompletableFuture<Lease> grant(Duration ttl, boolean isForLock) {
        return runner.startResource(
                "lease_grant",
                Lease::abandon,
                deadline -> {
                    long sentAt = renewer.now();
                    Duration rounded = Duration.ofMillis(ExpiryMapper.toMillis(ttl));
                    return sendGrant(ttl, isForLock, deadline)
                            .thenCompose(id -> manage(id, rounded, sentAt, deadline));
                });
    }

    @Override
    public CompletableFuture<LeaseId> grantUnmanaged(Duration ttl) {
        return runner.start(
                "lease_grant", deadline -> sendGrant(ttl, /* isForLock= */ false, deadline));
    }

    private CompletableFuture<LeaseId> sendGrant(
            Duration ttl, boolean isForLock, Deadline deadline) {
        long ttlMs = ExpiryMapper.toMillis(ttl);
        ArgumentValidator.checkLeaseTtl(ttlMs);
        byte[] bytes = new byte[ExpiryLimits.LEASE_ID_PREFIX_BYTES];
        RANDOM.nextBytes(bytes);
        Bytes prefix = AlignedLeaseIds.align(LockLeaseIds.prefixOf(bytes, isForLock));
        return new LeaseRequests(kv, deadline)
                .grant(prefix, ttlMs)
                .thenApply(AsyncLeaseClient::toLeaseId);
    }

    private static LeaseId toLeaseId(LeaseGrantResponse response) {
        return switch (response.getResultCase()) {
            case LEASE_ID -> ExpiryMapper.toLeaseId(response.getLeaseId());
            case TOO_MANY_LEASES ->
                    throw new RequestRejectedException(response.getTooManyLeases().getReason());
            case RESULT_NOT_SET ->
                    throw new CorruptionException(
                            "the store's response to a lease grant contains no result");
        };
    }

    @Override
    public CompletableFuture<Lease> keepAlive(LeaseId id) {
        return runner.startResource(
                "lease_keep_alive",
                Lease::abandon,
                deadline -> {
                    long sentAt = renewer.now();
                    return sendRenewal(id, deadline)
                            .thenCompose(ttl -> manage(id, ttl, sentAt, deadline));
                });
    }

    /**
     * Starts the automatic renewal. The first request may have waited for a connection or an
     * election for most of the TTL. The lease is then renewed first, so that the caller does not
     * receive a lease that is already lost.
     */
    private CompletableFuture<Lease> manage(
            LeaseId id, Duration ttl, long sentAt, Deadline deadline) {
        Duration timeout = Duration.ofNanos(deadline.timeoutNanos());
        if (!renewer.isDue(ttl, sentAt)) {
            return CompletableFuture.completedFuture(renewer.manage(id, ttl, sentAt, timeout));
        }
        long resentAt = renewer.now();
        return sendRenewal(id, deadline)
                .handle((renewed, error) ->
                        renewer.manage(id, ttl, error == null ? resentAt : sentAt, timeout));
    }

    @Override
    public CompletableFuture<Duration> renew(LeaseId id) {
        return runner.start("lease_keep_alive", deadline -> sendRenewal(id, deadline));
    }

    private CompletableFuture<Duration> sendRenewal(LeaseId id, Deadline deadline) {
        return new LeaseRequests(kv, deadline)
                .keepAlive(List.of(id.bytes()))
                .thenApply(ttls -> {
                    if (ttls.get(0) == 0) {
                        renewer.onEnded(id);
                        throw ExpiryMapper.leaseEnded(id);
                    }
                    return Duration.ofMillis(ttls.get(0));
                });
    }

    @Override
    public CompletableFuture<Void> revoke(LeaseId id) {
        return revoke(id, KeyRange.ALL);
    }

    /**
     * Revokes a lease whose keys are all in a known range. Before format 19, that saves a request
     * to every region.
     */
    public CompletableFuture<Void> revoke(LeaseId id, KeyRange keys) {
        return runner.start(
                "lease_revoke",
                deadline ->
                        new LeaseRequests(kv, deadline)
                                .revoke(id.bytes(), keys)
                                .thenAccept(response -> {
                                    renewer.onEnded(id);
                                    if (response.hasLeaseEnded()) {
                                        throw ExpiryMapper.leaseEnded(id);
                                    }
                                }));
    }

    @Override
    public CompletableFuture<Optional<LeaseInfo>> inspect(LeaseId id, int maxKeys) {
        return runner.start(
                "lease_inspect",
                deadline -> {
                    if (maxKeys < 0) {
                        throw new InvalidRequestException(
                                "maxKeys is " + maxKeys + "; it must not be negative");
                    }
                    LeaseRequests requests = new LeaseRequests(kv, deadline);
                    // The console calls this for its users.
                    return new LeaseScreen(kv, deadline)
                            .get(List.of(id.bytes()), /* withKeyRanges= */ true)
                            .thenCompose(found -> describe(id, found.get(0), requests, maxKeys));
                });
    }

    private static CompletableFuture<Optional<LeaseInfo>> describe(
            LeaseId id, LeaseStatus status, LeaseRequests requests, int maxKeys) {
        if (status.getTtlMs() == 0) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
        Duration ttl = Duration.ofMillis(status.getTtlMs());
        Duration remaining = Duration.ofMillis(status.getRemainingMs());
        return requests.keys(id.bytes(), keyRangesOf(status), maxKeys)
                .thenApply(keys ->
                        Optional.of(new LeaseInfo(id, ttl, remaining, status.getOwner(), keys)));
    }

    /** An earlier release reports no ranges. */
    private static List<KeyRange> keyRangesOf(LeaseStatus status) {
        return status.hasKeyRanges()
                ? Lists.transform(
                        status.getKeyRanges().getRangesList(),
                        range -> KvMessageMapper.toRange(range.getStartKey(), range.getEndKey()))
                : List.of(KeyRange.ALL);
    }

    @Override
    public CompletableFuture<List<LeaseSummary>> list(
            @Nullable String owner, @Nullable LeaseId after, int limit) {
        return runner.start(deadline -> list(owner, idsAfter(after), limit, deadline));
    }

    @Override
    public CompletableFuture<List<LeaseSummary>> find(String idPrefix, int limit) {
        return runner.start(deadline -> list(null, idsStartingWith(idPrefix), limit, deadline));
    }

    private CompletableFuture<List<LeaseSummary>> list(
            @Nullable String owner, KeyRange ids, int limit, Deadline deadline) {
        if (limit < 1 || limit > SizeLimits.MAX_BATCH_ENTRIES) {
            throw new InvalidRequestException(
                    "limit is %d; it must be between 1 and %d"
                            .formatted(limit, SizeLimits.MAX_BATCH_ENTRIES));
        }
        return ScanPager.all(
                        range -> new LeaseRequests(kv, deadline.renewed()).listPage(owner, range),
                        ids,
                        limit)
                .thenApply(leases ->
                        leases.stream().limit(limit).map(AsyncLeaseClient::toSummary).toList());
    }

    private static KeyRange idsStartingWith(String prefix) {
        int digits = 2 * ExpiryLimits.LEASE_ID_BYTES;
        if (!prefix.matches("\\p{XDigit}{1," + digits + "}")) {
            throw new InvalidRequestException(
                    "an ID prefix must have 1 to " + digits + " hexadecimal digits");
        }
        HexFormat hex = HexFormat.of();
        return new KeyRange(
                Bytes.wrap(hex.parseHex(Strings.padEnd(prefix, digits, '0'))),
                Bytes.wrap(hex.parseHex(Strings.padEnd(prefix, digits, 'f'))).next());
    }

    private static KeyRange idsAfter(@Nullable LeaseId id) {
        return id == null ? KeyRange.ALL : new KeyRange(id.bytes().next(), Bytes.EMPTY);
    }

    private static LeaseSummary toSummary(ListedLease lease) {
        LeaseStatus status = lease.getStatus();
        return new LeaseSummary(
                ExpiryMapper.toLeaseId(lease.getLeaseId()),
                Duration.ofMillis(status.getTtlMs()),
                Duration.ofMillis(status.getRemainingMs()),
                status.getOwner());
    }

    @Override
    public CompletableFuture<Long> revokeAll(String owner) {
        return runner.start(deadline ->
                new OwnerRevocation(Objects.requireNonNull(owner, "owner"), deadline).run());
    }

    /** Revokes the leases of one owner, holding one page of them at a time. */
    private final class OwnerRevocation {
        private final String owner;
        private final Deadline deadline;
        private final AtomicLong revoked = new AtomicLong();
        private volatile boolean mayHaveRevoked;

        OwnerRevocation(String owner, Deadline deadline) {
            this.owner = owner;
            this.deadline = deadline;
        }

        CompletableFuture<Long> run() {
            var pages =
                    ScanPager.all(
                            range ->
                                    requests().listPage(owner, range).thenCompose(this::revokePage),
                            KeyRange.ALL,
                            Long.MAX_VALUE);
            return Futures.mapFailure(pages.thenApply(none -> revoked.get()), this::failure);
        }

        /** Returns the page without its entries. */
        private CompletableFuture<Page<ListedLease>> revokePage(Page<ListedLease> page) {
            CompletableFuture<Void> done = CompletableFuture.allOf();
            for (List<ListedLease> batch :
                    Lists.partition(page.entries(), CONCURRENT_REVOCATIONS)) {
                done = done.thenCompose(previous -> Futures.forEach(batch, this::revokeOne));
            }
            return done.thenApply(last -> new Page<>(List.of(), page.remaining()));
        }

        private CompletableFuture<Void> revokeOne(ListedLease lease) {
            LeaseId id = ExpiryMapper.toLeaseId(lease.getLeaseId());
            mayHaveRevoked = true;
            return requests()
                    .revoke(id.bytes())
                    .thenAccept(response -> {
                        renewer.onEnded(id);
                        if (!response.hasLeaseEnded()) {
                            revoked.incrementAndGet();
                        }
                    });
        }

        private Throwable failure(Throwable cause) {
            return mayHaveRevoked
                    ? new OutcomeUnknownException(
                            "some leases of user \"%s\" may remain; repeat the revocation: %s"
                                    .formatted(owner, cause.getMessage()),
                            cause,
                            () -> run().thenApply(WriteOutcomes::written))
                    : cause;
        }

        private LeaseRequests requests() {
            return new LeaseRequests(kv, deadline.renewed());
        }
    }
}
