package io.flaredb.server.readsnapshot;

import static io.flaredb.server.control.Coroutine.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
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
import java.util.function.BiConsumer;

/**
 * Sends the steps of the snapshot protocol to the stores that lead the regions of a range. A store
 * is addressed by a key of one of those regions. The methods that return no future must run in a
 * procedure.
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
    void locate(BiConsumer<Bytes, SnapshotStepResponse> onStore) {
        locate(new KeyRangeSet(), onStore);
    }

    private void locate(KeyRangeSet found, BiConsumer<Bytes, SnapshotStepResponse> onStore) {
        for (var gaps = found.gapsIn(range); !gaps.isEmpty(); gaps = found.gapsIn(range)) {
            Bytes key = gaps.getFirst().startInclusive();
            SnapshotStepResponse response = await("LOCATING", send(key, request(Step.STEP_LOCATE)));
            response.getRangesList().forEach(each -> found.add(rangeOf(each)));
            if (!found.contains(key)) {
                throw regionsChanged();
            }
            onStore.accept(key, response);
        }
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

    /** Renews a handle. Returns false if some region no longer has it. */
    boolean renew(long timestamp, SnapshotHandle handle) {
        var probe = request(Step.STEP_PROBE, timestamp, List.of(handle));
        try {
            for (var response : update(request(Step.STEP_RENEW, timestamp, List.of(handle)))) {
                // A leader that has restarted cannot know whether its followers have the handle.
                for (ScannedRange part : response.getUnpinnedList()) {
                    await(send(rangeOf(part).startInclusive(), probe));
                }
            }
            return true;
        } catch (SnapshotLostException _) {
            return false;
        }
    }

    void release(long timestamp, SnapshotHandle handle) {
        update(request(Step.STEP_RELEASE, timestamp, List.of(handle)));
    }

    /** Sends a step to all stores, and repeats it for the regions that changed meanwhile. */
    @CanIgnoreReturnValue
    private List<SnapshotStepResponse> update(SnapshotStepRequest.Builder step) {
        List<CompletableFuture<SnapshotStepResponse>> sent = new ArrayList<>();
        for (int round = 0; ; round++) {
            var responses = sent.stream().map(CompletableFuture::resultNow).toList();
            KeyRangeSet updated = new KeyRangeSet();
            responses.forEach(response ->
                    response.getRangesList().forEach(each -> updated.add(rangeOf(each))));
            if (updated.gapsIn(range).isEmpty()) {
                return responses;
            }
            if (round == MAX_UPDATE_ROUNDS) {
                throw regionsChanged();
            }
            locate(updated, (key, _) -> sent.add(send(key, step)));
            await(Futures.forEach(sent, each -> each));
        }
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
