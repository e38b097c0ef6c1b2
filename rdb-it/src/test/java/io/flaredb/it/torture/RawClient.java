package io.flaredb.it.torture;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RawKv;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.RawRegister.Input;
import io.flaredb.it.history.RawRegister.Output;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.torture.Attempt.Ended;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.random.RandomGenerator;

/** Issues and records the raw operations of one workload thread. */
final class RawClient {
    private final int number;
    private final RawKv raw;
    private final KeyRing keys;
    private final Recorder<Input, Output> recorder;
    private final Attempt attempt;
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
            KeyRing keys,
            Recorder<Input, Output> recorder,
            Attempt attempt,
            RandomGenerator random) {
        this.number = number;
        this.raw = raw;
        this.keys = keys;
        this.recorder = recorder;
        this.attempt = attempt;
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
            putAll(keys.anyOfOneRegion(random));
        }
    }

    /** Reads a key and records the result. */
    void get(TorturedKey key) {
        Call<Input, Output> call = recorder.call(number, key.name(), new Input.Get());
        Ended<Optional<Bytes>> ended =
                attempt.at(
                        Tally.Kind.RAW_GET,
                        List.of(key),
                        List.of(call),
                        () -> raw.get(key.bytes()),
                        read -> new Ended.Unknown<>());
        if (ended instanceof Ended.Answered<Optional<Bytes>>(var found)) {
            call.returned(new Output.Found(found.map(Bytes::utf8)));
        }
    }

    private void put(TorturedKey key) {
        String value = nextValue();
        write(
                Tally.Kind.RAW_PUT,
                List.of(key),
                List.of(recorder.call(number, key.name(), new Input.Put(value))),
                () -> raw.put(key.bytes(), Bytes.utf8(value)));
    }

    private void delete(TorturedKey key) {
        write(
                Tally.Kind.RAW_DELETE,
                List.of(key),
                List.of(recorder.call(number, key.name(), new Input.Delete())),
                () -> raw.delete(key.bytes()));
    }

    /** Writes a batch, which the checker sees as concurrent single-key writes. */
    private void putAll(List<TorturedKey> group) {
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        List<Call<Input, Output>> calls =
                group.stream()
                        .map(key -> {
                            String value = nextValue();
                            entries.put(key.bytes(), Bytes.utf8(value));
                            return recorder.call(number, key.name(), new Input.Put(value));
                        })
                        .toList();
        write(Tally.Kind.RAW_BATCH, group, calls, () -> raw.batchPut(entries));
    }

    private String nextValue() {
        return "r" + number + "." + writes++;
    }

    private void write(
            Tally.Kind kind,
            List<TorturedKey> group,
            List<Call<Input, Output>> calls,
            Runnable operation) {
        Ended<Output.Done> ended =
                attempt.at(
                        kind,
                        group,
                        calls,
                        () -> {
                            operation.run();
                            return new Output.Done();
                        },
                        RawClient::settled);
        if (ended instanceof Ended.Answered<Output.Done>(var done)) {
            calls.forEach(call -> call.returned(done));
        }
    }

    /** Every write stays within one region, so a partial result is an error. */
    private static Ended<Output.Done> settled(WriteOutcome resolution) {
        return switch (resolution) {
            case WriteOutcome.Written written -> new Ended.Answered<>(new Output.Done());
            case WriteOutcome.NotApplied notDone -> new Ended.NoEffect<>();
            case WriteOutcome.PartiallyWritten part -> throw notAskedFor(part);
            case WriteOutcome.Swap swap -> throw notAskedFor(swap);
            case WriteOutcome.Batch batch -> throw notAskedFor(batch);
        };
    }

    private static IllegalStateException notAskedFor(WriteOutcome resolution) {
        return new IllegalStateException("a raw write came to " + resolution);
    }
}
