package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import io.flaredb.client.UnavailableException;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrantResponse;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseLeasesResponse;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseStatus;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeStreamResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.simulation.world.World;
import io.grpc.MethodDescriptor;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Sends the requests of the KV and Lease services, and compares each reply with the model. */
final class RequestClient {
    /** The servers ignore this field, but log it, so that it identifies a request in the log. */
    private static final int TAG_FIELD = 1_000;

    /**
     * A tagged write whose client has given up.
     *
     * @param maxExecutions 0 if the error has promised that it had no effect
     */
    private record Ended(
            Message request, ModelCaller caller, EtcdModel.Mark sent, int maxExecutions) {}

    private final World world;
    private final EtcdModel model;
    private final EtcdEndpoints endpoints;
    private final ModelCaller caller;
    private final List<Ended> ended;
    private final double deadlineShare;

    /** Creates a client that calls as root. */
    RequestClient(World world, EtcdModel model, EtcdEndpoints endpoints) {
        this(world, model, endpoints, ModelCaller.ROOT, new ArrayList<>());
    }

    private RequestClient(
            World world,
            EtcdModel model,
            EtcdEndpoints endpoints,
            ModelCaller caller,
            List<Ended> ended) {
        this.world = world;
        this.model = model;
        this.endpoints = endpoints;
        this.caller = caller;
        this.ended = ended;
        this.deadlineShare = world.random().nextDouble();
    }

    /** Returns a client with other credentials. {@link #checkWrites} includes its writes. */
    RequestClient as(ModelCaller other) {
        return new RequestClient(world, model, endpoints, other, ended);
    }

    /** Reads a key without a deadline. Fails unless it gets a response. */
    CompletableFuture<?> readFinally(ByteString key) {
        var request = RangeRequest.newBuilder().setKey(key).build();
        EtcdModel.Mark sent = model.mark();
        return call(KVGrpc.getRangeMethod(), request, 0, reply -> checkRead(request, reply, sent));
    }

    CompletableFuture<?> range(RangeRequest request) {
        boolean isStreamed =
                request.getSortOrder() == RangeRequest.SortOrder.NONE
                        && !RangeQuery.hasFilter(request)
                        && world.chance(0.5);
        return call(
                isStreamed ? KVGrpc.getRangeStreamMethod() : KVGrpc.getRangeMethod(),
                request,
                (reply, sent) -> checkRead(request, reply, sent));
    }

    /** Returns the only response of a call, or the merged parts of a range. */
    private static Message merge(List<? extends Message> responses) {
        Message.Builder merged = responses.getFirst().newBuilderForType();
        responses.forEach(merged::mergeFrom);
        return merged instanceof RangeStreamResponse.Builder stream
                ? stream.getRangeResponse()
                : merged.build();
    }

    /** Sends a put, a deletion, a transaction, a compaction, a revocation or a policy change. */
    @SuppressWarnings("unchecked") // a builder creates the type of its message
    <Q extends Message> CompletableFuture<?> write(
            MethodDescriptor<Q, ? extends Message> method, Q untagged) {
        var tag = UnknownFieldSet.Field.newBuilder().addVarint(world.nextSequence()).build();
        Q request =
                (Q)
                        untagged.toBuilder()
                                .setUnknownFields(
                                        UnknownFieldSet.newBuilder()
                                                .addField(TAG_FIELD, tag)
                                                .build())
                                .build();
        return call(
                method,
                request,
                (reply, sent) -> {
                    boolean isRejected =
                            EtcdEndpoints.REJECTIONS.contains(reply)
                                    || ModelCaller.DENIALS.contains(reply);
                    ended.add(new Ended(request, caller, sent, isRejected ? 0 : 1));
                    if (request instanceof TxnRequest
                            && model.executionsSince(sent, request).isEmpty()) {
                        checkRead(request, reply, sent);
                    } else {
                        checkExecuted(request, reply, sent);
                    }
                });
    }

    CompletableFuture<?> grant(LeaseGrantRequest request) {
        return call(
                LeaseGrpc.getLeaseGrantMethod(),
                request,
                (reply, sent) -> {
                    long id =
                            request.getID() == 0
                                            && reply.response()
                                                    instanceof LeaseGrantResponse response
                                    ? response.getID()
                                    : request.getID();
                    checkExecuted(request.toBuilder().setID(id).build(), reply, sent);
                });
    }

