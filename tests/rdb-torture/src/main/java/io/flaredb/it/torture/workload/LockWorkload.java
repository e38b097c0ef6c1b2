package io.flaredb.it.torture.workload;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.FencingAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/** Contends for locks, makes guarded writes under them, and audits the results. Thread-safe. */
final class LockWorkload {
    private static final int LOCKS = 2;
    private static final Duration TTL = Duration.ofSeconds(2);
    private static final int MAX_WAIT_MILLIS = 4_000;
    private static final int MAX_WRITES_PER_HOLD = 3;
    private static final Duration MAX_PAUSE = Duration.ofSeconds(10);
    private static final Duration PAUSED_WRITE_INTERVAL = Duration.ofMillis(200);

    /** A lock and the key that it protects, which is in the same region. */
    private record Lock(Bytes name, WorkloadKey resource, FencingAudit audit) {}

    private final List<Lock> locks;
    private final OperationExecutor executor;
    private final ProblemLog problems;

    LockWorkload(int regions, OperationExecutor executor, ProblemLog problems) {
        this.executor = executor;
        this.problems = problems;
        this.locks =
                IntStream.range(0, LOCKS).mapToObj(i -> newLock(i, i % regions, problems)).toList();
    }

    private static Lock newLock(int number, int region, ProblemLog problems) {
        String name = KeyPool.keyOf(region, "lock" + number);
        return new Lock(
                Bytes.utf8(name),
                new WorkloadKey(KeyPool.keyOf(region, "guarded" + number), region),
                new FencingAudit(name, problems));
    }

    /** Acquires a lock, writes and releases it. Sometimes writes once more after the release. */
    void step(FlareDb db, RandomGenerator random) {
        Lock lock = locks.get(random.nextInt(LOCKS));
        Optional<HeldLock> acquired =
                acquire(db, lock, Duration.ofMillis(random.nextInt(MAX_WAIT_MILLIS)));
        if (acquired.isEmpty()) {
            return;
        }
        try (HeldLock held = acquired.get()) {
            for (int i = random.nextInt(MAX_WRITES_PER_HOLD); i > 0; i--) {
                guardedWrite(db, lock, held);
            }
        }
        if (random.nextInt(4) == 0) {
            guardedWrite(db, lock, acquired.get());
        }
    }

    /**
     * Acts as a holder whose process has paused: its renewals stop, because its own client is
     * closed, and it keeps writing until after the next holder has acquired the lock.
     */
    void pausedHolderStep(Supplier<FlareDb> connector, FlareDb writer, RandomGenerator random) {
        Lock lock = locks.get(random.nextInt(LOCKS));
        Optional<HeldLock> acquired;
        try (FlareDb own = connector.get()) {
            acquired = acquire(own, lock, Duration.ofMillis(MAX_WAIT_MILLIS));
        }
        if (acquired.isEmpty()) {
            return;
        }
        long deadline = executor.nanos() + MAX_PAUSE.toNanos();
        boolean superseded = false;
        while (!superseded && executor.nanos() < deadline) {
            Pacer.sleep(PAUSED_WRITE_INTERVAL);
            superseded = lock.audit.highestToken() > acquired.get().token();
            guardedWrite(writer, lock, acquired.get());
        }
    }

    /**
     * Acquires a lock through one node, and renews and releases it through others. Some calls end
     * while they wait, and some holders disappear.
     */
    void grpcStep(List<ManagedChannel> nodes, RandomGenerator random) {
        Lock lock = locks.get(random.nextInt(LOCKS));
        Supplier<FlareLockGrpc.FlareLockBlockingStub> anyNode =
                () ->
                        FlareLockGrpc.newBlockingStub(nodes.get(random.nextInt(nodes.size())))
                                .withDeadlineAfter(
                                        Duration.ofMillis(random.nextInt(2 * MAX_WAIT_MILLIS)));
        var request =
                AcquireLockRequest.newBuilder()
                        .setName(ByteString.copyFrom(lock.name.toByteArray()))
                        .setTtlMs((int) TTL.toMillis())
                        .setTimeoutMs(random.nextInt(MAX_WAIT_MILLIS));
        try {
            long highestBefore = lock.audit.highestToken();
            AcquireLockResponse held = anyNode.get().acquire(request.build());
            if (!held.hasLock()) {
                return;
            }
            lock.audit.recordAcquired(highestBefore, held.getToken());
            highestBefore = lock.audit.highestToken();
            if (anyNode.get().renew(held.getLock()).getHeld()) {
                lock.audit.recordHeld(highestBefore, held.getToken());
            }
            if (random.nextInt(8) != 0) {
                anyNode.get().release(held.getLock());
            }
        } catch (StatusRuntimeException e) {
            ThreadDiagnostics.recordError(e);
        }
    }

    private Optional<HeldLock> acquire(FlareDb db, Lock lock, Duration timeout) {
        long highestBefore = lock.audit.highestToken();
        if (executor.attempt(Kind.LOCK_ACQUIRE, () -> tryAcquire(db, lock, timeout))
                instanceof Result.Completed<Optional<HeldLock>>(var acquired)) {
            acquired.ifPresent(held -> lock.audit.recordAcquired(highestBefore, held.token()));
            return acquired;
        }
        return Optional.empty();
    }

    private static Optional<HeldLock> tryAcquire(FlareDb db, Lock lock, Duration timeout) {
        try {
            return db.recipes().lock(lock.name, TTL).tryAcquire(timeout);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for " + lock.name, e);
        }
    }

    private void guardedWrite(FlareDb db, Lock lock, HeldLock held) {
        long highestBefore = lock.audit.highestToken();
        if (held.isHeld()) {
            lock.audit.recordHeld(highestBefore, held.token());
        }
        Bytes key = lock.resource.bytes();
        List<CasOperation> operations =
                List.of(
                        held.guard(),
                        CasOperation.put(key, Bytes.utf8(Long.toString(held.token()))));
        if (executor.executeBatch(List.of(lock.resource), () -> db.cas().batch(operations))
                instanceof Result.Completed<CasBatchResult>(var result)) {
            switch (result) {
                case CasBatchResult.Swapped(var versions) ->
                        lock.audit.recordWritten(
                                highestBefore, held.token(), versions.getOrDefault(key, 0L));
                case CasBatchResult.Conflict _ ->
                        lock.audit.recordFenced(held.token(), held.isHeld());
            }
        }
    }

    /** Checks that no former holder or waiter blocks a lock. Call it after the last step. */
    void checkAvailable(FlareDb db, Duration timeout) {
        for (Lock lock : locks) {
            acquire(db, lock, timeout)
                    .ifPresentOrElse(
                            HeldLock::close,
                            () ->
                                    problems.report(
                                            ProblemLog.Kind.NOT_EXPIRED,
                                            lock.name + " could not be acquired at the end"));
        }
    }

    long acquisitions() {
        return locks.stream().mapToLong(lock -> lock.audit.acquisitions()).sum();
    }

    long fencedWrites() {
        return locks.stream().mapToLong(lock -> lock.audit.fencedWrites()).sum();
    }
}
