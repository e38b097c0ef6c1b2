package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.lease.LeaseMonitor;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.region.LargeWriteWaitList;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.transaction.LockWaitQueue;
import io.flaredb.server.transaction.RegionWriter;
import io.flaredb.server.transaction.Vote;
import io.flaredb.server.transaction.WaitPolicy;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Executes writes, {@code ResolveWrite} and {@code LeaseRelease} through the region's Raft log.
 * Never blocks. Thread-safe.
 */
final class WriteHandler {
    /** An empty request ID means the same as an absent one. The embedded store sends it. */
    private static final io.flaredb.proto.kv.RequestId NO_ID =
            io.flaredb.proto.kv.RequestId.getDefaultInstance();

    private final TimeSource clock;
    private final RegionRouter router;
    private final WriteAdmission admission;
    private final LeaseMonitor leases;
    private final LockWaitQueue lockWaits;
    private final Consistency readConsistency;

    WriteHandler(
            RegionRouter router,
            WriteAdmission admission,
            LeaseMonitor leases,
            LockWaitQueue lockWaits,
            Consistency readConsistency,
            TimeSource clock) {
        this.leases = leases;
        this.lockWaits = lockWaits;
        this.readConsistency = readConsistency;
        this.clock = clock;
        this.router = router;
        this.admission = admission;
    }

    <R> void write(
            RegionContext target,
            KvOperation.Write<R> write,
            long owner,
            InFlightRequest<R> request) {
        long reservationId = target.getPriority().getTimestamp();
        execute(
                target,
                write.scope(),
                request,
                tenure ->
                        reservationId == 0 || write.command() instanceof Command.Extension
                                ? submit(tenure, write, WaitPolicy.DEFAULT, owner, request)
                                : lockWaits.writeReserved(
                                        tenure.transactions(),
                                        write.command(),
                                        reservationId,
                                        request.context().caller().userName(),
                                        request.timeout(),
                                        () ->
                                                checkLeasesAndPropose(
                                                        tenure, write, owner, request)));
    }

    <R> void transact(
            RegionContext target,
            KvOperation.Transact<R> transact,
            long owner,
            InFlightRequest<R> request) {
        execute(
                target,
                transact.scope(),
                request,
                tenure ->
                        transact.run()
                                .apply(
                                        writerFor(
                                                tenure,
                                                transact,
                                                WaitPolicy.DEFAULT,
                                                owner,
                                                request)));
    }

    private RegionWriter writerFor(
            LeaderTenure tenure,
            KvOperation.Transact<?> transact,
            WaitPolicy policy,
            long owner,
            InFlightRequest<?> request) {
        return new RegionWriter() {
            @Override
            public LeaderTenure tenure() {
                return tenure;
            }

            @Override
            public String user() {
                return request.context().caller().userName();
            }

            @Override
            public RegionWriter with(WaitPolicy other) {
                return writerFor(tenure, transact, other, owner, request);
            }

            @Override
            public @Nullable ClientRequestId requestId() {
                return transact.id().equals(NO_ID)
                        ? null
                        : WriteHandler.this.requestId(
                                tenure.peer(),
                                transact.id().toBuilder().clearLowestInFlight().build(),
                                owner);
            }

            @Override
            public CompletableFuture<CommandResult> write(Command command) {
                return writeAs(NO_ID, command);
            }

            @Override
            public CompletableFuture<CommandResult> writeOnce(Command command) {
                return writeAs(transact.id(), command);
            }

            private CompletableFuture<CommandResult> writeAs(RequestId id, Command command) {
                var write =
                        new KvOperation.Write<CommandResult>(
                                transact.permission(),
                                transact.scope(),
                                command,
                                id,
                                (result, unused) -> result);
                if (lockWaits.losesToReservation(tenure.transactions(), command, policy)) {
                    return CompletableFuture.completedFuture(Vote.CONFLICT.result());
                }
                return submit(tenure, write, policy, owner, request);
            }
        };
    }

    private <R> CompletableFuture<R> submit(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            WaitPolicy policy,
            long owner,
            InFlightRequest<?> request) {
        if (write.command() instanceof Command.Extension) {
            return submitToExtension(tenure, write, owner, request);
        }
        return lockWaits.write(
                tenure.transactions(),
                write.command(),
                policy,
                request.timeout(),
                () -> checkLeasesAndPropose(tenure, write, owner, request));
    }

