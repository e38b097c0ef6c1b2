package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasDelete;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.NoExpiry;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Reads and writes CAS keys with every kind of request and expiry, and records the results. */
final class KeyActions {
    private static final long READ_TIMEOUT_NANOS = 5 * SECOND;

    /**
     * A write of unknown outcome could explain any later loss of its key, so writes never give up.
     */
    private static final long WRITE_TIMEOUT_NANOS = 1_000 * SECOND;

    private enum Expiry {
        NONE,
        KEEP,
        TTL,
        TTL_IF_CREATED,
        LEASE
    }

    /**
     * The response to a write.
     *
     * @param versions those that the writes have created, if the response has them
     */
    private record Outcome(boolean applied, boolean leaseEnded, List<Long> versions) {}

    private final SimulatedCluster cluster;
    private final SimulatedProcess process;
    private final World world;
    private final List<KeyHistory> keys;
    private final LeaseActions leases;
    private final List<Expiry> expiries;
    private final double deleteShare;
    private final double stallingShare;
    private final long maxValueBytes;
    private int lastValue;
    private int writesInFlight;
    private @Nullable LeaseHistory focus;
    private long focusEndNanos;

    KeyActions(
            SimulatedCluster cluster,
            SimulatedProcess process,
            List<KeyHistory> keys,
            LeaseActions leases,
            boolean prefersLeases) {
        this.cluster = cluster;
        this.process = process;
        this.world = process.world();
        this.keys = keys;
        this.leases = leases;
        this.expiries = new ArrayList<>(world.pickSome(List.of(Expiry.values())));
        if (prefersLeases) {
            expiries.addAll(Collections.nCopies(3, Expiry.LEASE));
        }
        this.deleteShare = world.pick(List.of(0.0, 0.1, 0.4));
        this.stallingShare = world.pick(List.of(0.0, 0.1, 0.5));
        this.maxValueBytes = prefersLeases ? 9 : world.pick(List.of(9L, 3_000L, 40_000L));
    }

    /** Makes the next writes prefer a lease and its keys. */
    void focusOn(LeaseHistory lease) {
        focus = lease;
        focusEndNanos = world.nowNanos() + 10 * MILLISECOND;
    }

    private @Nullable LeaseHistory chooseFocus() {
        return world.nowNanos() < focusEndNanos && world.chance(0.5) ? focus : null;
    }

    private List<KeyHistory> candidateKeys() {
        LeaseHistory lease = chooseFocus();
        List<KeyHistory> attached =
                keys.stream().filter(key -> lease != null && key.mayBeAttachedTo(lease)).toList();
        return attached.isEmpty() ? keys : attached;
    }

    /** Reads a key, and returns the put that has created its version, or null. */
    CompletableFuture<@Nullable Write> read(SimulatedClient client, KeyHistory key) {
        long sentNanos = world.nowNanos();
        var request = CasGetRequest.newBuilder().setKey(key.bytes()).build();
        return client.execute(KvMethod.CAS_GET, request, Bytes.utf8(key.name), READ_TIMEOUT_NANOS)
                .thenApply(response -> {
                    process.trace("get " + key + ": version " + response.getVersion());
                    return key.onRead(sentNanos, response);
                });
    }

    CompletableFuture<?> put(SimulatedClient client) {
        KeyHistory key = world.pick(candidateKeys());
        return world.chance(deleteShare / 2)
                ? swap(client, newDeletion(key, Write.ANY))
                : put(client, newPut(key, Write.ANY, null));
    }

    private CompletableFuture<?> put(SimulatedClient client, Write write) {
        KeyHistory key = write.key;
        var request =
                CasPutRequest.newBuilder()
                        .setKey(key.bytes())
                        .setValue(Objects.requireNonNull(write.value))
                        .setExpiry(Objects.requireNonNull(write.expiry))
                        .build();
        return send(
                client,
                KvMethod.CAS_PUT,
                request,
                List.of(write),
                response ->
                        new Outcome(
                                !response.hasLeaseEnded(),
                                response.hasLeaseEnded(),
                                List.of(response.getVersion())));
    }

    CompletableFuture<?> swap(SimulatedClient client) {
        KeyHistory key = world.pick(candidateKeys());
        return read(client, key).thenCompose(current -> swap(client, newWrite(key, current)));
    }

    private CompletableFuture<?> swap(SimulatedClient client, Write write) {
        Function<CompareAndSwapResponse, Outcome> outcome =
                response ->
                        new Outcome(
                                response.hasSwapped(),
                                response.hasLeaseEnded(),
                                List.of(response.getSwapped().getVersion()));
        if (write.value == null) {
            var delete =
                    CompareAndDeleteRequest.newBuilder()
                            .setKey(write.key.bytes())
                            .setExpectedVersion(Math.max(0, write.expectedVersion))
                            .setAnyVersion(write.expectedVersion == Write.ANY)
                            .build();
            return send(client, KvMethod.COMPARE_AND_DELETE, delete, List.of(write), outcome);
        }
        var swap =
                CompareAndSwapRequest.newBuilder()
                        .setKey(write.key.bytes())
                        .setExpectedVersion(write.expectedVersion)
                        .setValue(write.value);
        if (write.expiry != null) {
            swap.setExpiry(write.expiry);
        }
        return send(client, KvMethod.COMPARE_AND_SWAP, swap.build(), List.of(write), outcome);
    }

