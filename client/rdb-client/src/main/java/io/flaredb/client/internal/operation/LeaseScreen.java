package io.flaredb.client.internal.operation;

import static java.util.stream.Collectors.groupingBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Sends lease requests for a user from whom region boundaries are hidden.
 *
 * <p>An ID is <i>suspect</i> if it is not {@linkplain AlignedLeaseIds aligned}, and several regions
 * have IDs with its first byte. The user may have made it up to find their boundaries, from
 * sessions, log positions, metrics or response times. All those regions therefore get a read of the
 * same size, and only an ID that turns out to have a lease is used further.
 */
public final class LeaseScreen {

    /** The most suspects and decoys that one call may read. */
    private static final int MAX_READS = 100_000;

    private final KvSender kv;
    private final Deadline deadline;

    public LeaseScreen(KvSender kv, Deadline deadline) {
        this.kv = kv;
        this.deadline = deadline;
    }

    /** The unaligned IDs of a call that have one first byte, and the regions of that byte. */
    private record Neighbors(List<Bytes> ids, List<KeyRange> regions) {

        boolean areSuspect() {
            return regions.size() > 1;
        }

        long reads() {
            return (long) ids.size() * regions.size();
        }

        /** Returns the IDs, and the decoys that give each region as many as there are IDs. */
        Stream<Bytes> withDecoys() {
            return regions.stream().flatMap(region -> fill(region, ids));
        }
    }

    /** Returns the state of each lease. */
    public CompletableFuture<List<LeaseStatus>> get(List<Bytes> ids, boolean withKeyRanges) {
        Map<Bytes, LeaseStatus> found = new ConcurrentHashMap<>();
        return get(ids.stream().distinct().toList(), withKeyRanges, found::put)
                .thenApply(_ ->
                        ids.stream().map(id -> Objects.requireNonNull(found.get(id))).toList());
    }

    /** Reports the state of each of some distinct leases. */
    public CompletableFuture<Void> get(
            List<Bytes> ids, boolean withKeyRanges, BiConsumer<Bytes, LeaseStatus> each) {
        return screen(
                ids,
                passed -> requests().get(passed, withKeyRanges, each),
                absent -> each.accept(absent, LeaseStatus.getDefaultInstance()));
    }

    /** Like {@link LeaseRequests#keepAlive(List, BiConsumer)}. */
    public CompletableFuture<Void> keepAlive(List<Bytes> ids, BiConsumer<Bytes, Long> each) {
        return screen(
                ids,
                passed -> requests().keepAlive(passed, each),
                absent -> each.accept(absent, 0L));
    }

    /** Returns whether an ID is suspect and has no lease. It must not be sent to its region. */
    public CompletableFuture<Boolean> rejects(Bytes id) {
        AtomicBoolean isAbsent = new AtomicBoolean();
        return screen(
                        List.of(id),
                        _ -> CompletableFuture.completedFuture(null),
                        _ -> isAbsent.set(true))
                .thenApply(_ -> isAbsent.get());
    }

    /**
     * Sends the request for some distinct IDs, each as soon as it has passed the screen.
     *
     * @param onAbsent receives the suspects that have no lease
     */
    private CompletableFuture<Void> screen(
            List<Bytes> ids,
            Function<List<Bytes>, CompletableFuture<Void>> send,
            Consumer<Bytes> onAbsent) {
        var aligned = send.apply(ids.stream().filter(AlignedLeaseIds::isAligned).toList());
        var others =
                locate(ids.stream().filter(id -> !AlignedLeaseIds.isAligned(id)).toList())
                        .thenCompose(groups -> {
                            var suspects =
                                    findLive(
                                            groups.stream().filter(Neighbors::areSuspect).toList());
                            List<CompletableFuture<Void>> sent = new ArrayList<>();
                            sent.add(
                                    send.apply(
                                            groups.stream()
                                                    .filter(group -> !group.areSuspect())
                                                    .flatMap(group -> group.ids().stream())
                                                    .toList()));
                            suspects.forEach((id, found) ->
                                    sent.add(
                                            found.thenCompose(isLive -> {
                                                if (isLive) {
                                                    return send.apply(List.of(id));
                                                }
                                                onAbsent.accept(id);
                                                return CompletableFuture.completedFuture(null);
                                            })));
                            return Futures.forEach(sent, each -> each);
                        });
        return CompletableFuture.allOf(aligned, others);
    }

