package io.flaredb.pd.rebuild;

import com.google.common.collect.Iterables;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.tso.TimestampLayout;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.recovery.FencePdRequest;
import io.flaredb.proto.recovery.FencePdResponse;
import io.flaredb.proto.recovery.GetStoreReportRequest;
import io.flaredb.proto.recovery.PdRecoveryGrpc;
import io.flaredb.proto.recovery.RebuildPdRequest;
import io.flaredb.proto.recovery.RebuildPdResponse;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.proto.recovery.StoreReport;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.version.ClusterVersion;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements the PdRecovery service of recoverypb.proto, which makes this process the only member
 * of a rebuilt placement driver (PD). Thread-safe.
 *
 * <p>Every surviving store durably accepts the new generation and its counters before the member is
 * created. An interrupted rebuild can therefore be repeated: it starts yet another generation, with
 * higher counters. One fenced store is enough to stop the old PD, so no store is fenced until all
 * have accepted a dry run.
 */
public final class PdRebuildService extends PdRecoveryGrpc.PdRecoveryImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(PdRebuildService.class);

    private static final int MAX_STORES = 4_096;
    private static final int MAX_ADDRESS_LENGTH = 260;
    private static final int MAX_CONCURRENT_CALLS = 256;

    /** A store first probes the lost PD for 5 s, and each probe may have to time out. */
    private static final Duration STORE_TIMEOUT = Duration.ofSeconds(20);

    private final AtomicBoolean running = new AtomicBoolean();
    private final PdNode node;
    private final @Nullable HostAndPort ownStore;

    /**
     * Creates the service.
     *
     * @param node a started member, which may be uninitialized
     * @param ownStore the address of the store in this process, or null if there is none
     */
    public PdRebuildService(PdNode node, @Nullable HostAndPort ownStore) {
        this.node = node;
        this.ownStore = ownStore;
    }

    @Override
    public void rebuildPd(RebuildPdRequest request, StreamObserver<RebuildPdResponse> out) {
        if (!running.compareAndSet(false, true)) {
            out.onError(aborted("another recovery is in progress on this server"));
            return;
        }
        ServerCallStreamObserver<RebuildPdResponse> call =
                (ServerCallStreamObserver<RebuildPdResponse>) out;
        call.setOnCancelHandler(() -> {}); // Otherwise responding to a cancelled call throws.
        Thread.ofPlatform()
                .daemon()
                .name("pd-rebuild")
                .start(() -> {
                    try {
                        out.onNext(rebuildExclusively(request, call::isCancelled));
                        out.onCompleted();
                    } catch (StatusRuntimeException e) {
                        out.onError(e);
                    } catch (RuntimeException e) {
                        LOG.warn("cannot rebuild the placement driver", e);
                        out.onError(
                                aborted("cannot rebuild the placement driver: " + e.getMessage()));
                    }
                });
    }

    /** Ends before the response is sent, so that the caller's next request is accepted. */
    private RebuildPdResponse rebuildExclusively(
            RebuildPdRequest request, BooleanSupplier isCancelled) {
        try {
            return rebuild(request, isCancelled);
        } finally {
            running.set(false);
        }
    }

    private RebuildPdResponse rebuild(RebuildPdRequest request, BooleanSupplier isCancelled) {
        List<HostAndPort> seeds = validate(request);
        if (ownStore == null && node.isInitialized()) {
            throw RebuildPlan.rejected(
                    "the server at %s is already a PD member; if its PD is lost, restart it with an empty data directory and --join"
                            .formatted(node.advertisedAddress()));
        }
        Map<HostAndPort, StoreReport> reports = collect(seeds);
        long clockFloor =
                TimestampLayout.firstOf(
                        Math.clamp(nowMillis(), 0, TimestampLayout.MAX_MILLIS >> 1));
        RebuildPlan plan =
                new RebuildPlan(
                        reports.values(),
                        Set.copyOf(request.getLostStoreIdsList()),
                        Math.max(clockFloor, request.getAbove()));
        if (node.isInitialized()
                && (node.clusterId() != plan.clusterId()
                        || PdGeneration.ofMember(node.memberId())
                                >= plan.checkpoint().getGeneration())) {
            throw RebuildPlan.rejected(
                    "the PD member at %s belongs to another cluster or to a later generation than the stores; run the recovery on another node"
                            .formatted(node.advertisedAddress()));
        }
        String tooOld =
                ClusterVersion.findProblem(
                        node.options().version(), plan.checkpoint().getClusterVersion());
        if (tooOld != null) {
            throw RebuildPlan.rejected("the server at " + node.advertisedAddress() + " " + tooOld);
        }
        if (request.getConfirm()) {
            fence(plan, reports, /* dryRun= */ true);
            if (isCancelled.getAsBoolean()) {
                throw aborted("the request was cancelled before any store was fenced");
            }
            Map<Long, RegisterStoreRequest> registrations =
                    fence(plan, reports, /* dryRun= */ false);
            node.replaceCluster(
                    plan.clusterId(), plan.memberId(), plan.records(registrations, nowMillis()));
            LOG.warn(
                    "rebuilt the placement driver from {} stores; this server is its member {}",
                    reports.size(),
                    plan.memberId());
        }
        return plan.summary()
                .setMember(
                        PdMember.newBuilder()
                                .setId(plan.memberId())
                                .setAddress(node.advertisedAddress()))
                .build();
    }

    /** Returns the addresses at which the search for stores starts. */
    private List<HostAndPort> validate(RebuildPdRequest request) {
        if (request.getStoreAddressesCount() > MAX_STORES
                || request.getLostStoreIdsCount() > MAX_STORES) {
            throw invalid("the request lists more than " + MAX_STORES + " stores");
        }
        if (request.getAbove() < 0) {
            throw invalid(
                    "--above is %s; it must be below 2^63"
                            .formatted(Long.toUnsignedString(request.getAbove())));
        }
        List<HostAndPort> seeds = new ArrayList<>();
        if (ownStore != null) {
            seeds.add(ownStore);
        }
        for (String address : request.getStoreAddressesList()) {
            if (address.length() > MAX_ADDRESS_LENGTH) {
                throw invalid(
                        "a store address is %d characters; the maximum is %d"
                                .formatted(address.length(), MAX_ADDRESS_LENGTH));
            }
            try {
                seeds.add(HostAndPort.parseReachable(address));
            } catch (IllegalArgumentException e) {
                throw invalid(String.valueOf(e.getMessage()));
            }
        }
        return seeds;
    }

    /** Follows the addresses in the stores' checkpoints. Returns one report for each process. */
    private Map<HostAndPort, StoreReport> collect(List<HostAndPort> seeds) {
        Map<HostAndPort, StoreReport> reports = new LinkedHashMap<>();
        Set<Store> reported = new HashSet<>();
        Set<HostAndPort> contacted = new HashSet<>();
        Set<HostAndPort> next = new LinkedHashSet<>(seeds);
        while (!next.isEmpty()) {
            contacted.addAll(next);
            for (List<HostAndPort> batch : Iterables.partition(next, MAX_CONCURRENT_CALLS)) {
                List<OneShotCall<StoreReport>> calls =
                        batch.stream()
                                .map(address ->
                                        call(
                                                address,
                                                StoreCheckpointGrpc.getGetStoreReportMethod(),
                                                GetStoreReportRequest.getDefaultInstance()))
                                .toList();
                for (OneShotCall<StoreReport> call : calls) {
                    StoreReport report = call.await();
                    if (report != null && reported.add(report.getStore())) {
                        reports.put(call.address(), report);
                        contacted.add(HostAndPort.parse(report.getStore().getAddress()));
                    } else if (call.status().getCode() == Status.Code.FAILED_PRECONDITION) {
                        throw RebuildPlan.rejected(
                                "the placement driver is not lost: "
                                        + call.status().getDescription());
                    }
                }
            }
            if (reports.isEmpty()) {
                break;
            }
            next.clear();
            RebuildPlan.newestCheckpoint(reports.values()).getStoresList().stream()
                    .map(status -> status.getStore().getAddress())
                    .filter(address -> !address.isEmpty())
                    .map(HostAndPort::parse)
                    .filter(address -> !contacted.contains(address))
                    .forEach(next::add);
        }
        if (reports.isEmpty()) {
            throw RebuildPlan.rejected(
                    "no store of a cluster has responded; start the surviving stores, and give the address of one in --stores");
        }
        return reports;
    }

    /** Returns the registration of each store, by store ID. */
    private Map<Long, RegisterStoreRequest> fence(
            RebuildPlan plan, Map<HostAndPort, StoreReport> reports, boolean dryRun) {
        Map<Long, RegisterStoreRequest> registrations = new HashMap<>();
        for (var batch : Iterables.partition(reports.entrySet(), MAX_CONCURRENT_CALLS)) {
            List<OneShotCall<FencePdResponse>> calls =
                    batch.stream()
                            .map(store ->
                                    call(
                                            store.getKey(),
                                            StoreCheckpointGrpc.getFencePdMethod(),
                                            FencePdRequest.newBuilder()
                                                    .setClusterId(plan.clusterId())
                                                    .setStoreId(store.getValue().getStore().getId())
                                                    .setCheckpoint(plan.checkpoint())
                                                    .setDryRun(dryRun)
                                                    .build()))
                            .toList();
            for (OneShotCall<FencePdResponse> call : calls) {
                FencePdResponse response = call.await();
                if (response == null && dryRun) {
                    throw RebuildPlan.rejected(
                            "the store at %s cannot fence the old placement driver: %s; nothing was changed, so repeat the recovery if the placement driver is still lost"
                                    .formatted(call.address(), call.describeFailure()));
                }
                if (response == null) {
                    throw aborted(
                            "cannot fence the old placement driver on the store at %s: %s"
                                    .formatted(call.address(), call.describeFailure()));
                }
                registrations.put(
                        response.getRegistration().getStoreId(), response.getRegistration());
            }
        }
        return registrations;
    }

    private <Q, R> OneShotCall<R> call(
            HostAndPort address, MethodDescriptor<Q, R> method, Q request) {
        return node.call(address, method, request, STORE_TIMEOUT);
    }

    private long nowMillis() {
        return node.options().environment().clock().currentTimeMillis();
    }

    private static StatusRuntimeException invalid(String description) {
        return Status.INVALID_ARGUMENT.withDescription(description).asRuntimeException();
    }

    private static StatusRuntimeException aborted(String description) {
        return Status.ABORTED
                .withDescription(description + "; repeat the recovery")
                .asRuntimeException();
    }
}
