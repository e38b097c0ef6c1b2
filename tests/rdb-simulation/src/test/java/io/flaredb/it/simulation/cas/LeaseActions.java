package io.flaredb.it.simulation.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedSender;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.LeaseStatus;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Grants, renews, reads and revokes leases with the requests of the Java client. */
final class LeaseActions {
    /** A lease with this TTL outlives the run. */
    private static final long LONG_TTL_MILLIS = 3_600_000;

    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    private final SimulatedProcess process;
    private final World world;
    private final List<String> letters;
    private final List<LeaseHistory> leases = new ArrayList<>();
    private final BiConsumer<SimulatedClient, LeaseHistory> onExtended;
    private final long maxTtlMillis;
    private final int maxLive;
    private int grants;

    /** Creates the actions. They report each lease that they have granted or renewed. */
    LeaseActions(
            SimulatedProcess process,
            List<String> letters,
            BiConsumer<SimulatedClient, LeaseHistory> onExtended) {
        this.onExtended = onExtended;
        this.process = process;
        this.world = process.world();
        this.letters = letters;
        this.maxTtlMillis = world.between(1_001, 10_000);
        this.maxLive = (int) world.between(2, 10);
    }

    /** Returns a lease that is believed to be alive, sometimes any other, or null. */
    @Nullable LeaseHistory choose() {
        List<LeaseHistory> candidates =
                world.chance(0.9)
                        ? live().stream()
                                .filter(lease -> !lease.mayHaveEnded() || world.chance(0.1))
                                .toList()
                        : leases;
        return candidates.isEmpty() ? null : world.pick(candidates);
    }

    private List<LeaseHistory> live() {
        return leases.stream().filter(lease -> !lease.hasEnded()).toList();
    }

    private static LeaseRequests requests(SimulatedClient client) {
        return new LeaseRequests(new SimulatedSender(client), Deadline.after(TIMEOUT));
    }

    /** Grants a lease, or looks for ended ones if there are enough. */
    CompletableFuture<?> grant(SimulatedClient client) {
        if (live().size() >= maxLive) {
            return read(client, live());
        }
        return grant(
                client, world.chance(0.25) ? LONG_TTL_MILLIS : world.between(1_000, maxTtlMillis));
    }

    CompletableFuture<LeaseHistory> grant(SimulatedClient client, long ttlMillis) {
        // Split keys start with a letter, so the leases are spread over the regions.
        String prefix = world.pick(letters) + world.pick(List.of("/a", "/z")) + (10_000 + ++grants);
        long sentNanos = world.nowNanos();
        return requests(client)
                .grant(Bytes.utf8(prefix), ttlMillis)
                .thenApply(response -> {
                    Bytes id = Bytes.wrap(response.getLeaseId().toByteArray());
                    leases.add(new LeaseHistory(world, id, ttlMillis, sentNanos));
                    process.trace(leases.getLast() + " is granted for " + ttlMillis + " ms");
                    onExtended.accept(client, leases.getLast());
                    return leases.getLast();
                });
    }

    CompletableFuture<?> renew(SimulatedClient client) {
        return renew(client, chooseSeveral());
    }

    CompletableFuture<?> renew(SimulatedClient client, List<LeaseHistory> chosen) {
        long sentNanos = world.nowNanos();
        chosen.forEach(LeaseHistory::onRenewalSent);
        return requests(client)
                .keepAlive(idsOf(chosen))
                .thenAccept(ttls -> {
                    process.trace("renewal of " + chosen + ": " + ttls);
                    for (int i = 0; i < chosen.size(); i++) {
                        if (ttls.get(i) == 0) {
                            chosen.get(i).onEnded("a renewal");
                        } else {
                            world.reached("lease renewed");
                            chosen.get(i).onRenewed(sentNanos);
                            onExtended.accept(client, chosen.get(i));
                        }
                    }
                });
    }

    private List<LeaseHistory> chooseSeveral() {
        return Stream.generate(this::choose)
                .limit(world.between(1, 5))
                .filter(Objects::nonNull)
                .toList();
    }

