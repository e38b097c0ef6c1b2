package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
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
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.lease.AttachmentChecker;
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
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Executes writes, {@code ResolveWrite} and the deletion of a lease's keys through the region's
 * Raft log. Never blocks. Thread-safe.
 */
final class WriteHandler {
    /** An empty request ID means the same as an absent one. The embedded store sends it. */
    private static final RequestId NO_ID = RequestId.getDefaultInstance();

    private final RegionRouter router;
    private final WriteAdmission admission;
    private final AttachmentChecker leases;
    private final LockWaitQueue lockWaits;
    private final SessionOwners owners;
    private final KvAuthorizer authorizer;
    private final TimeSource clock;
    private final ClusterVersion clusterVersion;

    WriteHandler(
            RegionRouter router,
            WriteAdmission admission,
            AttachmentChecker leases,
            LockWaitQueue lockWaits,
            SessionOwners owners,
            KvAuthorizer authorizer,
            TimeSource clock,
            ClusterVersion clusterVersion) {
        this.router = router;
        this.admission = admission;
        this.leases = leases;
        this.lockWaits = lockWaits;
        this.owners = owners;
        this.authorizer = authorizer;
        this.clock = clock;
        this.clusterVersion = clusterVersion;
    }

    <R> void write(RegionContext target, KvOperation.Write<R> write, InFlightRequest<R> request) {
        long reservationId = target.getPriority().getTimestamp();
        if (write.response() instanceof KvOperation.DelayedResponse<R> delayed) {
            execute(
                    target,
                    write.scope(),
                    request,
                    tenure ->
                            submit(tenure, write, WaitPolicy.DEFAULT, request)
                                    .thenCompose(created ->
                                            delayed.complete(created, tenure, request.timeout())));
            return;
        }
        execute(
                target,
                write.scope(),
                request,
                tenure ->
                        reservationId == 0 || write.command() instanceof Command.Extension
                                ? submit(tenure, write, WaitPolicy.DEFAULT, request)
                                : lockWaits.writeReserved(
                                        tenure.transactions(),
                                        write.command(),
                                        reservationId,
                                        request.user(),
                                        request.timeout(),
                                        () -> checkLeasesAndPropose(tenure, write, request)));
    }

    <R> void transact(
            RegionContext target, KvOperation.Transact<R> transact, InFlightRequest<R> request) {
        execute(
                target,
                transact.scope(),
                request,
                tenure ->
                        transact.run()
                                .apply(writerFor(tenure, transact, WaitPolicy.DEFAULT, request)));
    }

    private RegionWriter writerFor(
            LeaderTenure tenure,
            KvOperation.Transact<?> transact,
            WaitPolicy policy,
            InFlightRequest<?> request) {
        return new RegionWriter() {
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
                return writerFor(tenure, transact, other, request);
            }

            @Override
            public @Nullable ClientRequestId requestId() {
                return transact.id().equals(NO_ID)
                        ? null
                        : WriteHandler.this.requestId(
                                tenure.peer(),
                                transact.id().toBuilder().clearLowestInFlight().build(),
                                request);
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
                                (result, _) -> result,
                                LargeWriteWaitList.Scheduling.IMMEDIATE);
                if (lockWaits.losesToReservation(tenure.transactions(), command, policy)) {
                    return CompletableFuture.completedFuture(Vote.CONFLICT.result());
                }
                return submit(tenure, write, policy, request);
            }
        };
    }

    private <R> CompletableFuture<R> submit(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            WaitPolicy policy,
            InFlightRequest<?> request) {
        if (write.command() instanceof Command.Extension) {
            return submitToExtension(tenure, write, request);
        }
        return lockWaits.write(
                tenure.transactions(),
                write.command(),
                policy,
                request.user(),
                request.timeout(),
                () -> checkLeasesAndPropose(tenure, write, request));
    }

    /** Transactions cannot lock the keys of an extension, but its large writes block others. */
    private <R> CompletableFuture<R> submitToExtension(
            LeaderTenure tenure, KvOperation.Write<R> write, InFlightRequest<?> request) {
        LargeWriteWaitList waitList = tenure.peer().largeWrites();
        Supplier<CompletableFuture<R>> proposal =
                () -> propose(tenure, write, write.command(), request);
        Supplier<LargeWriteWaitList.Request> waiter =
                () ->
                        lockWaits.largeWriteWaiter(
                                request.user(),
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
            LeaderTenure tenure, KvOperation.Write<R> write, InFlightRequest<?> request) {
        Map<Bytes, List<Bytes>> attached = write.command().attachedKeys();
        if (attached.isEmpty()) {
            return propose(tenure, write, write.command(), request);
        }
        boolean isScreened =
                !attached.keySet().stream().allMatch(AlignedLeaseIds::isAligned)
                        && authorizer.mayHideBoundariesFrom(request.context().caller());
        // The state machine checks the leases of its own region.
        Map<Bytes, List<Bytes>> otherLeases = new LinkedHashMap<>(attached);
        otherLeases.keySet().removeIf(id -> isOwn(id, tenure.range(), isScreened));
        if (otherLeases.isEmpty()) {
            return propose(tenure, write, write.command(), request);
        }
        return leases.attach(
                tenure,
                write.command(),
                request.user(),
                otherLeases,
                isScreened,
                rejection ->
                        propose(
                                tenure,
                                write,
                                rejection == null ? write.command() : rejection,
                                request));
    }

    /** A screened check must not depend on which side of the region's boundary an ID lies. */
    private static boolean isOwn(Bytes leaseId, KeyRange region, boolean isScreened) {
        if (!isScreened || AlignedLeaseIds.isAligned(leaseId)) {
            return region.contains(leaseId);
        }
        KeyRange neighborhood = AlignedLeaseIds.neighborhood(leaseId);
        return neighborhood.intersect(region).equals(neighborhood);
    }

    /** Proposes {@code command} under the write's request ID. */
    private <R> CompletableFuture<R> propose(
            LeaderTenure tenure,
            KvOperation.Write<R> write,
            Command command,
            InFlightRequest<?> request) {
        KvOperation.ResponseFactory<R> response = write.response();
        return propose(
                tenure,
                write.id().equals(NO_ID)
                        ? new RaftCommand.Write(command)
                        : new RaftCommand.IdempotentWrite(
                                requestId(tenure.peer(), write.id(), request),
                                clock.currentTimeMillis(),
                                command),
                applied -> response.create(ResponseMapper.resultOf(applied), request.context()),
                request);
    }

    <R> void resolve(
            RegionContext target, KvOperation.Resolve<R> resolve, InFlightRequest<R> request) {
        execute(
                target,
                resolve.scope(),
                request,
                tenure ->
                        propose(
                                tenure,
                                new RaftCommand.ResolveWrite(
                                        requestId(tenure.peer(), resolve.id(), request),
                                        clock.currentTimeMillis()),
                                resolve.response(),
                                request));
    }

    <R> void release(
            RegionContext target, KvOperation.Release<R> release, InFlightRequest<R> request) {
        execute(target, release.scope(), request, release.run());
    }

    private <R> CompletableFuture<R> propose(
            LeaderTenure tenure,
            RaftCommand.ClientCommand command,
            Function<DedupResult, R> toResponse,
            InFlightRequest<?> request) {
        return admission.propose(
                tenure,
                command,
                request.user(),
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
            tenure.peer().dispute().check();
            response = operation.apply(tenure);
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        request.completeWith(response);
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
