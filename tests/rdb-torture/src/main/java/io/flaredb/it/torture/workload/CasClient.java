package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;

/** Issues and records the CAS operations of one workload thread. */
final class CasClient {
    private final int number;
    private final CasKv cas;
    private final KeyPool keys;
    private final Recorder<Input, Output> recorder;
    private final OperationExecutor executor;
    private final RandomGenerator random;
    private final CasBatchClient batch;
    private int writes;

    /**
     * Creates the client of one thread.
     *
     * @param number the thread's number, which makes its values unique
     */
    CasClient(
            int number,
            CasKv cas,
            KeyPool keys,
            Recorder<Input, Output> recorder,
            OperationExecutor executor,
            RandomGenerator random) {
        this.number = number;
        this.cas = cas;
        this.keys = keys;
        this.recorder = recorder;
        this.executor = executor;
        this.random = random;
        this.batch = new CasBatchClient(number, cas, keys, recorder, executor, random);
    }

    void step() {
        WorkloadKey key = keys.any(random);
        int choice = random.nextInt(100);
        if (choice < 10) {
            batch.step();
        } else if (choice < 35) {
            get(key);
        } else if (choice < 38) {
            deleteRange(keys.randomAdjacent(random));
        } else if (choice < 43) {
            String value = nextValue();
            write(
                    OperationStats.Kind.CAS_OVERWRITE,
                    key,
                    new Input.Overwrite(value),
                    () -> new CasResult.Swapped(cas.put(key.bytes(), Bytes.utf8(value))));
        } else if (choice < 88) {
            String value = nextValue();
            long expected = key.guessedVersion(random);
            write(
                    OperationStats.Kind.CAS_PUT,
                    key,
                    new Input.Put(expected, value),
                    () -> cas.put(key.bytes(), expected, Bytes.utf8(value)));
        } else {
            long expected = key.guessedVersion(random);
            write(
                    OperationStats.Kind.CAS_DELETE,
                    key,
                    new Input.Delete(expected),
                    () -> cas.delete(key.bytes(), expected));
        }
    }

    /** Reads a key and records the result. */
    void get(WorkloadKey key) {
        Call<Input, Output> call = recorder.call(number, key.name(), new Input.Get());
        Result<Optional<VersionedValue>> result =
                executor.execute(
                        OperationStats.Kind.CAS_GET,
                        List.of(key),
                        List.of(call),
                        () -> cas.get(key.bytes()),
                        read -> new Result.Unknown<>());
        if (result instanceof Result.Completed<Optional<VersionedValue>>(var found)) {
            key.sawVersion(found.map(VersionedValue::version).orElse(0L));
            call.returned(
                    found.<Output>map(it -> new Output.Found(it.version(), text(it.value())))
                            .orElseGet(Output.Absent::new));
        }
    }

    private String nextValue() {
        return "c" + number + "." + writes++;
    }

    /** Deletes a range, which the checker sees as concurrent single-key deletes. */
    private void deleteRange(List<WorkloadKey> adjacent) {
        List<Call<Input, Output>> calls =
                adjacent.stream()
                        .map(key -> recorder.call(number, key.name(), new Input.RangeDelete()))
                        .toList();
        if (executor.executeWrite(
                OperationStats.Kind.CAS_DELETE_RANGE,
                adjacent,
                calls,
                () -> cas.deleteRange(KeyPool.rangeOf(adjacent)))) {
            adjacent.forEach(key -> key.sawVersion(0));
            calls.forEach(call -> call.returned(new Output.Swapped(0)));
        }
    }

    private void write(
            OperationStats.Kind kind, WorkloadKey key, Input input, Supplier<CasResult> operation) {
        Call<Input, Output> call = recorder.call(number, key.name(), input);
        Result<CasResult> result =
                executor.execute(
                        kind, List.of(key), List.of(call), operation, CasClient::fromResolved);
        if (result instanceof Result.Completed<CasResult>(var response)) {
            switch (response) {
                case CasResult.Swapped(long version) -> {
                    key.sawVersion(version);
                    call.returned(new Output.Swapped(version));
                }
                case CasResult.Conflict(long version, Optional<Bytes> value) -> {
                    key.sawVersion(version);
                    call.returned(new Output.Conflict(version, value.map(CasClient::text)));
                }
            }
        }
    }

    /** A resolved conflict has no value, so it is dropped from the history. */
    private static Result<CasResult> fromResolved(WriteOutcome resolution) {
        return switch (resolution) {
            case WriteOutcome.Swap(CasResult.Swapped swapped) -> new Result.Completed<>(swapped);
            case WriteOutcome.Swap(CasResult.Conflict conflict) -> new Result.NoEffect<>();
            case WriteOutcome.NotApplied notDone -> new Result.NoEffect<>();
            case WriteOutcome.Written written -> throw unexpected(written);
            case WriteOutcome.PartiallyWritten part -> throw unexpected(part);
            case WriteOutcome.PartiallyDeleted part -> throw unexpected(part);
            case WriteOutcome.Batch batch -> throw unexpected(batch);
            case WriteOutcome.Increment increment -> throw unexpected(increment);
            case WriteOutcome.Commit commit -> throw unexpected(commit);
            case WriteOutcome.LeaseGranted granted -> throw unexpected(granted);
        };
    }

    private static IllegalStateException unexpected(WriteOutcome resolution) {
        return new IllegalStateException("a CAS write resolved to " + resolution);
    }

    private static String text(Bytes bytes) {
        return bytes.utf8();
    }
}
