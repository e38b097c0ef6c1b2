package io.flaredb.it.fleet;

import com.google.protobuf.ByteString;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.WatchEventType;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.grpc.Context;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * A client that uses only the generated stubs, as one in another language would. It has one
 * connection, and moves to the next node if its watch fails or is silent, as {@code
 * docs/how-to/other-languages.md} advises. Thread-safe.
 */
final class GrpcFleetClient {
    private static final long TIMEOUT_SECONDS = 5;
    private static final long MAX_SILENCE_NANOS = TimeUnit.SECONDS.toNanos(6);
    private static final Set<Status.Code> REJECTIONS =
            Set.of(
                    Status.Code.INVALID_ARGUMENT,
                    Status.Code.FAILED_PRECONDITION,
                    Status.Code.RESOURCE_EXHAUSTED);

    private final List<String> nodes;
    private final Duration ttl;
    private final Timer timer;
    private final FleetMember member;
    private final AtomicInteger connections = new AtomicInteger();
    private volatile ManagedChannel channel;
    private volatile String cursor = "";
    private volatile long lastResponseNanos;

    GrpcFleetClient(List<String> nodes, Duration ttl, Timer timer, FleetMember member) {
        this.nodes = new ArrayList<>(nodes);
        Collections.shuffle(this.nodes);
        this.ttl = ttl;
        this.timer = timer;
        this.member = member;
        this.channel = connect(this.nodes.getFirst());
    }

    static ManagedChannel connect(String address) {
        return Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
                .disableRetry()
                .directExecutor()
                .offloadExecutor(Runnable::run)
                .build();
    }

    void start() {
        watch();
        RequestId id =
                RequestId.newBuilder()
                        .setClientId(ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE))
                        .setSequence(1)
                        .setLowestInFlight(1)
                        .setSessionStartMs(System.currentTimeMillis())
                        .build();
        grant(LeaseGrantRequest.newBuilder().setTtlMs(ttl.toMillis()).setRequestId(id).build());
    }

    private void grant(LeaseGrantRequest request) {
        FlareKvGrpc.newStub(channel)
                .withDeadlineAfter(1, TimeUnit.MINUTES)
                .leaseGrant(
                        request,
                        new Observer<>(
                                response -> {
                                    member.leased.complete(null);
                                    renewLater(response.getLeaseId());
                                },
                                status -> {
                                    if (REJECTIONS.contains(status.getCode())) {
                                        member.failure.complete("the grant failed: " + status);
                                    } else {
                                        afterBackoff(() -> grant(request));
                                    }
                                }));
    }

    private void renewLater(ByteString lease) {
        timer.after(ttl.toNanos() / 3, () -> renew(lease));
    }

    private void renew(ByteString lease) {
        FlareKvGrpc.newStub(channel)
                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                .leaseKeepAlive(
                        LeaseKeepAliveRequest.newBuilder().addLeaseIds(lease).build(),
                        new Observer<>(
                                response -> {
                                    if (response.getTtlMs(0) == 0) {
                                        member.failure.complete("the lease has ended");
                                    } else {
                                        renewLater(lease);
                                    }
                                },
                                _ -> afterBackoff(() -> renew(lease))));
    }

    private void watch() {
        WatchRequest request =
                WatchRequest.newBuilder()
                        .setStartKey(ByteString.copyFrom(FleetMember.KEY.unsafeArray()))
                        .setEndKey(ByteString.copyFrom(FleetMember.KEY.next().unsafeArray()))
                        .setCursor(cursor)
                        .build();
        Context.CancellableContext call = Context.ROOT.withCancellation();
        Observer<WatchResponse> observer =
                new Observer<>(
                        this::onResponse,
                        status -> {
                            call.close();
                            onWatchFailed(status);
                        });
        lastResponseNanos = System.nanoTime();
        call.run(() -> FlareWatchGrpc.newStub(channel).watch(request, observer));
        cancelWhenSilent(call);
    }

    private void cancelWhenSilent(Context.CancellableContext call) {
        long remainingNanos = lastResponseNanos + MAX_SILENCE_NANOS - System.nanoTime();
        if (remainingNanos <= 0) {
            call.close();
        } else if (!call.isCancelled()) {
            timer.after(remainingNanos, () -> cancelWhenSilent(call));
        }
    }

    private void onResponse(WatchResponse response) {
        lastResponseNanos = System.nanoTime();
        cursor = response.getCursor();
        member.watching.complete(null);
        response.getEventsList().forEach(event -> onEvent(event.getType()));
    }

    private void onEvent(WatchEventType type) {
        if (type != WatchEventType.WATCH_EVENT_TYPE_PUT || !member.notified.complete(null)) {
            member.failure.complete("unexpected event: " + type);
        }
    }

    private void onWatchFailed(Status status) {
        if (REJECTIONS.contains(status.getCode())) {
            member.failure.complete("the watch failed: " + status);
            return;
        }
        afterBackoff(() -> {
            channel.shutdown();
            channel = connect(nodes.get(connections.incrementAndGet() % nodes.size()));
            watch();
        });
    }

    /** Waits for gRPC's initial reconnect backoff: 1 s with 20% of jitter. */
    private void afterBackoff(Runnable action) {
        timer.after(
                TimeUnit.MILLISECONDS.toNanos(ThreadLocalRandom.current().nextInt(800, 1_200)),
                action);
    }

    private record Observer<R>(Consumer<R> onResponse, Consumer<Status> onFailure)
            implements StreamObserver<R> {
        @Override
        public void onNext(R response) {
            onResponse.accept(response);
        }

        @Override
        public void onError(Throwable error) {
            onFailure.accept(Status.fromThrowable(error));
        }

        @Override
        public void onCompleted() {}
    }
}
