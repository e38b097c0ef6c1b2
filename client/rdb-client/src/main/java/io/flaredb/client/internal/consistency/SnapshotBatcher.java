package io.flaredb.client.internal.consistency;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Lets the concurrent readers of a range share one snapshot, because a user may have only a few.
 *
 * <p>It opens one snapshot at a time for each user and range. Readers that arrive meanwhile share
 * the next one, because the current one may have been cut before their calls began. The in-flight
 * limits of the callers bound the queues. Thread-safe.
 */
public final class SnapshotBatcher {
    private record Scope(RegionContext user, KeyRange range) {}

    private record WaitingReader(CompletableFuture<SharedSnapshot> snapshot, Deadline deadline) {}

    private final Timer timer;

    /** The scopes whose snapshot is being opened, each with the readers of the next one. */
    @GuardedBy("this")
    private final Map<Scope, List<WaitingReader>> queues = new HashMap<>();

    public SnapshotBatcher(Timer timer) {
        this.timer = timer;
    }

    /** Returns a snapshot that is cut after this call. The caller must release it exactly once. */
    CompletableFuture<SharedSnapshot> open(
            KvSender kv, RegionContext user, KeyRange range, Deadline deadline) {
        Scope scope = new Scope(user, range);
        var reader = new WaitingReader(new CompletableFuture<>(), deadline);
        timer.poll(
                reader.snapshot(),
                deadline.remainingNanos(),
                deadline::remainingNanos,
                () -> reader.snapshot().completeExceptionally(timedOut(deadline)));
        if (enqueue(scope, reader)) {
            openNext(kv, scope);
        }
        return reader.snapshot();
    }

    /** Returns true if no snapshot of the scope is being opened. */
    private synchronized boolean enqueue(Scope scope, WaitingReader reader) {
        boolean isIdle = !queues.containsKey(scope);
        queues.computeIfAbsent(scope, _ -> new ArrayList<>()).add(reader);
        return isIdle;
    }

    /** Takes the readers that are still waiting. Without any, the scope becomes idle. */
    private synchronized List<WaitingReader> takeBatch(Scope scope) {
        List<WaitingReader> batch = Objects.requireNonNull(queues.remove(scope));
        batch.removeIf(reader -> reader.snapshot().isDone());
        if (!batch.isEmpty()) {
            queues.put(scope, new ArrayList<>());
        }
        return batch;
    }

    private void openNext(KvSender kv, Scope scope) {
        List<WaitingReader> batch = takeBatch(scope);
        if (batch.isEmpty()) {
            return;
        }
        long longestNanos =
                batch.stream()
                        .mapToLong(each -> each.deadline().remainingNanos())
                        .reduce(0, Math::max);
        Deadline deadline = Deadline.after(Duration.ofNanos(longestNanos));
        Futures.started(() -> SharedSnapshot.open(kv, timer, scope.range(), batch.size(), deadline))
                .whenComplete((snapshot, failure) -> {
                    openNext(kv, scope);
                    batch.forEach(reader -> complete(reader, snapshot, failure));
                });
    }

    private static void complete(
            WaitingReader reader, SharedSnapshot snapshot, @Nullable Throwable failure) {
        if (failure != null) {
            reader.snapshot().completeExceptionally(failure);
        } else if (!reader.snapshot().complete(snapshot)) {
            var _ = snapshot.release();
        }
    }

    private static UnavailableException timedOut(Deadline deadline) {
        return new UnavailableException(
                "the snapshot is waiting for all regions and the placement driver"
                        + deadline.timeoutSuffix());
    }
}