    /** Transactions cannot lock the keys of an extension, but its large writes block others. */
    private <R> CompletableFuture<R> submitToExtension(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            long owner,
            InFlightRequest<?> request) {
        LargeWriteWaitList waitList = tenure.peer().largeWrites();
        Supplier<CompletableFuture<R>> proposal =
                () -> propose(tenure, write, write.command(), owner, request);
        Supplier<LargeWriteWaitList.Request> waiter =
                () ->
                        lockWaits.largeWriteWaiter(
                                request.context().caller().userName(),
                                RaftCommandCodec.sizeOf(new RaftCommand.Write(write.command())),
                                request.timeout());
        Supplier<CompletableFuture<R>> later =
                () -> waitList.awaitEnd(waiter.get()).thenCompose(ended -> proposal.get());
        return switch (write.scheduling()) {
            case EXPENSIVE -> waitList.runExpensive(waiter.get(), proposal);
            case BLOCKED -> later.get();
            case IMMEDIATE ->
                    proposal.get()
                            .exceptionallyCompose(failure ->
                                    LargeWriteWaitList.isCauseOf(failure)
                                            ? later.get()
                                            : CompletableFuture.failedFuture(failure));
        };
    }

    private <R> CompletableFuture<R> checkLeasesAndPropose(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            long owner,
            InFlightRequest<?> request) {
        Set<Bytes> otherLeases = leasesOfOtherRegions(write.command(), tenure.range());
        if (otherLeases.isEmpty()) {
            return propose(tenure, write, write.command(), owner, request);
        }
        return leases.attach(
                write.command(),
                otherLeases,
                rejection ->
                        propose(
                                tenure,
                                write,
                                rejection == null ? write.command() : rejection,
                                owner,
                                request));
    }

    /** Returns the attached leases that the region's state machine cannot check itself. */
    private static Set<Bytes> leasesOfOtherRegions(Command command, KeyRange range) {
        Set<Bytes> leaseIds = command.attachedLeases();
        return leaseIds.isEmpty()
                ? leaseIds
                : leaseIds.stream()
                        .filter(leaseId -> !range.contains(leaseId))
                        .collect(Collectors.toSet());
    }

    /** Proposes {@code command} under the write's request ID. */
    private <R> CompletableFuture<R> propose(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            Command command,
            long owner,
            InFlightRequest<?> request) {
        KvOperation.ResponseFactory<R> response = write.response();
        return propose(
                tenure,
                write.id().equals(NO_ID)
                        ? new RaftCommand.Write(command)
                        : new RaftCommand.IdempotentWrite(
                                requestId(tenure.peer(), write.id(), owner),
                                clock.currentTimeMillis(),
                                command),
                applied -> response.create(ResponseMapper.resultOf(applied), request.context()),
                request);
    }

    <R> void resolve(
            RegionContext target,
            KvOperation.Resolve<R> resolve,
            long owner,
            InFlightRequest<R> request) {
        execute(
                target,
                resolve.scope(),
                request,
                tenure ->
                        propose(
                                tenure,
                                new RaftCommand.ResolveWrite(
                                        requestId(tenure.peer(), resolve.id(), owner),
                                        clock.currentTimeMillis()),
                                resolve.response(),
                                request));
    }

    <R> void release(
            RegionContext target, KvOperation.Release<R> release, InFlightRequest<R> request) {
        execute(
                target,
                release.scope(),
                request,
                tenure ->
                        leases.release(tenure, release.leaseId(), readConsistency)
                                .thenApply(finished -> {
                                    // The client continues at the end of its route.
                                    tenure.checkIsCurrent();
                                    return release.response().apply(tenure.peer(), finished);
                                }));
    }

    private <R> CompletableFuture<R> propose(
            LeaderTenure tenure,
            RaftCommand.ClientCommand command,
            Function<DedupResult, R> toResponse,
            InFlightRequest<?> request) {
        return admission.propose(
                tenure,
                command,
                request.context().caller().userName(),
                request.context().writeExecutor(),
                request.context().remainingTime(),
                applied -> toResponse.apply(dedupResult(applied)));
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
            response = operation.apply(tenure);
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        response.whenComplete((message, failure) -> {
            if (failure == null) {
                request.succeed(message);
            } else {
                request.fail(failure);
            }
        });
    }

    private ClientRequestId requestId(RegionPeer region, RequestId id, long owner) {
        return KvRequestValidator.requestId(
                id, owner, clock, () -> region.stateMachine().sessions().retainedFromMillis());
    }

    private static DedupResult dedupResult(ApplyResult applied) {
        return switch (applied) {
            case ApplyResult.Completed(DedupResult.Expired(long minSessionStartMillis)) ->
                    throw RegionErrors.sessionExpired(minSessionStartMillis);
            case ApplyResult.Completed(DedupResult result) -> result;
            case ApplyResult.Rejected(String reason) -> throw new IllegalArgumentException(reason);
            case ApplyResult.Blocked(var reason) -> throw new BlockedException(reason);
            default ->
                    throw new IllegalStateException(
                            "unexpected result of a client command: " + applied);
        };
    }
}
