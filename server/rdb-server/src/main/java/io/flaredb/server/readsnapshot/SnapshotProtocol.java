package io.flaredb.server.readsnapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.ScannedRange;
import io.flaredb.proto.kv.SnapshotStepRequest;
import io.flaredb.proto.kv.SnapshotStepRequest.Step;
import io.flaredb.proto.kv.SnapshotStepResponse;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;

/**
 * Sends the steps of the snapshot protocol to the stores that lead the regions of a range. A store
 * is addressed by a key of one of those regions. Never blocks. Thread-safe.
 */
final class SnapshotProtocol {
    /**
     * The timeout of the steps that cut, renew or release a snapshot. They take longer than the
     * other steps, because a store commits a log entry in each of its regions in the range.
     */
    static final Duration LOG_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(3);
    private static final int MAX_UPDATE_ROUNDS = 4;

    private final ClusterClient cluster;
    private final KeyRange range;

    SnapshotProtocol(ClusterClient cluster, KeyRange range) {
        this.cluster = cluster;
        this.range = range;
    }

    /**
     * Finds the stores one after another.
     *
     * @param onStore receives a key that selects the store, and the store's response
     */
    CompletableFuture<?> locate(BiConsumer<Bytes, SnapshotStepResponse> onStore) {
        return locate(new KeyRangeSet(), onStore);
    }

    private CompletableFuture<?> locate(
            KeyRangeSet found, BiConsumer<Bytes, SnapshotStepResponse> onStore) {
        List<KeyRange> gaps = found.gapsIn(range);
        if (gaps.isEmpty()) {
            return CompletableFuture.completedFuture(true);
        }
        Bytes key = gaps.getFirst().startInclusive();
        return send(key, request(Step.STEP_LOCATE))
                .thenCompose(response -> {
                    response.getRangesList().forEach(each -> found.add(rangeOf(each)));
                    if (!found.contains(key)) {
                        throw regionsChanged();
                    }
                    onStore.accept(key, response);
                    return locate(found, onStore);
                });
    }

    /** Throws unless the responses cover each key of the range exactly once. */
    void checkCoverage(List<SnapshotStepResponse> responses) {
        List<KeyRange> parts =
                responses.stream()
                        .flatMap(each -> each.getRangesList().stream())
                        .map(SnapshotProtocol::rangeOf)
                        .sorted(Comparator.comparing(KeyRange::startInclusive))
                        .toList();
        Bytes next = range.startInclusive();
        for (KeyRange part : parts) {
            if (!part.startInclusive().equals(next)) {
                throw regionsChanged();
            }
            next = KeyRangeSet.endOf(part);
        }
        if (!next.equals(KeyRangeSet.endOf(range))) {
            throw regionsChanged();
        }
    }

    /** Renews a handle. The result is false if some region no longer has it. */
    CompletableFuture<Boolean> renew(long timestamp, SnapshotHandle handle) {
        List<SnapshotStepResponse> responses = new CopyOnWriteArrayList<>();
        var renewal = request(Step.STEP_RENEW, timestamp, List.of(handle));
        var probe = request(Step.STEP_PROBE, timestamp, List.of(handle));
        return Futures.after(
                        update(renewal, responses, MAX_UPDATE_ROUNDS),
                        () -> probe(responses, probe))
                .exceptionallyCompose(failure ->
                        Futures.unwrap(failure) instanceof SnapshotLostException
                                ? CompletableFuture.completedFuture(false)
                                : CompletableFuture.failedFuture(failure));
    }

    /** A leader that has restarted cannot know whether its followers have the handle. */
    private CompletableFuture<Boolean> probe(
            List<SnapshotStepResponse> responses, SnapshotStepRequest.Builder probe) {
        CompletableFuture<?> done = CompletableFuture.completedFuture(true);
        for (SnapshotStepResponse response : responses) {
            for (ScannedRange part : response.getUnpinnedList()) {
                done = Futures.after(done, () -> send(rangeOf(part).startInclusive(), probe));
            }
        }
        return Futures.thenReturn(done, true);
    }

    CompletableFuture<?> release(long timestamp, SnapshotHandle handle) {
        return update(
                request(Step.STEP_RELEASE, timestamp, List.of(handle)),
                new CopyOnWriteArrayList<>(),
                MAX_UPDATE_ROUNDS);
    }

    /** Repeats an update for the regions that changed while it ran. */
    private CompletableFuture<?> update(
            SnapshotStepRequest.Builder step, List<SnapshotStepResponse> responses, int rounds) {
        KeyRangeSet updated = new KeyRangeSet();
        responses.forEach(
                response -> response.getRangesList().forEach(each -> updated.add(rangeOf(each))));
        if (updated.gapsIn(range).isEmpty()) {
            return CompletableFuture.completedFuture(true);
        }
        if (rounds == 0) {
            throw regionsChanged();
        }
        List<CompletableFuture<?>> sent = new ArrayList<>();
        var located =
                locate(updated, (key, _) -> sent.add(send(key, step).thenAccept(responses::add)));
        var received = Futures.after(located, () -> Futures.forEach(sent, each -> each));
        return Futures.after(received, () -> update(step, responses, rounds - 1));
    }

    CompletableFuture<SnapshotStepResponse> send(Bytes key, SnapshotStepRequest.Builder request) {
        Duration timeout =
                switch (request.getStep()) {
                    case STEP_CUT, STEP_RENEW, STEP_RELEASE -> LOG_TIMEOUT;
                    default -> STEP_TIMEOUT;
                };
        return cluster.sendByKey(
                KvMethod.SNAPSHOT_STEP,
                request.setKey(ByteStrings.toProto(key)).setRange(toProto(range)).build(),
                Deadline.after(timeout));
    }

    CompletableFuture<Long> timestamp() {
        return cluster.timestamps(1, Deadline.after(STEP_TIMEOUT)).thenApply(TimestampRange::first);
    }

    static SnapshotStepRequest.Builder request(Step step) {
        return request(step, 0, List.of());
    }

    static SnapshotStepRequest.Builder request(
            Step step, long timestamp, Collection<SnapshotHandle> handles) {
        var request = SnapshotStepRequest.newBuilder().setStep(step).setTimestamp(timestamp);
        for (SnapshotHandle each : handles) {
            request.addHandlesBuilder()
                    .setOwner(each.owner())
                    .setId(each.id())
                    .setLifetimeMs(each.lifetimeMillis())
                    .setPrivileged(each.privileged());
        }
        return request;
    }

    static KeyRange rangeOf(ScannedRange range) {
        return ByteStrings.toRange(range.getStartKey(), range.getEndKey());
    }

    static ScannedRange toProto(KeyRange range) {
        return ScannedRange.newBuilder()
                .setStartKey(ByteStrings.toProto(range.startInclusive()))
                .setEndKey(ByteStrings.toProto(range.endExclusive()))
                .build();
    }

    /** Names no key, because the message reaches users who may not read it. */
    private static RuntimeException regionsChanged() {
        return new ChangeRejectedException(
                "a region is changing its leader or its range, or cannot log", null);
    }
}
