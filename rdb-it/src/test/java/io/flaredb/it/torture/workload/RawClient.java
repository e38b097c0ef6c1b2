package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RawKv;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.random.RandomGenerator;

/** Issues and records the raw operations of one workload thread. */
final class RawClient {
    private final int number;
    private final RawKv raw;
    private final KeyPool keys;
    private final Recorder<Input, Output> recorder;
    private final OperationExecutor executor;
    private final RandomGenerator random;
    private int writes;

    /**
     * Creates the client of one thread.
     *
     * @param number the thread's number, which makes its values unique
     */
    RawClient(
            int number,
            RawKv raw,
            KeyPool keys,
            Recorder<Input, Output> recorder,
            OperationExecutor executor,
            RandomGenerator random) {
        this.number = number;
        this.raw = raw;
        this.keys = keys;
        this.recorder = recorder;
        this.executor = executor;
        this.random = random;
    }

    void step() {
        int choice = random.nextInt(100);
        if (choice < 35) {
            get(keys.any(random));
        } else if (choice < 80) {
            put(keys.any(random));
        } else if (choice < 90) {
            delete(keys.any(random));
        } else {
            putAll(keys.randomGroup(random));
        }
    }

    /** Reads a key and records the result. */
    void get(WorkloadKey key) {
        Call<Input, Output> call = recorder.call(number, key.name(), new Input.Get());
        Result<Optional<Bytes>> result =
                executor.execute(
                        OperationStats.Kind.RAW_GET,
                        List.of(key),
                        List.of(call),
                        () -> raw.get(key.bytes()),
                        read -> new Result.Unknown<>());
        if (result instanceof Result.Completed<Optional<Bytes>>(var found)) {
            call.returned(new Output.Found(found.map(Bytes::utf8)));
        }
    }

    private void put(WorkloadKey key) {
        String value = nextValue();
        write(
                OperationStats.Kind.RAW_PUT,
                List.of(key),
                List.of(recorder.call(number, key.name(), new Input.Put(value))),
                () -> raw.put(key.bytes(), Bytes.utf8(value)));
    }

    private void delete(WorkloadKey key) {
        write(
                OperationStats.Kind.RAW_DELETE,
                List.of(key),
                List.of(recorder.call(number, key.name(), new Input.Delete())),
                () -> raw.delete(key.bytes()));
    }

    /** Writes a batch, which the checker sees as concurrent single-key writes. */
    private void putAll(List<WorkloadKey> group) {
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        List<Call<Input, Output>> calls =
                group.stream()
                        .map(key -> {
                            String value = nextValue();
                            entries.put(key.bytes(), Bytes.utf8(value));
                            return recorder.call(number, key.name(), new Input.Put(value));
                        })
                        .toList();
        write(OperationStats.Kind.RAW_BATCH, group, calls, () -> raw.batchPut(entries));
    }

    private String nextValue() {
        return "r" + number + "." + writes++;
    }

    private void write(
            OperationStats.Kind kind,
            List<WorkloadKey> group,
            List<Call<Input, Output>> calls,
            Runnable operation) {
        Result<Output.Done> result =
                executor.execute(
                        kind,
                        group,
                        calls,
                        () -> {
                            operation.run();
                            return new Output.Done();
                        },
                        RawClient::fromResolved);
        if (result instanceof Result.Completed<Output.Done>(var done)) {
            calls.forEach(call -> call.returned(done));
        }
    }

    /** Every write stays within one region, so a partial result is an error. */
    private static Result<Output.Done> fromResolved(WriteOutcome resolution) {
        return switch (resolution) {
            case WriteOutcome.Written written -> new Result.Completed<>(new Output.Done());
            case WriteOutcome.NotApplied notDone -> new Result.NoEffect<>();
            case WriteOutcome.PartiallyWritten part -> throw unexpected(part);
            case WriteOutcome.PartiallyDeleted part -> throw unexpected(part);
            case WriteOutcome.Swap swap -> throw unexpected(swap);
            case WriteOutcome.Batch batch -> throw unexpected(batch);
        };
    }

    private static IllegalStateException unexpected(WriteOutcome resolution) {
        return new IllegalStateException("a raw write resolved to " + resolution);
    }
}
