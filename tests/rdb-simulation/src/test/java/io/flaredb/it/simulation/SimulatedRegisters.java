package io.flaredb.it.simulation;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.checker.CheckReport;
import io.flaredb.it.history.checker.LinearizabilityChecker;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CompareAndDeleteRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Writes and deletes CAS keys. Their history is linearizable only if retries apply once and
 * versions never repeat.
 */
final class SimulatedRegisters extends SimulatedWorkload {
    private final List<Operation<Input, Output>> history = new ArrayList<>();
    private final double reservingShare;
    private int lastValue;

    SimulatedRegisters(SimulatedCluster cluster) {
        super(cluster, "cas");
        this.reservingShare = world.pick(List.of(0.1, 0.5));
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        String key = chooseKey("register");
        String value = "v" + ++lastValue;
        if (world.chance(0.4)) {
            var put = CasPutRequest.newBuilder().setKey(utf8(key)).setValue(utf8(value)).build();
            return record(
                    key,
                    new Input.Overwrite(value),
                    send(client, KvMethod.CAS_PUT, put, key),
                    response -> new Output.Swapped(response.getVersion()));
        }
        RegionContext context = chooseContext();
        return read(client, key, context)
                .thenCompose(read -> swap(client, key, read.getVersion(), value, context));
    }

    private RegionContext chooseContext() {
        RegionContext.Builder context = RegionContext.newBuilder();
        if (world.chance(reservingShare)) {
            world.reached("update reserves its key");
            context.getPriorityBuilder()
                    .setTimestamp(world.random().nextLong() | 1)
                    .setByArrival(true)
                    .setExclusive(true)
                    .setDurationMs(world.random().nextInt(1_000));
        }
        return context.build();
    }

    private CompletableFuture<CompareAndSwapResponse> swap(
            SimulatedClient client, String key, long version, String value, RegionContext context) {
        if (version != 0 && world.chance(0.6)) {
            var delete =
                    CompareAndDeleteRequest.newBuilder()
                            .setContext(context)
                            .setKey(utf8(key))
                            .setExpectedVersion(version)
                            .build();
            return record(
                    key,
                    new Input.Delete(version),
                    send(client, KvMethod.COMPARE_AND_DELETE, delete, key),
                    SimulatedRegisters::outputOf);
        }
        var swap =
                CompareAndSwapRequest.newBuilder()
                        .setContext(context)
                        .setKey(utf8(key))
                        .setExpectedVersion(version)
                        .setValue(utf8(value))
                        .build();
        return record(
                key,
                new Input.Put(version, value),
                send(client, KvMethod.COMPARE_AND_SWAP, swap, key),
                SimulatedRegisters::outputOf);
    }

    private static Output outputOf(CompareAndSwapResponse response) {
        return response.hasSwapped()
                ? new Output.Swapped(response.getSwapped().getVersion())
                : new Output.At(response.getConflict().getCurrentVersion());
    }

    @Override
    CompletableFuture<CasGetResponse> read(SimulatedClient client, String key) {
        return read(client, key, RegionContext.getDefaultInstance());
    }

    private CompletableFuture<CasGetResponse> read(
            SimulatedClient client, String key, RegionContext context) {
        var get = CasGetRequest.newBuilder().setContext(context).setKey(utf8(key)).build();
        return record(
                key,
                new Input.Get(),
                send(client, KvMethod.CAS_GET, get, key),
                response ->
                        response.getVersion() == 0
                                ? new Output.Absent()
                                : new Output.Found(
                                        response.getVersion(), response.getValue().toStringUtf8()));
    }

    private <R> CompletableFuture<R> record(
            String key, Input input, CompletableFuture<R> call, Function<R, Output> toOutput) {
        long calledAt = world.nextSequence();
        return call.whenComplete((response, failure) -> {
            history.add(
                    failure == null
                            ? Operation.returned(
                                    0,
                                    key,
                                    calledAt,
                                    world.nextSequence(),
                                    input,
                                    toOutput.apply(response))
                            : Operation.unknown(0, key, calledAt, input));
            trace(
                    key
                            + " "
                            + input
                            + ": "
                            + history.getLast().output().map(Output::toString).orElse("unknown"));
        });
    }

    @Override
    void check() {
        CheckReport report =
                new LinearizabilityChecker<>(new CasRegister(), CheckLimits.DEFAULT).check(history);
        if (report.verdict() != CheckReport.Verdict.LINEARIZABLE) {
            world.fail(report.toString());
        }
    }
}
