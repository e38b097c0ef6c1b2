package io.flaredb.client.internal.administration;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * One manual split or merge. After a lost response, the placement driver's routes show whether it
 * was applied. The methods block. Not thread-safe.
 */
final class RangeChange {
    /** How long the placement driver may need to learn of a change, including an election. */
    private static final Duration REPORT_TIMEOUT = Duration.ofSeconds(10);

    private static final int MAX_ALIGNMENTS = 3;

    private final AdminCalls calls;

    /** Shared by all steps. */
    private final Deadline deadline;

    RangeChange(AdminCalls calls) {
        this.calls = calls;
        this.deadline = calls.read((_, first) -> first);
    }

    long split(Bytes key) {
        ArgumentValidator.checkKey(key);
        return execute(
                () -> {
                    SplitRegionResponse halves =
                            calls.change((backend, _) ->
                                    join(backend.splitRegion(key, false, deadline)));
                    awaitRoutes(List.of(halves.getLeft(), halves.getRight()));
                    return halves.getRight().getId();
                },
                region -> region.range().startInclusive().equals(key));
    }

    long merge(long oneId, long otherId) {
        if (oneId == otherId) {
            throw new InvalidRequestException(
                    "region " + Long.toUnsignedString(oneId) + " cannot be merged with itself");
        }
        List<RegionInfo> regions = regions();
        RegionInfo one = require(regions, oneId);
        RegionInfo other = require(regions, otherId);
        boolean ascending =
                one.range().startInclusive().compareTo(other.range().startInclusive()) < 0;
        RegionInfo left = ascending ? one : other;
        RegionInfo right = ascending ? other : one;
        Bytes boundary = right.range().startInclusive();
        if (!left.range().endExclusive().equals(boundary)) {
            throw new InvalidRequestException(
                    "regions %s and %s are not neighbors; one must end where the other starts"
                            .formatted(
                                    Long.toUnsignedString(oneId), Long.toUnsignedString(otherId)));
        }
        return execute(
                () -> {
                    awaitRoutes(List.of(alignAndMerge(left, right, MAX_ALIGNMENTS)));
                    return left.id();
                },
                region -> region.id() == left.id() && region.range().contains(boundary));
    }

    /**
     * Starts again if the listed replicas were outdated, or a scheduler has moved one meanwhile.
     */
    private Region alignAndMerge(RegionInfo left, RegionInfo right, int attempts) {
        try {
            if (left.approximateSizeBytes() < right.approximateSizeBytes()) {
                moveReplicas(left, right.peerStoreIds());
            } else {
                moveReplicas(right, left.peerStoreIds());
            }
            return calls.change((backend, _) -> backend.mergeRegion(left, right.id(), deadline));
        } catch (RequestRejectedException | InvalidRequestException e) {
            List<RegionInfo> regions = regions();
            RegionInfo newLeft = require(regions, left.id());
            RegionInfo newRight = require(regions, right.id());
            if (attempts == 1
                    || (newLeft.epoch().confVersion() == left.epoch().confVersion()
                            && newRight.epoch().confVersion() == right.epoch().confVersion())) {
                throw e;
            }
            return alignAndMerge(newLeft, newRight, attempts - 1);
        }
    }

    private static RegionInfo require(List<RegionInfo> regions, long id) {
        return regions.stream()
                .filter(region -> region.id() == id)
                .findAny()
                .orElseThrow(() ->
                        new InvalidRequestException(
                                "region " + Long.toUnsignedString(id) + " does not exist"));
    }

    /**
     * Alternates additions and removals, because the repair scheduler removes surplus replicas.
     * Idempotent.
     */
    private void moveReplicas(RegionInfo region, List<Long> storeIds) {
        Iterator<Long> added =
                storeIds.stream().filter(id -> !region.peerStoreIds().contains(id)).iterator();
        Iterator<Long> removed =
                region.peerStoreIds().stream().filter(id -> !storeIds.contains(id)).iterator();
        while (added.hasNext() || removed.hasNext()) {
            if (added.hasNext()) {
                long storeId = added.next();
                calls.changeRegion((admin, _) -> admin.addPeer(region.id(), storeId, deadline));
            }
            if (removed.hasNext()) {
                long storeId = removed.next();
                calls.changeRegion(
                        (admin, _) -> admin.removePeer(region.id(), storeId, false, deadline));
            }
        }
    }

    /**
     * Runs a change, and repeats it while its outcome is unknown. Returns the ID of the resulting
     * region.
     *
     * @param isResult recognizes that region
     */
    private long execute(LongSupplier attempt, Predicate<RegionInfo> isResult) {
        try {
            return attempt.getAsLong();
        } catch (OutcomeUnknownException unknown) {
            return poll(() ->
                            regions().stream()
                                    .filter(isResult)
                                    .map(RegionInfo::id)
                                    .findAny()
                                    .or(() -> Optional.of(attempt.getAsLong())))
                    .orElseThrow(() -> unknown);
        }
    }

    /**
     * Gives the placement driver time to list the new ranges. The change has succeeded in any case.
     */
    private void awaitRoutes(List<Region> changed) {
        poll(() ->
                Optional.of(regions())
                        .filter(listed ->
                                changed.stream().allMatch(region -> isListed(region, listed))));
    }

    private static boolean isListed(Region region, List<RegionInfo> listed) {
        Bytes start = KvMessageMapper.toBytes(region.getStartKey());
        return listed.stream()
                .anyMatch(each ->
                        each.range().contains(start)
                                && each.epoch().version() >= region.getEpoch().getVersion());
    }

    @CanIgnoreReturnValue
    private <T> Optional<T> poll(Supplier<Optional<T>> query) {
        Deadline limit = Deadline.after(REPORT_TIMEOUT);
        Backoff backoff = RetryLoop.newBackoff();
        while (!limit.isExpired()
                && !deadline.isExpired()
                && !Thread.currentThread().isInterrupted()) {
            try {
                Optional<T> result = query.get();
                if (result.isPresent()) {
                    return result;
                }
            } catch (FlareDbException e) {
                // Says nothing about the first attempt: a store rejects a change that is already in
                // effect.
            }
            LockSupport.parkNanos(backoff.nextDelayNanos());
        }
        return Optional.empty();
    }

    private List<RegionInfo> regions() {
        return calls.read((backend, _) -> backend.regions(deadline));
    }
}
