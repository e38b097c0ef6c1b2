package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RawKv;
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
        } else if (choice < 87) {
            delete(keys.any(random));
        } else if (choice < 90) {
            deleteRange(keys.randomAdjacent(random));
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

    /** Deletes a range, which the checker sees as concurrent single-key deletes. */
    private void deleteRange(List<WorkloadKey> adjacent) {
        write(
                OperationStats.Kind.RAW_DELETE_RANGE,
                adjacent,
                adjacent.stream()
                        .map(key -> recorder.call(number, key.name(), new Input.Delete()))
                        .toList(),
                () -> raw.deleteRange(KeyPool.rangeOf(adjacent)));
    }

    private String nextValue() {
        return "r" + number + "." + writes++;
    }

    private void write(
            OperationStats.Kind kind,
            List<WorkloadKey> group,
            List<Call<Input, Output>> calls,
            Runnable operation) {
        if (executor.executeWrite(kind, group, calls, operation)) {
            calls.forEach(call -> call.returned(new Output.Done()));
        }
    }
}
