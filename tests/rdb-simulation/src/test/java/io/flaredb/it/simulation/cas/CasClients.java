package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.client.UnavailableException;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The keys, the leases and the kinds of operations of one seed. */
public final class CasClients {
    /** Longer than a TTL, three grace periods and the interval of a region's lease checks. */
    private static final int FINISH_SECONDS = 70;

    /**
     * A lease check deletes a key that a revocation has left behind after 500 ms at the earliest.
     */
    private static final long MAX_AUDIT_INTERVAL_NANOS = 400 * MILLISECOND;

    private interface Operation {
        CompletableFuture<?> run(SimulatedClient client);
    }

    final SimulatedProcess process;
    final List<KeyHistory> keys = new ArrayList<>();
    private final World world;
    private final LeaseActions leases;
    private final KeyActions writer;
    private final List<Operation> operations = new ArrayList<>();
    private final List<Operation> writes;
    private final long maxBurst;
    private final double expiryRaceShare;
    private boolean isFinishing;

    /**
     * Chooses the keys and operations.
     *
     * @param name the part of each key that no other workload uses
     * @param prefersLeases whether most operations concern leases
     */
    public CasClients(
            SimulatedCluster cluster, List<String> letters, String name, boolean prefersLeases) {
        this.world = cluster.world;
        this.process = new SimulatedProcess(world, name);
        for (String letter : world.pickAbout(world.pick(List.of(0.2, 0.5)), letters)) {
            for (long i = world.between(1, 4); i > 0; i--) {
                keys.add(new KeyHistory(world, letter + "/" + name + i));
            }
        }
        this.expiryRaceShare = world.pick(List.of(0.0, 0.3, 1.0));
        this.leases = new LeaseActions(process, letters, this::raceWithExpiry);
        this.writer = new KeyActions(cluster, process, keys, leases, prefersLeases);
        this.maxBurst = world.between(2, 6);
        this.writes =
                world.pickSome(List.of(writer::put, writer::swap, writer::batch, writer::commit));
        for (int i = 0; i < (prefersLeases ? 6 : 16); i++) {
            operations.add(world.pick(writes));
        }
        operations.addAll(Collections.nCopies(2, leases::grant));
        operations.addAll(
                Collections.nCopies(
                        prefersLeases ? 4 : 1, client -> useLeases(client, world.between(1, 6))));
        operations.add(client -> writer.read(client, world.pick(keys)));
        operations.addAll(
                world.pickSome(
                        List.of(
                                leases::read,
                                this::listKeys,
                                writer::deleteRange,
                                leases::findExpiring)));
        operations.addAll(Collections.nCopies(world.random().nextInt(3), leases::renew));
        operations.addAll(Collections.nCopies(world.random().nextInt(2), this::revoke));
    }

    /** Runs a few operations at once, so that they share log entries and overtake each other. */
    public CompletableFuture<?> runOperations(SimulatedClient client) {
        return CompletableFuture.allOf(
                Stream.generate(() ->
                                world.pick(operations)
                                        .run(client)
                                        .whenComplete((_, failure) -> checkFailure(failure)))
                        .limit(world.between(1, maxBurst))
                        .toArray(CompletableFuture<?>[]::new));
    }

    private void checkFailure(@Nullable Throwable failure) {
        if (failure != null && !(Futures.unwrap(failure) instanceof UnavailableException)) {
            world.fail("an operation failed unexpectedly", failure);
        }
    }

    private CompletableFuture<?> listKeys(SimulatedClient client) {
        LeaseHistory lease = leases.choose();
        return lease == null ? leases.grant(client) : leases.listKeys(client, lease, keys);
    }

    private CompletableFuture<?> revoke(SimulatedClient client) {
        LeaseHistory lease = leases.choose();
        return lease == null ? leases.grant(client) : revoke(client, lease);
    }

    /** Grants short leases one after another, attaches keys, and revokes most of the leases. */
    private CompletableFuture<?> useLeases(SimulatedClient client, long count) {
        if (count == 0) {
            return CompletableFuture.completedFuture(null);
        }
        return leases.grant(client, 1_000)
                .thenCompose(lease ->
                        writer.attach(client, lease)
                                .thenRun(() -> {
                                    if (world.chance(0.7)) {
                                        detach(revoke(client, lease));
                                    }
                                }))
                .thenCompose(_ -> delay(world.between(5 * MILLISECOND, 50 * MILLISECOND)))
                .thenCompose(_ -> useLeases(client, count - 1));
    }

    private CompletableFuture<?> revoke(SimulatedClient client, LeaseHistory lease) {
        return race(
                client,
                lease,
                _ ->
                        leases.revoke(client, lease)
                                .thenCompose(_ ->
                                        audit(
                                                client,
                                                lease,
                                                5 * MILLISECOND,
                                                world.nowNanos() + 15 * SECOND)));
    }

