package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;

/**
 * Issues the CAS batches of one workload thread. The checker sees a batch as concurrent single-key
 * operations. A conflict reveals each key's version but not its value.
 */
final class CasBatchClient {
    private final int number;
    private final CasKv cas;
    private final KeyPool keys;
    private final Recorder<Input, Output> recorder;
    private final OperationExecutor executor;
    private final RandomGenerator random;
    private int writes;

    /** The part of a batch that concerns one key. */
    private record Part(WorkloadKey key, CasOperation operation, Call<Input, Output> call) {}

    CasBatchClient(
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
    }

    void step() {
        List<WorkloadKey> group = new ArrayList<>(keys.randomGroup(random));
        if (random.nextBoolean()) {
            group.removeLast();
        }
        List<Part> parts = group.stream().map(this::part).toList();
        Result<CasBatchResult> result =
                executor.execute(
                        OperationStats.Kind.CAS_BATCH,
                        group,
                        parts.stream().map(Part::call).toList(),
                        () -> cas.batch(parts.stream().map(Part::operation).toList()),
                        CasBatchClient::fromResolved);
        if (result instanceof Result.Completed<CasBatchResult>(var response)) {
            validate(parts.stream().map(Part::operation).toList(), response);
            parts.forEach(part -> {
                part.key().sawVersion(version(part.operation(), response));
                part.call().returned(outputFor(part.operation(), response));
            });
        }
    }

    /**
     * Checks the properties of a batch result that per-key histories cannot express.
     *
     * @throws IllegalStateException if a conflict reports only expected versions, a check passed at
     *     a different version, or a deleted key has a version
     */
    static void validate(List<CasOperation> operations, CasBatchResult result) {
        boolean possible =
                switch (result) {
                    case CasBatchResult.Swapped(Map<Bytes, Long> versions) ->
                            operations.stream()
                                    .allMatch(each ->
                                            switch (each) {
                                                case CasOperation.Swap swap -> true;
                                                case CasOperation.Put put -> true;
                                                case CasOperation.Delete delete ->
                                                        is(versions, each, 0);
                                                case CasOperation.Check check ->
                                                        is(versions, each, check.expectedVersion());
                                            });
                    case CasBatchResult.Conflict(Map<Bytes, Long> versions) ->
                            !operations.stream()
                                    .allMatch(each ->
                                            !(each instanceof CasOperation.Conditional conditional)
                                                    || is(
                                                            versions,
                                                            each,
                                                            conditional.expectedVersion()));
                };
        if (!possible) {
            throw new IllegalStateException(
                    operations + " returned the impossible result " + result);
        }
    }

    private static boolean is(Map<Bytes, Long> versions, CasOperation operation, long version) {
        return Long.valueOf(version).equals(versions.get(operation.key()));
    }

    private Part part(WorkloadKey key) {
        long expected = key.guessedVersion(random);
        int choice = random.nextInt(10);
        if (choice < 7) {
            String value = "b" + number + "." + writes++;
            return new Part(
                    key,
                    CasOperation.swap(key.bytes(), expected, Bytes.utf8(value)),
                    recorder.call(number, key.name(), new Input.Put(expected, value)));
        }
        return choice < 8
                ? new Part(
                        key,
                        CasOperation.delete(key.bytes(), expected),
                        recorder.call(number, key.name(), new Input.Delete(expected)))
                : new Part(
                        key,
                        CasOperation.check(key.bytes(), expected),
                        recorder.call(number, key.name(), new Input.Get()));
    }

    /** Returns the part of a batch result that concerns one key. */
    static Output outputFor(CasOperation operation, CasBatchResult result) {
        long version = version(operation, result);
        return switch (result) {
            case CasBatchResult.Conflict conflict -> new Output.At(version);
            case CasBatchResult.Swapped swapped ->
                    operation instanceof CasOperation.Check
                            ? new Output.At(version)
                            : new Output.Swapped(version);
        };
    }

    private static long version(CasOperation operation, CasBatchResult result) {
        Map<Bytes, Long> versions =
                switch (result) {
                    case CasBatchResult.Swapped swapped -> swapped.versions();
                    case CasBatchResult.Conflict conflict -> conflict.currentVersions();
                };
        Long version = versions.get(operation.key());
        if (version == null) {
            throw new IllegalStateException(
                    "no version for " + operation.key() + " in the batch result");
        }
        return version;
    }

    private static Result<CasBatchResult> fromResolved(WriteOutcome resolution) {
        return switch (resolution) {
            case WriteOutcome.Batch(CasBatchResult result) -> new Result.Completed<>(result);
            case WriteOutcome.NotApplied notDone -> new Result.NoEffect<>();
            case WriteOutcome.Written written -> throw unexpected(written);
            case WriteOutcome.PartiallyWritten part -> throw unexpected(part);
            case WriteOutcome.PartiallyDeleted part -> throw unexpected(part);
            case WriteOutcome.Swap swap -> throw unexpected(swap);
            case WriteOutcome.Increment increment -> throw unexpected(increment);
            case WriteOutcome.Commit commit -> throw unexpected(commit);
            case WriteOutcome.LeaseGranted granted -> throw unexpected(granted);
        };
    }

    private static IllegalStateException unexpected(WriteOutcome resolution) {
        return new IllegalStateException("a CAS batch resolved to " + resolution);
    }
}
