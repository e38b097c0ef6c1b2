package io.flaredb.client.internal.backups;

import com.google.common.collect.AbstractIterator;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.internal.administration.AdminCalls;
import io.flaredb.client.internal.administration.ClusterAdmin;
import io.flaredb.client.internal.administration.PreSplitter;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.PinnedSender;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.flaredb.proto.auth.ImportPolicyRequest;
import io.flaredb.proto.kv.ExportExtensionsRequest;
import io.flaredb.proto.kv.ExportExtensionsResponse;
import io.flaredb.proto.kv.GetRestoreStateRequest;
import io.flaredb.proto.kv.GetRestoreStateResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RestoreRegionRequest;
import io.flaredb.proto.kv.RestoreStatus;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RecordBackupRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Sends the requests of a backup or restore. Each has the client's timeout. Thread-safe. */
final class BackupRpcs {
    private final Backend backend;
    private final OperationRunner runner;
    private final AdminCalls calls;

    BackupRpcs(Backend backend, OperationRunner runner) {
        this.backend = backend;
        this.runner = runner;
        this.calls = new AdminCalls(backend, runner);
    }

    /** A region and its response to GetRestoreState. */
    record RegionState(KeyRange range, GetRestoreStateResponse response) {
        RestoreStatus status() {
            return response.getStatus();
        }

        boolean isIn(RestoreStatus.Phase phase) {
            return status().getPhase() == phase;
        }
    }

    /** Reads the state of every region, in key order. */
    List<RegionState> regions() {
        List<RegionState> regions = new ArrayList<>();
        Bytes start = Bytes.EMPTY;
        do {
            RegionState region = regionAt(start);
            regions.add(region);
            start = region.range().endExclusive();
        } while (!start.isEmpty());
        return regions;
    }

    private RegionState regionAt(Bytes key) {
        return read(deadline ->
                backend.kv()
                        .read(
                                KvMethod.GET_RESTORE_STATE,
                                key,
                                region ->
                                        GetRestoreStateRequest.newBuilder()
                                                .setContext(region.context())
                                                .build(),
                                (region, state) -> new RegionState(region.range(), state),
                                deadline));
    }

    /** Reads the entries of all extensions from a snapshot, one page per step of the iterator. */
    Iterable<ExportExtensionsResponse> extensionPages(long timestamp, boolean countOnly) {
        KvSender pinned = new PinnedSender(backend.kv(), timestamp);
        return () ->
                new AbstractIterator<>() {
                    private Bytes start = Namespace.ALL.startInclusive();

                    @Override
                    protected @Nullable ExportExtensionsResponse computeNext() {
                        if (!Namespace.ALL.contains(start)) {
                            return endOfData();
                        }
                        var request =
                                ExportExtensionsRequest.newBuilder()
                                        .setStartKey(KvMessageMapper.toProto(start))
                                        .setCountOnly(countOnly)
                                        .build();
                        Bytes key = Namespace.routingKey(start);
                        ExportExtensionsResponse page =
                                read(deadline ->
                                        pinned.read(
                                                KvMethod.EXPORT_EXTENSIONS,
                                                key,
                                                request,
                                                deadline));
                        start = KvMessageMapper.toBytes(page.getResumeKey());
                        return page;
                    }
                };
    }

    /** A region's range and its status after a step. */
    record StepResult(KeyRange range, RestoreStatus status) {}

    /** Sends a step to the region that contains a key. */
    CompletableFuture<StepResult> send(Bytes key, RestoreRegionRequest step) {
        return runner.start(deadline ->
                backend.kv()
                        .read(
                                KvMethod.RESTORE_REGION,
                                key,
                                region -> step.toBuilder().setContext(region.context()).build(),
                                (region, response) ->
                                        new StepResult(region.range(), response.getStatus()),
                                deadline));
    }

    Cluster admin() {
        return new ClusterAdmin(calls);
    }

    PreSplitter splitter() {
        return new PreSplitter(calls);
    }

    ExportPolicyResponse exportPolicy() {
        return calls.queryPd(
                AuthGrpc.getExportPolicyMethod(),
                id -> GetPolicyRequest.newBuilder().setClusterId(id).build());
    }

    long timestamp() {
        return read(deadline -> backend.timestamps(1, deadline)).first();
    }

    long advanceTso(AdvanceTsoRequest request) {
        return calls.changePd(
                        PlacementDriverGrpc.getAdvanceTsoMethod(),
                        id -> request.toBuilder().setClusterId(id).build(),
                        "the timestamps may have been advanced")
                .getTimestamp();
    }

    void recordBackup() {
        calls.changePd(
                PlacementDriverGrpc.getRecordBackupMethod(),
                id -> RecordBackupRequest.newBuilder().setClusterId(id).build(),
                "the backup may have been recorded");
    }

    void importPolicy(ImportPolicyRequest.Builder policy) {
        calls.changePolicy(
                AuthGrpc.getImportPolicyMethod(), id -> policy.clone().setClusterId(id).build());
    }

    private <T> T read(Function<Deadline, CompletableFuture<T>> request) {
        return FutureWaiter.read(runner.start(request));
    }
}