    private CompletableFuture<List<Neighbors>> locate(List<Bytes> ids) {
        Queue<Neighbors> located = new ConcurrentLinkedQueue<>();
        var groups = ids.stream().collect(groupingBy(AlignedLeaseIds::neighborhood)).entrySet();
        return Futures.forEach(
                        groups,
                        group ->
                                KeyPartitioner.split(kv, group.getKey(), deadline)
                                        .thenAccept(regions ->
                                                located.add(
                                                        new Neighbors(group.getValue(), regions))))
                .thenApply(_ -> List.copyOf(located));
    }

    /** Finds a live lease at once, and an absent one after all regions have responded. */
    private Map<Bytes, CompletableFuture<Boolean>> findLive(List<Neighbors> suspects) {
        if (suspects.stream().mapToLong(Neighbors::reads).sum() > MAX_READS) {
            throw new InvalidRequestException(
                    "too many lease IDs of the request start with the same byte; send fewer at a time");
        }
        Map<Bytes, CompletableFuture<Boolean>> isLive = new HashMap<>();
        suspects.forEach(
                group -> group.ids().forEach(id -> isLive.put(id, new CompletableFuture<>())));
        BiConsumer<Bytes, LeaseStatus> onStatus =
                (id, status) -> {
                    CompletableFuture<Boolean> suspect = isLive.get(id);
                    if (suspect != null && status.getTtlMs() != 0) {
                        suspect.complete(true);
                    }
                };
        new LeaseRequests(new ContextSender(kv, LeaseScreen::withoutUser), deadline)
                .get(
                        suspects.stream().flatMap(Neighbors::withDecoys).sorted().toList(),
                        /* withKeyRanges= */ false,
                        onStatus)
                .whenComplete((_, error) ->
                        isLive.values().forEach(each -> Futures.complete(each, false, error)));
        return isLive;
    }

    /** The store reads as itself, because a decoy can be the lease of another user. */
    private static RegionRef withoutUser(RegionRef region) {
        var context = region.context().toBuilder().clearOnBehalfOf().clearOnBehalfOfTokenId();
        return new RegionRef.Plain(region.regionId(), region.range(), context.build());
    }

    /**
     * Returns a key in each selected region that has IDs with the first byte of a lease ID or a
     * prefix. In its own region, that is the given key.
     */
    public CompletableFuture<List<Bytes>> keysOfRegions(Bytes key, Predicate<KeyRange> isSelected) {
        return KeyPartitioner.split(kv, AlignedLeaseIds.neighborhood(key), deadline)
                .thenApply(regions ->
                        regions.stream()
                                .filter(isSelected)
                                .flatMap(region -> fill(region, List.of(key)))
                                .toList());
    }

    /** Returns the IDs that are in a region, and a decoy for each other one while there is room. */
    private static Stream<Bytes> fill(KeyRange region, List<Bytes> ids) {
        Stream<Bytes> decoys =
                Stream.iterate(
                        idAfter(region.startInclusive()), region::contains, LeaseScreen::idAfter);
        return Stream.concat(ids.stream().filter(region::contains), decoys)
                .distinct()
                .limit(ids.size());
    }

    /** Returns an ID just above a key, or zeros if there is none. */
    private static Bytes idAfter(Bytes key) {
        byte[] id = Arrays.copyOf(key.unsafeArray(), ExpiryLimits.LEASE_ID_BYTES);
        Bytes next = KeyRange.startingWith(Bytes.wrap(id)).endExclusive();
        return Bytes.wrap(Arrays.copyOf(next.unsafeArray(), ExpiryLimits.LEASE_ID_BYTES));
    }

    private LeaseRequests requests() {
        return new LeaseRequests(kv, deadline);
    }
}