    CompletableFuture<?> batch(SimulatedClient client) {
        return newWrites(client)
                .thenCompose(writes ->
                        send(
                                client,
                                KvMethod.CAS_BATCH,
                                CasBatchRequest.newBuilder()
                                        .addAllOperations(toOperations(writes))
                                        .build(),
                                writes,
                                response ->
                                        new Outcome(
                                                response.hasSwapped(),
                                                response.hasLeaseEnded(),
                                                response.getSwapped().getVersionsList())));
    }

    /** Attaches a few keys to a lease. */
    CompletableFuture<?> attach(SimulatedClient client, LeaseHistory lease) {
        return CompletableFuture.allOf(
                world.pickSome(keys).stream()
                        .limit(3)
                        .map(key -> put(client, newPut(key, Write.ANY, null, Expiry.LEASE, lease)))
                        .toArray(CompletableFuture<?>[]::new));
    }

    /** The response to a commit has no versions, so a read follows. */
    CompletableFuture<?> commit(SimulatedClient client) {
        return newWrites(client)
                .thenCompose(writes ->
                        send(
                                        client,
                                        KvMethod.COMMIT,
                                        CommitRequest.newBuilder()
                                                .addAllOperations(toOperations(writes))
                                                .build(),
                                        writes,
                                        response ->
                                                new Outcome(
                                                        response.hasTimestamp(),
                                                        response.hasLeaseEnded(),
                                                        List.of()))
                                .thenCompose(_ ->
                                        readAll(
                                                client,
                                                writes.stream().map(write -> write.key).toList())));
    }

    /** Deletes the keys that start like a key, as far as they are in the region of the first. */
    CompletableFuture<?> deleteRange(SimulatedClient client) {
        String name = world.pick(keys).name;
        String prefix = name.substring(0, name.length() - 1);
        KeyRange range = new KeyRange(Bytes.utf8(prefix), Bytes.utf8(prefix + "~"));
        List<Write> writes =
                keys.stream()
                        .filter(key -> key.isIn(range))
                        .map(key -> newDeletion(key, Write.ANY))
                        .toList();
        var request =
                DeleteRangeRequest.newBuilder()
                        .setStartKey(ByteString.copyFromUtf8(prefix))
                        .setEndKey(ByteString.copyFromUtf8(prefix + "~"))
                        .build();
        return send(
                client,
                KvMethod.CAS_DELETE_RANGE,
                request,
                writes,
                _ -> new Outcome(true, false, List.of()));
    }

    CompletableFuture<List<@Nullable Write>> readAll(
            SimulatedClient client, List<KeyHistory> chosen) {
        var reads = chosen.stream().map(key -> read(client, key)).toList();
        return CompletableFuture.allOf(reads.toArray(CompletableFuture<?>[]::new))
                .thenApply(_ -> reads.stream().map(CompletableFuture::join).toList());
    }

    /** Returns conditional or unconditional writes of a few keys, in key order. */
    private CompletableFuture<List<Write>> newWrites(SimulatedClient client) {
        List<KeyHistory> chosen =
                world.pickSome(candidateKeys()).stream()
                        .sorted(Comparator.comparing(key -> key.name))
                        .toList();
        if (world.chance(0.5)) {
            return CompletableFuture.completedFuture(
                    chosen.stream()
                            .map(key ->
                                    world.chance(deleteShare)
                                            ? newDeletion(key, Write.ANY)
                                            : newPut(key, Write.ANY, null))
                            .toList());
        }
        return readAll(client, chosen)
                .thenApply(current ->
                        IntStream.range(0, chosen.size())
                                .mapToObj(i -> newWrite(chosen.get(i), current.get(i)))
                                .toList());
    }

    private Write newWrite(KeyHistory key, @Nullable Write current) {
        if (current == null) {
            return newPut(key, 0, Write.Lifetime.PERMANENT);
        }
        return world.chance(deleteShare)
                ? newDeletion(key, current.version)
                : newPut(key, current.version, current.lifetime);
    }

    private Write newDeletion(KeyHistory key, long expectedVersion) {
        return new Write(
                key, world.nowNanos(), expectedVersion, null, Write.Lifetime.PERMANENT, null);
    }

    /** Creates a put. It can keep the lifetime of the expected version, if there is one. */
    private Write newPut(KeyHistory key, long expectedVersion, Write.@Nullable Lifetime kept) {
        LeaseHistory focused = chooseFocus();
        return newPut(
                key,
                expectedVersion,
                kept,
                world.pick(expiries),
                focused == null ? leases.choose() : focused);
    }

