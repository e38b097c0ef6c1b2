package io.flaredb.server.readsnapshot;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.SnapshotStepRequest;
import io.flaredb.proto.kv.SnapshotStepRequest.Step;
import io.flaredb.proto.kv.SnapshotStepResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Sends the steps of the snapshot protocol to all regions. The methods block, and throw a {@link
 * CompletionException} if a region or the PD fails. Thread-safe.
 */
final class SnapshotProtocol {
    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(3);

    /**
     * Reached only if all leaders respond, but a region cannot commit or the PD has just failed.
     */
    private static final Duration MAX_PAUSE = Duration.ofSeconds(2);

    private static final Duration EXTEND_INTERVAL = WriteHold.TIMEOUT.dividedBy(5);

    private final Supplier<ClusterClient> cluster;

    /**
     * The start keys that earlier steps have found. They only allow requests to run in parallel.
     */
    private final Set<ByteString> knownStarts = ConcurrentHashMap.newKeySet();

    private final AtomicInteger failedCuts = new AtomicInteger();

    SnapshotProtocol(Supplier<ClusterClient> cluster) {
        this.cluster = cluster;
    }

    /** Checks that the PD and all regions are available, without pausing writes. */
    PreparedCut prepare() {
        long attempt = timestamp(Deadline.after(STEP_TIMEOUT)).join();
        var request = request(Step.STEP_PREPARE, attempt, List.of()).toBuilder();
        return new PreparedCut(sendToAllRegions(request.setFailedCuts(failedCuts.get()).build()));
    }

    /** Renews a handle. Returns false if some region no longer has it. */
    boolean renew(long timestamp, SnapshotHandle handle) {
        sendToAllRegions(request(Step.STEP_RENEW, timestamp, List.of(handle)));
        try {
            // A leader that has restarted cannot know whether its followers have the handle.
            sendToAllRegions(request(Step.STEP_PROBE, timestamp, List.of(handle)));
            return true;
        } catch (CompletionException e) {
            if (e.getCause() instanceof SnapshotLostException) {
                return false;
            }
            throw e;
        }
    }

    void release(long timestamp, SnapshotHandle handle) {
        sendToAllRegions(request(Step.STEP_RELEASE, timestamp, List.of(handle)));
    }

    /** One attempt to cut regions that cover the key space. */
    final class PreparedCut {
        private final Map<ByteString, Long> holdIds;

        private PreparedCut(Map<ByteString, Long> holdIds) {
            this.holdIds = holdIds;
        }

        /** Pauses writes, pins all regions, resumes writes and returns the snapshot's timestamp. */
        long execute(List<SnapshotHandle> handles) {
            Deadline deadline = Deadline.after(MAX_PAUSE);
            AtomicBoolean resuming = new AtomicBoolean();
            keepExtending(resuming, deadline);
            long timestamp = 0;
            try {
                broadcast(request(Step.STEP_HOLD), deadline).join();
                timestamp = timestamp(deadline).join();
                broadcast(request(Step.STEP_CUT, timestamp, handles), deadline).join();
                resuming.set(true);
                broadcast(request(Step.STEP_RESUME), deadline.renewed()).join();
                failedCuts.set(0);
                return timestamp;
            } catch (RuntimeException e) {
                resuming.set(true);
                failedCuts.incrementAndGet();
                abort(timestamp);
                throw e;
            }
        }

        /**
         * Waits for all leaders in each round, so that every hold times out if one leader fails.
         */
        private void keepExtending(AtomicBoolean resuming, Deadline deadline) {
            CompletableFuture.delayedExecutor(
                            EXTEND_INTERVAL.toNanos(),
                            TimeUnit.NANOSECONDS,
                            Thread::startVirtualThread)
                    .execute(() -> {
                        if (!resuming.get() && !deadline.isExpired()) {
                            var _ =
                                    broadcast(request(Step.STEP_EXTEND), deadline)
                                            .thenRun(() -> keepExtending(resuming, deadline));
                        }
                    });
        }

        /** Does not wait, because holds and pins also end by themselves. */
        private void abort(long timestamp) {
            Deadline deadline = Deadline.after(STEP_TIMEOUT);
            var _ = broadcast(request(Step.STEP_RESUME), deadline);
            if (timestamp != 0) {
                var everyHandle = new SnapshotHandle("", 0, 0, false);
                var _ =
                        broadcast(
                                request(Step.STEP_RELEASE, timestamp, List.of(everyHandle)),
                                deadline);
            }
        }

        private CompletableFuture<Void> broadcast(SnapshotStepRequest request, Deadline deadline) {
            return CompletableFuture.allOf(
                    holdIds.entrySet().stream()
                            .map(hold ->
                                    send(
                                            request.toBuilder().setHoldId(hold.getValue()).build(),
                                            hold.getKey(),
                                            deadline))
                            .toArray(CompletableFuture<?>[]::new));
        }
    }

    /** Follows the regions' end keys through the key space. Returns the hold IDs by start key. */
    @CanIgnoreReturnValue
    private Map<ByteString, Long> sendToAllRegions(SnapshotStepRequest request) {
        Function<ByteString, CompletableFuture<SnapshotStepResponse>> sender =
                key -> send(request, key, Deadline.after(STEP_TIMEOUT));
        Map<ByteString, CompletableFuture<SnapshotStepResponse>> sent = new HashMap<>();
        knownStarts.forEach(key -> sent.put(key, sender.apply(key)));
        Map<ByteString, Long> holdIds = new HashMap<>();
        ByteString start = ByteString.EMPTY;
        do {
            knownStarts.add(start);
            SnapshotStepResponse response = sent.computeIfAbsent(start, sender).join();
            holdIds.put(start, response.getHoldId());
            start = nextStart(start, response.getEndKey());
        } while (!start.isEmpty());
        knownStarts.retainAll(holdIds.keySet());
        return holdIds;
    }

    /** Responses are cached, so an end key that does not advance would be followed forever. */
    private static ByteString nextStart(ByteString start, ByteString end) {
        if (!end.isEmpty()
                && ByteString.unsignedLexicographicalComparator().compare(end, start) <= 0) {
            // Names no key, because the message reaches users who may not read it.
            throw new CompletionException(
                    new IllegalStateException(
                            "a region reported an end key that is not after the requested key"));
        }
        return end;
    }

    private CompletableFuture<SnapshotStepResponse> send(
            SnapshotStepRequest request, ByteString key, Deadline deadline) {
        return cluster.get()
                .sendByKey(
                        KvMethod.SNAPSHOT_STEP, request.toBuilder().setKey(key).build(), deadline);
    }

    private CompletableFuture<Long> timestamp(Deadline deadline) {
        return cluster.get().timestamps(1, deadline).thenApply(TimestampRange::first);
    }

    private static SnapshotStepRequest request(Step step) {
        return request(step, 0, List.of());
    }

    private static SnapshotStepRequest request(
            Step step, long timestamp, List<SnapshotHandle> handles) {
        var request = SnapshotStepRequest.newBuilder().setStep(step).setTimestamp(timestamp);
        for (SnapshotHandle each : handles) {
            request.addHandlesBuilder()
                    .setOwner(each.owner())
                    .setId(each.id())
                    .setLifetimeMs(each.lifetimeMillis())
                    .setPrivileged(each.privileged());
        }
        return request.build();
    }
}
