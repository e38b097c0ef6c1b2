package io.flaredb.rpc.auth;

import io.flaredb.proto.auth.PolicyDistributionGrpc;
import io.flaredb.proto.auth.PushPolicyRequest;
import io.flaredb.proto.auth.PushPolicyResponse;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** Implements the PolicyDistribution service of authpb.proto. Thread-safe. */
public final class PolicyReceiver extends PolicyDistributionGrpc.PolicyDistributionImplBase {
    private static final int MAX_CALLS_IN_FLIGHT = 16;

    private final Semaphore calls = new Semaphore(MAX_CALLS_IN_FLIGHT);
    private final LongSupplier clusterId;
    private final Consumer<PushPolicyRequest> install;

    /**
     * Creates the service.
     *
     * @param clusterId returns the cluster of this process, or 0. It must not block
     * @param install enforces and persists the policy. It may block
     */
    public PolicyReceiver(LongSupplier clusterId, Consumer<PushPolicyRequest> install) {
        this.clusterId = clusterId;
        this.install = install;
    }

    /** Registers the gauge of the policy revision that a component, "store" or "pd", has. */
    public static void registerGauge(
            MeterRegistry registry, String component, LongSupplier revision) {
        Gauge.builder("flaredb.auth.policy.revision", revision::getAsLong)
                .description("The revision of the users and roles that this process has received")
                .tag("component", component)
                .register(registry);
    }

    @Override
    public void pushPolicy(PushPolicyRequest request, StreamObserver<PushPolicyResponse> out) {
        long own = clusterId.getAsLong();
        if (own == 0 || own != request.getClusterId()) {
            fail(
                    out,
                    Status.FAILED_PRECONDITION,
                    "this server is not part of cluster "
                            + Long.toUnsignedString(request.getClusterId()));
            return;
        }
        if (!calls.tryAcquire()) {
            fail(out, Status.RESOURCE_EXHAUSTED, "too many policies are being saved; retry later");
            return;
        }
        // Without a cancel handler, responding to a cancelled call throws.
        ((ServerCallStreamObserver<PushPolicyResponse>) out).setOnCancelHandler(() -> {});
        Thread.ofVirtual().name("policy-install").start(() -> installAndRespond(request, out));
    }

    private void installAndRespond(
            PushPolicyRequest request, StreamObserver<PushPolicyResponse> out) {
        try {
            install.accept(request);
        } catch (RuntimeException e) {
            fail(out, Status.UNAVAILABLE, "cannot save the access policy: " + e.getMessage());
            return;
        } finally {
            calls.release();
        }
        out.onNext(PushPolicyResponse.getDefaultInstance());
        out.onCompleted();
    }

    private static void fail(StreamObserver<?> out, Status status, String description) {
        out.onError(status.withDescription(description).asRuntimeException());
    }
}
