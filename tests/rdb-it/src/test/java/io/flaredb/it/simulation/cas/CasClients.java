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

    private interface Operation {
        CompletableFuture<?> run(SimulatedClient client);
    }

    final SimulatedProcess process;
    final List<KeyHistory> keys = new ArrayList<>();
    private final World world;
    private final LeaseActions leases;
    private final KeyActions writer;
    private final List<Operation> operations = new ArrayList<>();
    private final long maxBurst;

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
        for (String letter : world.pickSome(letters)) {
            for (long i = world.between(1, 4); i > 0; i--) {
                keys.add(new KeyHistory(world, letter + "/" + name + i));
            }
        }
        this.leases = new LeaseActions(process, letters);
        this.writer = new KeyActions(cluster, process, keys, leases, prefersLeases);
        this.maxBurst = world.between(2, 6);
        List<Operation> writes =
                world.pickSome(List.of(writer::put, writer::swap, writer::batch, writer::commit));
        for (int i = 0; i < (prefersLeases ? 6 : 16); i++) {
            operations.add(world.pick(writes));
        }
        operations.add(leases::grant);
        operations.add(leases::grant);
        operations.add(client -> writer.read(client, world.pick(keys)));
        operations.addAll(
                world.pickSome(
                        List.of(
                                leases::read,
                                this::listKeys,
                                writer::deleteRange,
                                leases::findExpiring)));
        operations.addAll(Collections.nCopies(world.random().nextInt(5), leases::renew));
        operations.addAll(Collections.nCopies(world.random().nextInt(3), this::revoke));
    }

    /** Runs a few operations at once, so that they share log entries and overtake each other. */
    public CompletableFuture<?> runOperations(SimulatedClient client) {
        return CompletableFuture.allOf(
                Stream.generate(() ->
                                world.pick(operations)
                                        .run(client)
                                        .whenComplete((unused, failure) -> checkFailure(failure)))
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

    /** The next check of the lease would soon delete a key that is left behind, so reads follow. */
    private CompletableFuture<?> revoke(SimulatedClient client) {
        LeaseHistory lease = leases.choose();
        return lease == null
                ? leases.grant(client)
                : leases.revoke(client, lease)
                        .thenCompose(unused -> readUnsettled(client, lease, 12));
    }

    /** Reads the keys that a lease may have, and repeats that for writes of unknown outcome. */
    private CompletableFuture<?> readUnsettled(
            SimulatedClient client, LeaseHistory lease, int rounds) {
        List<KeyHistory> attached =
                keys.stream().filter(key -> key.mayBeAttachedTo(lease)).toList();
        if (rounds > 0 && attached.stream().anyMatch(key -> key.hasUnknownPutWith(lease))) {
            process.after(
                    300 * MILLISECOND,
                    () ->
                            readUnsettled(client, lease, rounds - 1)
                                    .whenComplete((unused, failure) -> checkFailure(failure)));
        }
        return writer.readAll(client, attached);
    }

    /** Waits until every lease and key that must expire is gone. Call it after the faults. */
    public CompletableFuture<?> awaitExpiry(SimulatedClient client) {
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
                    CompletableFuture<Void> delay = new CompletableFuture<>();
                    process.after(SECOND, () -> delay.complete(null));
                    return delay.thenCompose(
                            unused -> await(findPending, endNanos).thenApply(unused2 -> null));
                });
    }
}
