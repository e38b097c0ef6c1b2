package io.flaredb.server.request;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.TxnFinishRequest;
import io.flaredb.proto.kv.TxnFinishResponse;
import io.flaredb.proto.kv.TxnPrepareRequest;
import io.flaredb.proto.kv.TxnPrepareResponse;
import io.flaredb.proto.kv.TxnStatusRequest;
import io.flaredb.proto.kv.TxnStatusResponse;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.KeyScope.Anchored;
import io.flaredb.server.request.KeyScope.Anchored.Access;
import io.flaredb.server.request.KvOperation.Transact;
import io.flaredb.server.transaction.CommitPlan;
import io.flaredb.server.transaction.TransactionCoordinator;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.CasStep;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;

/** The entries of {@link KvOperations} for CAS batches, transactions and the two-phase commit. */
final class TransactionOperations {
    private final TransactionCoordinator coordinator;
    private final KvAuthorizer authorizer;

    TransactionOperations(TransactionCoordinator coordinator, KvAuthorizer authorizer) {
        this.coordinator = coordinator;
        this.authorizer = authorizer;
    }

    void addTo(KvOperations table) {
        table.register(KvMethod.CAS_BATCH, this::batch);
        table.register(KvMethod.COMMIT, this::commit);
        registerForNodes(table, KvMethod.TXN_PREPARE, this::prepare);
        registerForNodes(table, KvMethod.TXN_FINISH, TransactionOperations::finish);
        registerForNodes(table, KvMethod.TXN_STATUS, this::status);
    }

    /** The access rule of the RPC does not cover the batch stream. */
    private <Q, R> void registerForNodes(
            KvOperations table, KvMethod<Q, R> method, Function<Q, KvOperation<R>> entry) {
        table.register(
                method,
                (request, caller) -> {
                    authorizer.requireNode(method.name(), caller);
                    return entry.apply(request);
                });
    }

    private KvOperation<CasBatchResponse> batch(CasBatchRequest request) {
        var batch =
                new Command.CasBatch(KvRequestValidator.casOperations(request.getOperationsList()));
        var plan =
                new CommitPlan(
                        batch.steps(), List.of(), 0, /* isBatch= */ true, CommitPriority.NONE);
        int sizeBytes = request.getSerializedSize();
        return new Transact<>(
                new Anchored(
                        plan.anchor(),
                        List.of(new Access(KeyAccess.READ_WRITE, KeyScope.of(batch)))),
                request.getRequestId(),
                writer -> {
                    var result =
                            batch.isWithin(writer.tenure().range())
                                    ? writer.writeOnce(batch)
                                    : coordinator.commit(plan, sizeBytes, writer);
                    return result.thenApply(ResponseMapper::casBatch);
                });
    }

    private KvOperation<CommitResponse> commit(CommitRequest request) {
        CommitPlan plan = KvRequestValidator.transaction(request);
        int sizeBytes = request.getSerializedSize();
        List<Access> accesses = new ArrayList<>();
        plan.steps()
                .forEach(step ->
                        accesses.add(new Access(permissionFor(step), KeyScope.of(step.key()))));
        plan.ranges()
                .forEach(range ->
                        accesses.add(new Access(KeyAccess.READ, new KeyScope.WholeRange(range))));
        return new Transact<>(
                new Anchored(plan.anchor(), accesses),
                request.getRequestId(),
                writer ->
                        coordinator
                                .commit(plan, sizeBytes, writer)
                                .thenApply(ResponseMapper::commit));
    }

    private static KeyAccess permissionFor(CasStep step) {
        return switch (step) {
            case CasStep.Check _ -> KeyAccess.READ;
            case CasStep.Put _ -> KeyAccess.WRITE;
            case CasStep.Remove _ -> KeyAccess.WRITE;
            case CasStep.Increment _ -> KeyAccess.READ_WRITE; // a failure reveals the value
            case CasStep.Swap _ -> KeyAccess.READ_WRITE;
            case CasStep.Delete _ -> KeyAccess.READ_WRITE;
        };
    }

    private KvOperation<TxnPrepareResponse> prepare(TxnPrepareRequest request) {
        Command.Prepare part = decode(request.getCommand());
        var policy =
                CommitPriority.fromField(request.getPriority())
                        .policy(
                                request.getParallel()
                                        ? WaitPolicy.HeldLocks.ANY_KEYS
                                        : WaitPolicy.HeldLocks.LOWER_KEYS,
                                request.getUser());
        return new Transact<>(
                regionOf(request.getKey()),
                request.getRequestId(),
                writer -> {
                    // Otherwise the state machine would reject every command in the log entry.
                    if (!part.isWithin(writer.tenure().range())) {
                        throw RegionErrors.serverIsBusy(RejectionReason.RANGE_CHANGE);
                    }
                    return coordinator.prepare(part, writer.with(policy));
                });
    }

    private static Command.Prepare decode(ByteString command) {
        String problem = "the command is not a valid prepare";
        try {
            if (RaftCommandCodec.decode(command.toByteArray())
                            instanceof RaftCommand.Write(Command.Prepare part)
                    && part.anchor().size() <= SizeLimits.MAX_BOUND_BYTES) {
                return part;
            }
        } catch (DataCorruptionException e) {
            throw new IllegalArgumentException(problem, e);
        }
        throw new IllegalArgumentException(problem);
    }

    private static KvOperation<TxnFinishResponse> finish(TxnFinishRequest request) {
        Command finish =
                new Command.Finish(transactionId(request.getTransactionId()), request.getCommit());
        return new Transact<>(
                regionOf(request.getKey()),
                RequestId.getDefaultInstance(),
                writer ->
                        Futures.thenReturn(
                                writer.write(finish), TxnFinishResponse.getDefaultInstance()));
    }

    private KvOperation<TxnStatusResponse> status(TxnStatusRequest request) {
        UUID id = transactionId(request.getTransactionId());
        return new KvOperation.Read<>(
                regionOf(request.getKey()),
                request.getSerializedSize(),
                null,
                region ->
                        switch (stateOf(region, id)) {
                            case PENDING -> TxnStatusResponse.getDefaultInstance();
                            case COMMITTED ->
                                    TxnStatusResponse.newBuilder().setCommit(true).build();
                            case ABSENT -> TxnStatusResponse.newBuilder().setCommit(false).build();
                        });
    }

    /** Checks the attempt first, because it ends only after the table has its decision. */
    private TransactionTable.State stateOf(RegionPeer anchor, UUID id) {
        return coordinator.isCoordinating(id)
                ? TransactionTable.State.PENDING
                : anchor.stateMachine().transactions().stateOf(id);
    }

    private static Anchored regionOf(ByteString key) {
        return new Anchored(KvRequestValidator.bound("the", key), List.of());
    }

    private static UUID transactionId(ByteString id) {
        if (id.size() != UuidBytes.LENGTH) {
            throw new IllegalArgumentException(
                    "transaction ID is " + id.size() + " bytes; it must be 16");
        }
        return UuidBytes.decode(id.toByteArray());
    }
}
