package io.flaredb.client.internal.operation;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.partitioningBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseStatus;
import java.util.ArrayList;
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
import java.util.stream.Stream;

/**
 * Sends lease requests for a user from whom region boundaries are hidden.
 *
 * <p>An ID is <i>suspect</i> if it is not {@linkplain AlignedLeaseIds aligned}, and several regions
 * have IDs with its first byte. The user may have made it up to find their boundaries, from
 * sessions, log positions, metrics or response times. All those regions therefore get the same
 * read, and only an ID that turns out to have a lease is used further.
 */
public record LeaseScreen(KvSender kv, Deadline deadline) {

    /**
     * The IDs of one call.
     *
     * @param decoys an ID for each region that shares a first byte with a suspect, but has none
     */
    private record Triage(List<Bytes> harmless, List<Bytes> suspects, List<Bytes> decoys) {}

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
                triage(Objects.requireNonNull(byAlignment.get(false)))
                        .thenCompose(triage ->
                                CompletableFuture.allOf(
                                        send.apply(triage.harmless()),
                                        readSuspects(triage, eachSuspect))));
    }

    private CompletableFuture<Triage> triage(List<Bytes> unaligned) {
        Queue<Bytes> harmless = new ConcurrentLinkedQueue<>();
        Queue<Bytes> suspects = new ConcurrentLinkedQueue<>();
        Queue<Bytes> decoys = new ConcurrentLinkedQueue<>();
        BiConsumer<List<Bytes>, List<KeyRange>> sort =
                (neighbors, regions) -> {
                    if (regions.size() == 1) {
                        harmless.addAll(neighbors);
                        return;
                    }
                    suspects.addAll(neighbors);
                    decoys.addAll(decoys(regions, neighbors));
                };
        return Futures.forEach(
                        unaligned.stream()
                                .collect(groupingBy(AlignedLeaseIds::neighborhood))
                                .entrySet(),
                        group ->
                                KeyPartitioner.split(kv, group.getKey(), deadline)
                                        .thenAccept(
                                                regions -> sort.accept(group.getValue(), regions)))
                .thenApply(_ ->
                        new Triage(
                                List.copyOf(harmless), List.copyOf(suspects), List.copyOf(decoys)));
    }

    /** Reports a live lease at once, and an absent one after all regions have responded. */
    private CompletableFuture<Void> readSuspects(
            Triage triage, BiConsumer<Bytes, LeaseStatus> each) {
        Set<Bytes> absent = ConcurrentHashMap.newKeySet();
        absent.addAll(triage.suspects());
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
                        Stream.concat(triage.suspects().stream(), triage.decoys().stream())
                                .sorted()
                                .toList(),
                        reportIfLive)
                .thenRun(() ->
                        absent.forEach(id -> each.accept(id, LeaseStatus.getDefaultInstance())))
                .whenComplete((result, error) -> Futures.complete(done, result, error));
        return done;
    }

    /**
     * Returns a key in each region that has IDs with the first byte of a prefix, except the region
     * of the aligned prefix. In its own region, the key is the prefix.
     */
    public CompletableFuture<List<Bytes>> neighborsOf(Bytes prefix) {
        Bytes aligned = AlignedLeaseIds.align(prefix);
        return KeyPartitioner.split(kv, AlignedLeaseIds.neighborhood(prefix), deadline)
                .thenApply(regions -> {
                    List<KeyRange> others =
                            regions.stream().filter(region -> !region.contains(aligned)).toList();
                    Stream<Bytes> own =
                            others.stream()
                                    .filter(region -> region.contains(prefix))
                                    .map(_ -> prefix);
                    return Stream.concat(own, decoys(others, List.of(prefix)).stream())
                            .sorted()
                            .toList();
                });
    }

    /** Returns an ID for each region that has none of the given ones. */
    private static List<Bytes> decoys(List<KeyRange> regions, List<Bytes> ids) {
        List<Bytes> decoys = new ArrayList<>();
        for (KeyRange region : regions) {
            Bytes decoy = idAfter(region.startInclusive());
            if (region.contains(decoy) && ids.stream().noneMatch(region::contains)) {
                decoys.add(decoy);
            }
        }
        return decoys;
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