    /** Renews leases on one stream. Some requests arrive while an earlier one is in progress. */
    CompletableFuture<?> keepAlive(List<Long> ids) {
        record Renewal(LeaseKeepAliveRequest request, EtcdModel.Mark sent) {}
        Queue<Renewal> unanswered = new ArrayDeque<>();
        return endpoints
                .choose()
                .thenCompose(port -> {
                    var call =
                            endpoints.call(
                                    port,
                                    caller,
                                    LeaseGrpc.getLeaseKeepAliveMethod(),
                                    0,
                                    response -> {
                                        Renewal renewal = unanswered.remove();
                                        endpoints.process.trace(
                                                "renews a lease: " + Reply.of(response));
                                        checkExecuted(
                                                renewal.request(),
                                                Reply.of(response),
                                                renewal.sent());
                                    });
                    long delayNanos = 0;
                    for (long id : ids) {
                        delayNanos += world.between(MILLISECOND / 100, 30 * MILLISECOND);
                        endpoints.process.after(
                                delayNanos,
                                () -> {
                                    var request =
                                            LeaseKeepAliveRequest.newBuilder().setID(id).build();
                                    unanswered.add(new Renewal(request, model.mark()));
                                    call.send(request);
                                    call.stall(
                                            world.chance(0.1)
                                                    ? world.between(MILLISECOND, SECOND)
                                                    : 0);
                                });
                    }
                    endpoints.process.after(delayNanos + 1, call::halfClose);
                    return endpoints.whenClosed(
                            call,
                            status -> {
                                if (status.isOk()
                                        ? !unanswered.isEmpty()
                                        : !EtcdEndpoints.isTransient(Reply.of(status))) {
                                    world.fail(
                                            "a keep-alive stream ends with %s and %d unanswered requests"
                                                    .formatted(status, unanswered.size()));
                                }
                            });
                });
    }

    CompletableFuture<?> timeToLive(LeaseTimeToLiveRequest request) {
        return call(
                LeaseGrpc.getLeaseTimeToLiveMethod(),
                request,
                (reply, sent) -> {
                    long ttl =
                            reply.response() instanceof LeaseTimeToLiveResponse response
                                    ? response.getTTL()
                                    : 0;
                    checkAnyOf(
                            request,
                            reply,
                            model.statesSince(sent),
                            state -> timeToLive(request, state, ttl));
                });
    }

    /** Any remaining time below the TTL is valid, because renewals and outages extend it. */
    private static Reply timeToLive(LeaseTimeToLiveRequest request, ModelState state, long ttl) {
        var response =
                LeaseTimeToLiveResponse.newBuilder()
                        .setHeader(state.header())
                        .setID(request.getID())
                        .setTTL(-1);
        ModelLease lease = state.leases().get(request.getID());
        if (lease != null) {
            response.setGrantedTTL(lease.ttlSeconds())
                    .setTTL(Math.clamp(ttl, 0, lease.ttlSeconds() - 1))
                    .addAllKeys(
                            request.getKeys()
                                    ? state.current().keysOfLease(request.getID())
                                    : List.of());
        }
        return Reply.of(response.build());
    }

    CompletableFuture<?> listLeases() {
        var request = LeaseLeasesRequest.getDefaultInstance();
        return call(
                LeaseGrpc.getLeaseLeasesMethod(),
                request,
                (reply, sent) ->
                        checkAnyOf(
                                request,
                                reply.response() instanceof LeaseLeasesResponse response
                                        ? leaseList(
                                                response.getHeader(),
                                                response.getLeasesList().stream()
                                                        .map(LeaseStatus::getID))
                                        : reply,
                                model.statesSince(sent),
                                state ->
                                        leaseList(
                                                state.header(), state.leases().keySet().stream())));
    }

    private static Reply leaseList(ResponseHeader header, Stream<Long> ids) {
        var response = LeaseLeasesResponse.newBuilder().setHeader(header);
        ids.sorted().forEach(id -> response.addLeasesBuilder().setID(id));
        return Reply.of(response.build());
    }

    private <Q extends Message> CompletableFuture<?> call(
            MethodDescriptor<Q, ? extends Message> method,
            Q request,
            BiConsumer<Reply, EtcdModel.Mark> check) {
        EtcdModel.Mark sent = model.mark();
        long timeoutNanos =
                world.chance(deadlineShare) ? world.between(SECOND / 2, 20 * SECOND) : 0;
        return call(method, request, timeoutNanos, reply -> check.accept(reply, sent));
    }