    /** Renews a lease in the last moment, unless another renewal has moved its deadline. */
    private void raceWithExpiry(SimulatedClient client, LeaseHistory lease) {
        if (world.chance(expiryRaceShare)) {
            process.after(
                    lease.guaranteedNanos(),
                    () -> {
                        if (!isFinishing
                                && !lease.hasEnded()
                                && lease.guaranteedNanos() < 10 * MILLISECOND) {
                            detach(
                                    race(
                                            client,
                                            lease,
                                            _ ->
                                                    leases.renew(client, List.of(lease))
                                                            .thenCompose(_ ->
                                                                    leases.read(
                                                                            client,
                                                                            List.of(lease)))));
                        }
                    });
        }
    }

    /**
     * Runs an operation on a lease within milliseconds of writes that concern the lease.
     * Independent operations would rarely meet the short time in which a lease ends.
     */
    private CompletableFuture<?> race(
            SimulatedClient client, LeaseHistory lease, Operation operation) {
        long spreadNanos = world.between(4 * MILLISECOND, 15 * MILLISECOND);
        for (long i = world.between(1, 7); i > 1; i--) {
            process.after(
                    world.random().nextLong(2 * spreadNanos),
                    () -> {
                        writer.focusOn(lease);
                        detach(world.pick(writes).run(client));
                    });
        }
        List<KeyHistory> attached = keysOf(lease);
        process.after(4 * spreadNanos, () -> detach(writer.readAll(client, attached)));
        return delay(world.random().nextLong(spreadNanos)).thenCompose(_ -> operation.run(client));
    }

    /** Reads the keys that a revoked lease may have, repeatedly while a write may be in flight. */
    private CompletableFuture<?> audit(
            SimulatedClient client, LeaseHistory lease, long intervalNanos, long endNanos) {
        List<KeyHistory> attached = keysOf(lease);
        if (world.nowNanos() < endNanos
                && attached.stream().anyMatch(key -> key.hasUnknownPutWith(lease))) {
            long nextNanos = Math.min(3 * intervalNanos, MAX_AUDIT_INTERVAL_NANOS);
            process.after(intervalNanos, () -> detach(audit(client, lease, nextNanos, endNanos)));
        }
        return writer.readAll(client, attached);
    }

    private List<KeyHistory> keysOf(LeaseHistory lease) {
        return keys.stream().filter(key -> key.mayBeAttachedTo(lease)).toList();
    }

    /** Lets an operation continue without a client that waits for it. */
    private void detach(CompletableFuture<?> operation) {
        operation.whenComplete((_, failure) -> checkFailure(failure));
    }

    private CompletableFuture<Void> delay(long nanos) {
        CompletableFuture<Void> elapsed = new CompletableFuture<>();
        process.after(nanos, () -> elapsed.complete(null));
        return elapsed;
    }

    /** Waits until every lease and key that must expire is gone. Call it after the faults. */
    public CompletableFuture<?> awaitExpiry(SimulatedClient client) {
        isFinishing = true;
        return await(() ->
                leases.findExpiring(client)
                        .thenCompose(lease ->
                                lease != null
                                        ? CompletableFuture.completedFuture(lease)
                                        : findExpiringKey(client)));
    }

    CompletableFuture<List<@Nullable Write>> readAll(SimulatedClient client) {
        return writer.readAll(client, keys);
    }

    private CompletableFuture<@Nullable String> findExpiringKey(SimulatedClient client) {
        if (writer.hasWritesInFlight()) {
            return CompletableFuture.completedFuture("a write has no response");
        }
        return readAll(client)
                .thenApply(found ->
                        found.stream()
                                .filter(put -> put != null && put.lifetime.mustEnd())
                                .map(put -> "the key of " + put + " has not expired")
                                .findFirst()
                                .orElse(null));
    }

    /** Waits until a search finds no unfinished work, and fails the run if that takes too long. */
    CompletableFuture<?> await(Supplier<CompletableFuture<@Nullable String>> findPending) {
        return await(findPending, world.nowNanos() + FINISH_SECONDS * SECOND);
    }

    private CompletableFuture<?> await(
            Supplier<CompletableFuture<@Nullable String>> findPending, long endNanos) {
        return findPending
                .get()
                .exceptionally(failure -> "a read fails: " + failure)
                .thenCompose(pending -> {
                    if (pending == null) {
                        return CompletableFuture.completedFuture(null);
                    }
                    if (world.nowNanos() > endNanos) {
                        world.fail(FINISH_SECONDS + " s after the recovery, " + pending);
                    }
                    return delay(SECOND)
                            .thenCompose(_ -> await(findPending, endNanos).thenApply(_ -> null));
                });
    }
}