    private Write newPut(
            KeyHistory key,
            long expectedVersion,
            Write.@Nullable Lifetime kept,
            Expiry kind,
            @Nullable LeaseHistory lease) {
        ExpiryChange expiry =
                ExpiryChange.newBuilder().setNone(NoExpiry.getDefaultInstance()).build();
        Write.Lifetime lifetime = Write.Lifetime.PERMANENT;
        if (kind == Expiry.KEEP && kept != null) {
            expiry = null;
            lifetime = kept;
        } else if (kind == Expiry.TTL) {
            expiry = ExpiryChange.newBuilder().setTtlMs(world.between(1, 5_000)).build();
            lifetime =
                    new Write.Lifetime(
                            world.nowNanos() + (expiry.getTtlMs() - 1) * MILLISECOND, null);
        } else if (kind == Expiry.TTL_IF_CREATED && kept != null) {
            long ttlMs = world.between(1, 5_000);
            expiry = ExpiryChange.newBuilder().setTtlMsIfCreated(ttlMs).build();
            lifetime =
                    expectedVersion != 0
                            ? kept
                            : new Write.Lifetime(
                                    world.nowNanos() + (ttlMs - 1) * MILLISECOND, null);
        } else if (kind == Expiry.LEASE && lease != null) {
            expiry =
                    ExpiryChange.newBuilder()
                            .setLeaseId(ByteString.copyFrom(lease.id.unsafeArray()))
                            .build();
            lifetime = new Write.Lifetime(Long.MAX_VALUE, lease);
        }
        String value = "v" + ++lastValue + " ".repeat((int) world.between(8, maxValueBytes));
        return new Write(
                key,
                world.nowNanos(),
                expectedVersion,
                ByteString.copyFromUtf8(value),
                lifetime,
                expiry);
    }

    private static List<CasOperation> toOperations(List<Write> writes) {
        return writes.stream().map(KeyActions::toOperation).toList();
    }

    private static CasOperation toOperation(Write write) {
        var operation = CasOperation.newBuilder().setKey(write.key.bytes());
        if (write.expiry != null) {
            operation.setExpiry(write.expiry);
        }
        CasDelete delete = CasDelete.getDefaultInstance();
        if (write.expectedVersion == Write.ANY) {
            return (write.value == null
                            ? operation.setRemove(delete)
                            : operation.setPut(write.value))
                    .build();
        }
        operation.setExpectedVersion(write.expectedVersion);
        return (write.value == null ? operation.setDelete(delete) : operation.setSwap(write.value))
                .build();
    }

    /**
     * Sends writes until they have a response, but waits only a few seconds for it. Some come from
     * a client that stalls after a timeout, so that no retry fences their delayed attempt.
     */
    private <Q, R> CompletableFuture<?> send(
            SimulatedClient client,
            KvMethod<Q, R> method,
            Q request,
            List<Write> writes,
            Function<R, Outcome> toOutcome) {
        writes.forEach(write -> write.key.onSent(write));
        process.trace("sends " + writes);
        Bytes first = Bytes.utf8(writes.getFirst().key.name);
        SimulatedClient sender = client;
        if (world.chance(stallingShare)) {
            sender = new SimulatedClient(cluster, process);
            sender.setStallAfterTimeout(world.between(2 * SECOND, 15 * SECOND));
        }
        CompletableFuture<Void> finished = new CompletableFuture<>();
        process.after(world.between(SECOND / 5, 3 * SECOND), () -> finished.complete(null));
        writesInFlight++;
        sender.execute(method, request, first, WRITE_TIMEOUT_NANOS)
                .thenAccept(response -> record(writes, toOutcome.apply(response)))
                .whenComplete((_, failure) -> {
                    if (failure != null) {
                        world.fail(writes + " failed", failure);
                    }
                    writesInFlight--;
                    finished.complete(null);
                });
        return finished;
    }

    boolean hasWritesInFlight() {
        return writesInFlight > 0;
    }

    private void record(List<Write> writes, Outcome outcome) {
        process.trace(writes + ": " + outcome);
        for (int i = 0; i < writes.size(); i++) {
            Write write = writes.get(i);
            if (outcome.applied()) {
                write.key.onAcknowledged(
                        write, outcome.versions().isEmpty() ? 0 : outcome.versions().get(i));
            } else {
                write.key.onRejected(write);
            }
        }
        if (outcome.leaseEnded()) {
            world.reached("write rejected by an ended lease");
            List<LeaseHistory> ended =
                    writes.stream()
                            .map(Write::attachedLease)
                            .filter(Objects::nonNull)
                            .filter(LeaseHistory::mayHaveEnded)
                            .distinct()
                            .toList();
            if (ended.isEmpty()) {
                world.fail(writes + " were rejected, but none of their leases has ended");
            } else if (ended.size() == 1) {
                ended.getFirst().onEnded("the rejection of " + writes);
            }
        }
    }
}
