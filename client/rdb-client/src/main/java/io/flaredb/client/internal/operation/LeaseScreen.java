package io.flaredb.client.internal.operation;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.partitioningBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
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
public record LeaseScreen(KvSender kv, Deadline deadline) {

    /** The most suspects and decoys that one call may read. */
    private static final int MAX_READS = 100_000;

    /** The unaligned IDs of a call that have one first byte, and the regions of that byte. */
    private record Neighbors(List<Bytes> ids, List<KeyRange> regions) {

        boolean areSuspect() {
            return regions.size() > 1;
        }

        /** Returns the IDs, and the decoys that give each region as many as there are IDs. */
        Stream<Bytes> withDecoys() {
            return regions.stream().flatMap(region -> fill(region, ids));
        }
    }

    /** Returns the state of each lease. */
    public CompletableFuture<List<LeaseStatus>> get(List<Bytes> ids) {
        Map<Bytes, LeaseStatus> found = new ConcurrentHashMap<>();
        return get(ids.stream().distinct().toList(), found::put)
                .thenApply(_ ->
                        ids.stream().map(id -> Objects.requireNonNull(found.get(id))).toList());
    }

    /** Reports the state of each of some distinct leases. */
    public CompletableFuture<Void> get(List<Bytes> ids, BiConsumer<Bytes, LeaseStatus> each) {
        return screen(ids, harmless -> requests().get(harmless, each), each);
    }

    /** Like {@link LeaseRequests#keepAlive(List, BiConsumer)}. */
    public CompletableFuture<Void> keepAlive(List<Bytes> ids, BiConsumer<Bytes, Long> each) {
        Queue<CompletableFuture<Void>> renewals = new ConcurrentLinkedQueue<>();
        var screened =
                screen(
                        ids,
                        harmless -> requests().keepAlive(harmless, each),
                        (suspect, status) -> {
                            if (isLive(status)) {
                                renewals.add(requests().keepAlive(List.of(suspect), each));
                            } else {
                                each.accept(suspect, 0L);
                            }
                        });
        return Futures.after(
                Futures.settled(screened),
                () -> CompletableFuture.allOf(screened, Futures.forEach(renewals, sent -> sent)));
    }

    /** Returns whether an ID is suspect and has no lease. It must not be sent to its region. */
    public CompletableFuture<Boolean> rejects(Bytes id) {
        CompletableFuture<Boolean> rejected = new CompletableFuture<>();
        return screen(
                        List.of(id),
                        _ -> CompletableFuture.completedFuture(null),
                        (_, status) -> rejected.complete(!isLive(status)))
                .thenApply(_ -> rejected.getNow(false));
    }

    /**
     * Sends the request for the harmless ones of some distinct IDs, and reads the suspects. The
     * aligned IDs do not wait for the routes of the others.
     */
    private CompletableFuture<Void> screen(
            List<Bytes> ids,
            Function<List<Bytes>, CompletableFuture<Void>> send,
            BiConsumer<Bytes, LeaseStatus> eachSuspect) {
        Map<Boolean, List<Bytes>> byAlignment =
                ids.stream().collect(partitioningBy(AlignedLeaseIds::isAligned));
        return CompletableFuture.allOf(
                send.apply(Objects.requireNonNull(byAlignment.get(true))),
                locate(Objects.requireNonNull(byAlignment.get(false)))
                        .thenCompose(groups -> {
                            List<Bytes> harmless =
                                    groups.stream()
                                            .filter(group -> !group.areSuspect())
                                            .flatMap(group -> group.ids().stream())
                                            .toList();
                            var suspects =
                                    readSuspects(
                                            groups.stream().filter(Neighbors::areSuspect).toList(),
                                            eachSuspect);
                            return CompletableFuture.allOf(send.apply(harmless), suspects);
                        }));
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

    /** Reports a live lease at once, and an absent one after all regions have responded. */
    private CompletableFuture<Void> readSuspects(
            List<Neighbors> suspects, BiConsumer<Bytes, LeaseStatus> each) {
        if (suspects.stream()
                        .mapToLong(group -> (long) group.ids().size() * group.regions().size())
                        .sum()
                > MAX_READS) {
            throw new InvalidRequestException(
                    "too many lease IDs of the request start with the same byte; send fewer at a time");
        }
        Set<Bytes> absent = ConcurrentHashMap.newKeySet();
        suspects.forEach(group -> absent.addAll(group.ids()));
        AtomicInteger unreported = new AtomicInteger(absent.size());
        CompletableFuture<Void> done = new CompletableFuture<>();
        BiConsumer<Bytes, LeaseStatus> reportIfLive =
                (id, status) -> {
                    if (isLive(status) && absent.remove(id)) {
                        each.accept(id, status);
                        if (unreported.decrementAndGet() == 0) {
                            done.complete(null);
                        }
                    }
                };
        requests()
                .get(
                        suspects.stream().flatMap(Neighbors::withDecoys).sorted().toList(),
                        reportIfLive)
                .thenRun(() ->
                        absent.forEach(id -> each.accept(id, LeaseStatus.getDefaultInstance())))
                .whenComplete((result, error) -> Futures.complete(done, result, error));
        return done;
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

    private static boolean isLive(LeaseStatus status) {
        return status.getTtlMs() != 0;
    }

    private LeaseRequests requests() {
        return new LeaseRequests(kv, deadline);
    }
}