    private <Q extends Message, R extends Message> CompletableFuture<?> call(
            MethodDescriptor<Q, R> method, Q request, long timeoutNanos, Consumer<Reply> check) {
        String name =
                "#" + world.nextSequence() + " " + method.getBareMethodName() + " of " + caller;
        List<R> responses = new ArrayList<>();
        return endpoints
                .choose()
                .thenCompose(port -> {
                    endpoints.process.trace(
                            name + " to " + port.process.host() + ": " + Reply.describe(request));
                    var call = endpoints.call(port, caller, method, timeoutNanos, responses::add);
                    call.send(request);
                    call.halfClose();
                    return endpoints
                            .whenClosed(
                                    call,
                                    status -> {
                                        Reply reply =
                                                status.isOk()
                                                        ? Reply.of(merge(responses))
                                                        : Reply.of(status);
                                        endpoints.process.trace(name + " returns " + reply);
                                        world.reached(
                                                "etcd "
                                                        + method.getBareMethodName()
                                                        + " "
                                                        + status.getCode());
                                        check.accept(reply);
                                    })
                            .thenCombine(
                                    call.closed(),
                                    (_, status) -> {
                                        if (EtcdEndpoints.isTransient(Reply.of(status))) {
                                            throw new UnavailableException(status.toString());
                                        }
                                        return status;
                                    });
                });
    }

    /** A request that has not been in the log must have changed nothing. */
    private void checkRead(Message request, Reply reply, EtcdModel.Mark sent) {
        boolean isSerializable =
                request instanceof TxnRequest txn
                        ? txn.getSuccessCount() + txn.getFailureCount() == 0
                        : ((RangeRequest) request).getSerializable();
        checkAnyOf(
                request,
                reply,
                isSerializable ? model.allStates() : model.statesSince(sent),
                state -> {
                    Reply denial = caller.denial(state, /* accessesKeys= */ true);
                    if (denial != null) {
                        return denial;
                    }
                    ModelTxn txn = model.newTxn(state);
                    Reply expected = txn.execute(request);
                    return txn.result().number() == state.revision()
                            ? expected
                            : new Reply(null, "a log entry");
                });
    }

    private void checkExecuted(Message request, Reply reply, EtcdModel.Mark sent) {
        if (ModelCaller.DENIALS.contains(reply)) {
            // A lease may still have keys that a pending write deletes.
            boolean mayAccessKeys = !(request instanceof LeaseGrantRequest);
            checkAnyOf(
                    request,
                    reply,
                    model.statesSince(sent),
                    state ->
                            Objects.requireNonNullElse(
                                    caller.denial(state, mayAccessKeys),
                                    new Reply(null, "a log entry")));
            return;
        }
        List<EtcdModel.Execution> executions = model.executionsSince(sent, request);
        checkAnyOf(
                request,
                reply,
                executions,
                each -> Objects.requireNonNullElse(denial(caller, each), each.reply()));
        // Of several equal requests, the last one was executed no earlier than that of this client.
        executions.reversed().stream()
                .filter(each -> each.reply().equals(reply))
                .findFirst()
                .map(EtcdModel.Execution::lease)
                .ifPresent(lease -> lease.onAcknowledged(sent.nanos()));
    }

    /** Returns the denial that should have prevented an execution, or null. */
    private static @Nullable Reply denial(ModelCaller sender, EtcdModel.Execution execution) {
        ModelState state = execution.before();
        return sender.denial(
                state,
                switch (execution.request()) {
                    case LeaseGrantRequest _ -> false;
                    case LeaseRevokeRequest revocation ->
                            !state.current().keysOfLease(revocation.getID()).isEmpty();
                    default -> true;
                });
    }

    private <T> void checkAnyOf(
            Message request, Reply reply, List<T> candidates, Function<T, Reply> expected) {
        if (!EtcdEndpoints.isTransient(reply)
                && candidates.stream().map(expected).noneMatch(reply::equals)) {
            world.fail(
                    "%s {%s} of %s returns {%s}, but the model allows %s"
                            .formatted(
                                    request.getDescriptorForType().getName(),
                                    Reply.describe(request),
                                    caller,
                                    reply,
                                    candidates.stream()
                                            .map(expected)
                                            .distinct()
                                            .limit(3)
                                            .toList()));
        }
    }

    /**
     * Checks that no write was applied twice, after its rejection, or without permission. Call it
     * at the end.
     */
    void checkWrites() {
        for (Ended write : ended) {
            List<EtcdModel.Execution> executions =
                    model.executionsSince(write.sent(), write.request());
            if (executions.stream().anyMatch(each -> denial(write.caller(), each) != null)) {
                world.fail(
                        "{%s} of %s was executed without permission"
                                .formatted(Reply.describe(write.request()), write.caller()));
            }
            if (executions.size() > write.maxExecutions()) {
                world.fail(
                        "{%s} was executed %d times; the maximum is %d"
                                .formatted(
                                        Reply.describe(write.request()),
                                        executions.size(),
                                        write.maxExecutions()));
            }
        }
    }
}