    CompletableFuture<?> read(SimulatedClient client) {
        return read(client, chooseSeveral());
    }

    CompletableFuture<?> read(SimulatedClient client, List<LeaseHistory> chosen) {
        long sentNanos = world.nowNanos();
        return requests(client)
                .get(idsOf(chosen), /* withKeyRanges= */ false)
                .thenAccept(statuses -> {
                    process.trace(
                            "remaining time of "
                                    + chosen
                                    + ": "
                                    + statuses.stream().map(LeaseStatus::getRemainingMs).toList());
                    for (int i = 0; i < chosen.size(); i++) {
                        chosen.get(i).onStatus(sentNanos, statuses.get(i));
                    }
                });
    }

    private static List<Bytes> idsOf(List<LeaseHistory> chosen) {
        return chosen.stream().map(lease -> lease.id).toList();
    }

    CompletableFuture<?> revoke(SimulatedClient client, LeaseHistory lease) {
        long sentNanos = world.nowNanos();
        lease.onRevocationSent();
        process.trace("revokes " + lease);
        return requests(client)
                .revoke(lease.id)
                .handle((response, failure) -> {
                    process.trace(
                            "revocation of " + lease + (failure == null ? ": done" : ": unknown"));
                    if (failure == null) {
                        lease.onRevoked(sentNanos, !response.hasLeaseEnded());
                    } else {
                        world.checkExpected(failure);
                    }
                    return null;
                });
    }

    /** Lists the keys of a lease in the region of a key, from that key on. */
    CompletableFuture<?> listKeys(
            SimulatedClient client, LeaseHistory lease, List<KeyHistory> keys) {
        long sentNanos = world.nowNanos();
        Bytes start = Bytes.utf8(world.pick(keys).name);
        return requests(client)
                .keysPage(lease.id, new KeyRange(start, Bytes.EMPTY))
                .thenAccept(page -> {
                    List<Bytes> keysOfPage =
                            page.entries().stream().map(KvMessageMapper::toBytes).toList();
                    process.trace("keys of " + lease + " from " + start + ": " + keysOfPage);
                    KeyRange rest = page.remaining();
                    KeyRange listed =
                            new KeyRange(start, rest == null ? Bytes.EMPTY : rest.startInclusive());
                    for (KeyHistory key : keys) {
                        if (key.isIn(listed)) {
                            key.onListed(
                                    sentNanos, lease, keysOfPage.contains(Bytes.utf8(key.name)));
                        }
                    }
                });
    }

    /** Lists all leases, and returns one that has yet to expire, or null. */
    CompletableFuture<@Nullable String> findExpiring(SimulatedClient client) {
        long sentNanos = world.nowNanos();
        List<LeaseHistory> granted = List.copyOf(leases);
        Map<Bytes, LeaseStatus> statuses = new TreeMap<>();
        return list(client, KeyRange.ALL, statuses)
                .thenApply(_ -> {
                    granted.forEach(lease ->
                            lease.onStatus(
                                    sentNanos,
                                    statuses.getOrDefault(
                                            lease.id, LeaseStatus.getDefaultInstance())));
                    return live().stream()
                            .filter(lease -> lease.ttlMillis != LONG_TTL_MILLIS)
                            .map(lease -> lease + " has not expired")
                            .findFirst()
                            .orElse(null);
                });
    }

    private CompletableFuture<Void> list(
            SimulatedClient client, @Nullable KeyRange range, Map<Bytes, LeaseStatus> statuses) {
        if (range == null) {
            return CompletableFuture.completedFuture(null);
        }
        return requests(client)
                .listPage(null, range)
                .thenCompose(page -> {
                    page.entries()
                            .forEach(each ->
                                    statuses.put(
                                            Bytes.wrap(each.getLeaseId().toByteArray()),
                                            each.getStatus()));
                    return list(client, page.remaining(), statuses);
                });
    }
}
