package io.flaredb.server.request;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.contention.KeyReservations;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.transaction.RegionWriter;
import io.flaredb.server.transaction.Vote;
import io.flaredb.server.write.PendingWrite;
import io.flaredb.server.write.WriteCaller;
import io.flaredb.server.write.WritePipeline;
import io.flaredb.server.write.WriteStage;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Turns requests into {@link PendingWrite}s, and their results into responses. Never blocks.
 * Thread-safe.
 */
final class WriteHandler {
    /** An empty request ID means the same as an absent one. The embedded store sends it. */
    private static final RequestId NO_ID = RequestId.getDefaultInstance();

    private final RegionRouter router;
    private final WritePipeline pipeline;
    private final KeyReservations reservations;
    private final SessionOwners owners;
    private final KvAuthorizer authorizer;
    private final TimeSource clock;
    private final ClusterVersion clusterVersion;

    WriteHandler(
            RegionRouter router,
            WritePipeline pipeline,
            KeyReservations reservations,
            SessionOwners owners,
            KvAuthorizer authorizer,
            TimeSource clock,
            ClusterVersion clusterVersion) {
        this.router = router;
        this.pipeline = pipeline;
        this.reservations = reservations;
        this.owners = owners;
        this.authorizer = authorizer;
        this.clock = clock;
        this.clusterVersion = clusterVersion;
    }

    <R> void write(RegionContext target, KvOperation.Write<R> write, InFlightRequest<R> request) {
        execute(
                target,
                write.scope(),
                request,
                tenure -> write(tenure, write, target.getPriority().getTimestamp(), request));
    }

    /**
     * @param reservationId the reservation that the write uses and ends, or 0
     */
    private <R> CompletableFuture<R> write(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            long reservationId,
            InFlightRequest<R> request) {
        Command command = write.command();
        TransactionTable table = tenure.transactions();
        WaitPolicy policy =
                reservationId == 0
                        ? WaitPolicy.DEFAULT
                        : reservations.policyOf(table, command, reservationId, request.user());
        var entry = entryOf(tenure, write.id(), command, request);
        KvOperation.ResponseFactory<R> factory = write.response();
        CompletableFuture<R> response =
                pipeline.submit(
                                new PendingWrite(
                                        tenure,
                                        entry,
                                        new Caller(request),
                                        policy,
                                        write.extensionStage()))
                        .thenApply(applied -> {
                            R created =
                                    factory.create(
                                            ResponseMapper.resultOf(applied), request.context());
                            if (reservationId != 0) {
                                boolean hasSwapped =
                                        created instanceof CompareAndSwapResponse swap
                                                && swap.hasSwapped();
                                reservations.release(
                                        table,
                                        reservationId,
                                        request.user(),
                                        hasSwapped ? command.keys() : List.of());
                            }
                            return created;
                        });
        return factory instanceof KvOperation.DelayedResponse<R> delayed
                ? response.thenCompose(
                        created -> delayed.complete(created, tenure, request.timeout()))
                : response;
    }

    <R> void transact(
            RegionContext target, KvOperation.Transact<R> transact, InFlightRequest<R> request) {
        execute(
                target,
                transact.scope(),
                request,
                tenure ->
                        transact.run()
                                .apply(
                                        new StepWriter(
                                                tenure,
                                                transact.id(),
                                                WaitPolicy.DEFAULT,
                                                request)));
    }

    <R> void resolve(
            RegionContext target, KvOperation.Resolve<R> resolve, InFlightRequest<R> request) {
        execute(
                target,
                resolve.scope(),
                request,
                tenure -> {
                    var entry =
                            new RaftCommand.ResolveWrite(
                                    requestId(tenure.peer(), resolve.id(), request),
                                    clock.currentTimeMillis());
                    return pipeline.submit(new PendingWrite(tenure, entry, new Caller(request)))
                            .thenApply(resolve.response());
                });
    }

    <R> void release(
            RegionContext target, KvOperation.Release<R> release, InFlightRequest<R> request) {
        execute(target, release.scope(), request, release.run());
    }

    /** Starts an operation in the leader's tenure, and completes the request with its outcome. */
    private <R> void execute(
            RegionContext target,
            KeyScope scope,
            InFlightRequest<R> request,
            Function<LeaderTenure, CompletableFuture<R>> operation) {
        CompletableFuture<R> response;
        try {
            LeaderTenure tenure = router.tenure(target);
            scope.checkWithin(tenure.peer());
            tenure.peer().dispute().check();
            response = operation.apply(tenure);
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        request.completeWith(response);
    }

    private RaftCommand.ClientWrite entryOf(
            LeaderTenure tenure, RequestId id, Command command, InFlightRequest<?> request) {
        return id.equals(NO_ID)
                ? new RaftCommand.Write(command)
                : new RaftCommand.IdempotentWrite(
                        requestId(tenure.peer(), id, request), clock.currentTimeMillis(), command);
    }

    private ClientRequestId requestId(RegionPeer region, RequestId id, InFlightRequest<?> request) {
        long owner = owners.of(request.context().caller());
        RequestId logged =
                clusterVersion.allows(ClusterVersion.FORMAT_18)
                        ? id
                        : id.toBuilder().clearFingerprint().build();
        return KvRequestValidator.requestId(
                logged, owner, clock, () -> region.stateMachine().sessions().retainedFromMillis());
    }

    private final class Caller implements WriteCaller {
        private final InFlightRequest<?> request;

        Caller(InFlightRequest<?> request) {
            this.request = request;
        }

        @Override
        public String user() {
            return request.user();
        }

        @Override
        public Executor executor() {
            return request.context().writeExecutor();
        }

        @Override
        public @Nullable Duration timeout() {
            return request.timeout();
        }

        @Override
        public @Nullable Duration callTimeLeft() {
            return request.context().remainingTime();
        }

        @Override
        public boolean mustNotSeeBoundaries() {
            return authorizer.mayHideBoundariesFrom(request.context().caller());
        }
    }

    private final class StepWriter implements RegionWriter {
        private final LeaderTenure tenure;
        private final RequestId id;
        private final WaitPolicy policy;
        private final InFlightRequest<?> request;

        StepWriter(
                LeaderTenure tenure, RequestId id, WaitPolicy policy, InFlightRequest<?> request) {
            this.tenure = tenure;
            this.id = id;
            this.policy = policy;
            this.request = request;
        }

        @Override
        public LeaderTenure tenure() {
            return tenure;
        }

        @Override
        public String user() {
            return request.user();
        }

        @Override
        public RegionWriter with(WaitPolicy other) {
            return new StepWriter(tenure, id, other, request);
        }

        @Override
        public @Nullable ClientRequestId requestId() {
            return id.equals(NO_ID)
                    ? null
                    : WriteHandler.this.requestId(
                            tenure.peer(), id.toBuilder().clearLowestInFlight().build(), request);
        }

        @Override
        public CompletableFuture<CommandResult> write(Command command) {
            return writeAs(NO_ID, command);
        }

        @Override
        public CompletableFuture<CommandResult> writeOnce(Command command) {
            return writeAs(id, command);
        }

        private CompletableFuture<CommandResult> writeAs(RequestId writeId, Command command) {
            if (reservations.defeats(tenure.transactions(), command, policy)) {
                return CompletableFuture.completedFuture(Vote.CONFLICT.result());
            }
            var entry = entryOf(tenure, writeId, command, request);
            var write =
                    new PendingWrite(tenure, entry, new Caller(request), policy, WriteStage.NONE);
            return pipeline.submit(write).thenApply(ResponseMapper::resultOf);
        }
    }
}
