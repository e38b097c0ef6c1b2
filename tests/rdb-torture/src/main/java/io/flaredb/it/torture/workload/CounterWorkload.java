package io.flaredb.it.torture.workload;

import io.flaredb.client.CasResult;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.typed.TypedEntry;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.it.torture.verdict.CounterAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * Adds 1 to one counter per region, with {@code increment} or {@code update}, and audits the
 * results. Thread-safe.
 */
final class CounterWorkload {
    private record Counter(WorkloadKey key, CounterAudit audit) {}

    private final List<Counter> counters;
    private final OperationExecutor executor;
    private final ProblemLog problems;

    CounterWorkload(int regions, OperationExecutor executor, ProblemLog problems) {
        this.executor = executor;
        this.problems = problems;
        this.counters =
                IntStream.range(0, regions)
                        .mapToObj(
                                region -> new WorkloadKey(KeyPool.keyOf(region, "counter"), region))
                        .map(key -> new Counter(key, new CounterAudit(key.name(), problems)))
                        .toList();
    }

    void step(TypedKv<Long> cas, RandomGenerator random) {
        Counter counter = counters.get(random.nextInt(counters.size()));
        long highestBefore = counter.audit().highestValue();
        switch (random.nextBoolean() ? increment(cas, counter.key()) : update(cas, counter.key())) {
            case Result.Completed<IncrementResult>(var result) ->
                    counter.audit()
                            .recordAcknowledged(highestBefore, result.version(), result.value());
            case Result.Unknown<IncrementResult> _ -> counter.audit().recordUnknown();
            case Result.NoEffect<IncrementResult> _ -> {}
        }
    }

    private Result<IncrementResult> increment(TypedKv<Long> cas, WorkloadKey key) {
        return executor.execute(
                OperationStats.Kind.CAS_INCREMENT,
                List.of(key),
                List.of(),
                () -> cas.increment(key.bytes().utf8(), 1),
                outcome ->
                        outcome instanceof WriteOutcome.Increment(IncrementResult result)
                                ? new Result.Completed<>(result)
                                : notApplied(outcome));
    }

    private Result<IncrementResult> update(TypedKv<Long> cas, WorkloadKey key) {
        AtomicLong lastComputed = new AtomicLong();
        return executor.execute(
                OperationStats.Kind.CAS_UPDATE,
                List.of(key),
                List.of(),
                () -> {
                    TypedEntry<Long> written =
                            cas.update(
                                    key.bytes().utf8(),
                                    old -> {
                                        lastComputed.set(old.orElse(0L) + 1);
                                        return lastComputed.get();
                                    });
                    return new IncrementResult(written.version(), written.value());
                },
                outcome -> {
                    if (!(outcome instanceof WriteOutcome.Swap(CasResult result))) {
                        return notApplied(outcome);
                    }
                    return result instanceof CasResult.Swapped(long version)
                            ? new Result.Completed<>(
                                    new IncrementResult(version, lastComputed.get()))
                            : new Result.NoEffect<>();
                });
    }

    private static Result<IncrementResult> notApplied(WriteOutcome outcome) {
        if (!(outcome instanceof WriteOutcome.NotApplied)) {
            throw new IllegalStateException("a write of a counter resolved to " + outcome);
        }
        return new Result.NoEffect<>();
    }

    /** Reads every counter from the recovered cluster and checks its value. */
    void checkFinalValues(TypedKv<Long> cas) {
        for (Counter counter : counters) {
            WorkloadKey key = counter.key();
            Result<Long> read =
                    executor.execute(
                            OperationStats.Kind.CAS_GET,
                            List.of(key),
                            List.of(),
                            () -> cas.get(key.bytes().utf8()).map(TypedEntry::value).orElse(0L),
                            _ -> new Result.Unknown<>());
            if (read instanceof Result.Completed<Long>(var value)) {
                counter.audit().checkFinalValue(value);
            } else {
                problems.report(
                        ProblemLog.Kind.NOT_RECOVERED,
                        key.name() + " could not be read at the end");
            }
        }
    }
}
