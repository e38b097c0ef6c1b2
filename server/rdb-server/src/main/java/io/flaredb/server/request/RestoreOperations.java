package io.flaredb.server.request;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.extension.ExtensionExecutors;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.kv.ExportExtensionsRequest;
import io.flaredb.proto.kv.ExportExtensionsResponse;
import io.flaredb.proto.kv.GetRestoreStateRequest;
import io.flaredb.proto.kv.GetRestoreStateResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.RestoreRegionRequest;
import io.flaredb.proto.kv.RestoreRegionResponse;
import io.flaredb.proto.kv.RestoreStatus;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.readsnapshot.ReadSource;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.KvView;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;

/** The entries of {@link KvOperations} that create and restore a backup. Thread-safe. */
final class RestoreOperations {
    private static final int EXPORT_PAGE_BYTES = 1 << 20;

    private final StorageEngine engine;
    private final KvAuthorizer authorizer;
    private final NamespaceGuard guard;
    private final RegionRouter router;
    private final Counter loadedBytes;

    RestoreOperations(
            StorageEngine engine,
            KvAuthorizer authorizer,
            NamespaceGuard guard,
            RegionRouter router,
            MeterRegistry registry) {
        this.engine = engine;
        this.authorizer = authorizer;
        this.guard = guard;
        this.router = router;
        this.loadedBytes =
                Counter.builder("flaredb.restore.loaded.bytes")
                        .description(
                                "Size of the backup entries that the store has committed as a leader")
                        .register(registry);
    }

    void addTo(KvOperations table) {
        table.register(KvMethod.GET_RESTORE_STATE, this::getState);
        table.register(KvMethod.RESTORE_REGION, this::restore);
        table.register(KvMethod.EXPORT_EXTENSIONS, this::exportExtensions);
    }

    private KvOperation<ExportExtensionsResponse> exportExtensions(
            ExportExtensionsRequest request, CallerIdentity caller) {
        authorizer.requireClusterAdmin(KvMethod.EXPORT_EXTENSIONS.name(), caller);
        regionOf(request.getContext());
        if (request.getContext().getSnapshotTimestamp() == 0) {
            throw new IllegalArgumentException(
                    "snapshot_timestamp is 0; an export must name a snapshot");
        }
        Bytes start = Bytes.wrap(request.getStartKey().toByteArray());
        boolean countOnly = request.getCountOnly();
        Function<ReadSource.View, ExportExtensionsResponse> page =
                view -> {
                    authorizer.rejectIfDenied(
                            KvMethod.EXPORT_EXTENSIONS.name(),
                            caller,
                            guard.findDenial(view.range()));
                    return exportPage(view, start, countOnly);
                };
        return new KvOperation.Read<>(
                new KeyScope.Routing(KeyScope.of(Namespace.routingKey(start))),
                request.getSerializedSize(),
                null,
                new ReadSource(engine).bind(request.getContext(), page));
    }

    private static ExportExtensionsResponse exportPage(
            ReadSource.View view, Bytes start, boolean countOnly) {
        KvView data = view.data();
        KeyRange range = new KeyRange(start, view.range().endExclusive());
        ScanPage<RawEntry> page =
                data.scanExtensions(
                        new RangeScan(
                                range,
                                SizeLimits.MAX_BATCH_ENTRIES,
                                EXPORT_PAGE_BYTES,
                                false,
                                countOnly));
        var response =
                ExportExtensionsResponse.newBuilder()
                        .setCount(page.entries().size())
                        .setResumeKey(
                                ByteStrings.toProto(
                                        Objects.requireNonNullElse(
                                                page.resumeKey(), range.endExclusive())));
        for (RawEntry entry : page.entries()) {
            if (!countOnly && isBackedUp(data, entry)) {
                response.addEntries(
                        BackupEntry.newBuilder()
                                .setExtension(true)
                                .setKey(ByteStrings.toProto(entry.key()))
                                .setValue(ByteStrings.toProto(backedUpValue(entry))));
            }
        }
        return response.build();
    }

    private static Bytes backedUpValue(RawEntry entry) {
        Namespace namespace = RestoreStep.LoadExtensions.namespaceOf(entry);
        return ExtensionExecutors.extensionOf(namespace).backedUpValue(namespace, entry);
    }

    private static boolean isBackedUp(KvView data, RawEntry entry) {
        Namespace namespace = RestoreStep.LoadExtensions.namespaceOf(entry);
        return ExtensionExecutors.extensionOf(namespace)
                .isBackedUp(
                        namespace,
                        entry,
                        key -> {
                            var scan =
                                    new RangeScan(
                                            new KeyRange(key, key.next()), 1, EXPORT_PAGE_BYTES);
                            List<RawEntry> found = data.scanExtensions(scan).entries();
                            return found.isEmpty() ? null : found.getFirst().value();
                        });
    }

    private KvOperation<GetRestoreStateResponse> getState(
            GetRestoreStateRequest request, CallerIdentity caller) {
        authorizer.requireClusterAdmin(KvMethod.GET_RESTORE_STATE.name(), caller);
        RegionId id = regionOf(request.getContext());
        return new KvOperation.Read<>(
                new KeyScope.Routing(new KeyScope.Keys(List.of())),
                request.getSerializedSize(),
                null,
                region -> {
                    var before = statusOf(engine.applyState(id));
                    boolean hasData = hasData(region);
                    ApplyState state = engine.applyState(id);
                    if (!statusOf(state).equals(before)) {
                        // The data may belong to the earlier phase.
                        throw RegionErrors.serverIsBusy(RejectionReason.RESTORE);
                    }
                    return GetRestoreStateResponse.newBuilder()
                            .setStatus(statusOf(state))
                            .setHasData(hasData)
                            .addAllExtensions(ExtensionExecutors.types())
                            .setHighestVersion(
                                    UnsignedLongs.max(state.highestVersion(), state.versionBase()))
                            .build();
                });
    }

    /**
     * Checks the locks first, because a transaction releases them after it has written its keys.
     */
    private boolean hasData(RegionPeer region) {
        return region.stateMachine().transactions().hasLocks()
                || engine.count(region.range(), 1).count() > 0
                || engine.extensions().firstNamespace(region.range()) != null
                || engine.countVersioned(region.range(), 1).count() > 0;
    }

    private KvOperation<RestoreRegionResponse> restore(
            RestoreRegionRequest request, CallerIdentity caller) {
        authorizer.requireClusterAdmin(KvMethod.RESTORE_REGION.name(), caller);
        RegionId id = regionOf(request.getContext());
        RestoreStep step = stepOf(request);
        if (step instanceof RestoreStep.Close) {
            checkReplaceable(id, caller);
        }
        int sizeBytes = request.getLoad().getSerializedSize();
        String arguments =
                request.hasLoad()
                        ? null
                        : "region_id=%s attempt=%s step=%s"
                                .formatted(
                                        id,
                                        Long.toUnsignedString(request.getAttempt()),
                                        request.getStepCase());
        return KvOperation.Write.blind(
                new Command.Restore(request.getAttempt(), step),
                RequestId.getDefaultInstance(),
                applied -> {
                    loadedBytes.increment(sizeBytes);
                    if (arguments != null) {
                        authorizer.audit(KvMethod.RESTORE_REGION, caller, arguments);
                    }
                    return RestoreRegionResponse.newBuilder()
                            .setStatus(statusOf(engine.applyState(id)))
                            .build();
                });
    }

    /** Only the client requires an empty region. The data of an unfinished attempt may go. */
    private void checkReplaceable(RegionId id, CallerIdentity caller) {
        RegionPeer region = router.find(id.value());
        if (guard.isActive()
                && region != null
                && RestorePhase.of(engine.applyState(id)) != RestorePhase.LOADING) {
            authorizer.rejectIfDenied(
                    KvMethod.RESTORE_REGION.name(), caller, guard.findDenial(region.range()));
        }
    }

    private static RegionId regionOf(RegionContext target) {
        if (target.getRegionId() == 0) {
            throw new IllegalArgumentException("region_id is 0; the request must name a region");
        }
        return new RegionId(target.getRegionId());
    }

    private static RestoreStep stepOf(RestoreRegionRequest request) {
        return switch (request.getStepCase()) {
            case CLOSE ->
                    new RestoreStep.Close(
                            request.getClose().getBackupId(),
                            request.getClose().getRestoredAttempt());
            case CANCEL -> new RestoreStep.Cancel();
            case BEGIN -> new RestoreStep.Begin(version(request.getBegin().getVersionBase()));
            case LOAD -> load(request.getLoad());
            case OPEN -> new RestoreStep.Open();
            case STEP_NOT_SET ->
                    throw new IllegalArgumentException(
                            "step is missing; set close, cancel, begin, load or open");
        };
    }

    private static RestoreStep load(RestoreRegionRequest.Load load) {
        KvRequestValidator.rejectIfPresent(
                SizeLimits.batchProblem(load.getEntriesCount(), load.getSerializedSize()));
        if (load.getEntriesList().stream().anyMatch(BackupEntry::getExtension)) {
            return loadExtensions(load.getEntriesList());
        }
        return new RestoreStep.Load(
                load.getEntriesList().stream().map(RestoreOperations::entryOf).toList());
    }

    private static RestoreStep loadExtensions(List<BackupEntry> entries) {
        if (!entries.stream().allMatch(BackupEntry::getExtension)) {
            throw new IllegalArgumentException(
                    "the load mixes keys with the entries of extensions; send them separately");
        }
        var step =
                new RestoreStep.LoadExtensions(
                        entries.stream()
                                .map(each ->
                                        new RawEntry(
                                                Bytes.wrap(each.getKey().toByteArray()),
                                                Bytes.wrap(each.getValue().toByteArray())))
                                .toList());
        for (Namespace namespace : step.namespaces()) {
            if (!ExtensionExecutors.types().contains(namespace.type())) {
                throw new IllegalArgumentException(
                        "extension is \"%s\"; this store has %s"
                                .formatted(namespace.type(), ExtensionExecutors.types()));
            }
        }
        return new RestoreStep.LoadExtensions(
                step.entries().stream().map(RestoreOperations::withNewSecrets).toList());
    }

    private static RawEntry withNewSecrets(RawEntry entry) {
        Namespace namespace = RestoreStep.LoadExtensions.namespaceOf(entry);
        return new RawEntry(
                entry.key(),
                ExtensionExecutors.extensionOf(namespace).withNewSecrets(namespace, entry));
    }

    private static RestoreStep.Entry entryOf(BackupEntry entry) {
        return new RestoreStep.Entry(
                KvRequestValidator.key(entry.getKey()),
                version(entry.getVersion()),
                entry.getTtlMs(),
                KvRequestValidator.value(entry.getValue()));
    }

    private static long version(long version) {
        if (version < 0) {
            throw new IllegalArgumentException(
                    "version is %s; it must be below 2^63"
                            .formatted(Long.toUnsignedString(version)));
        }
        return version;
    }

    private static RestoreStatus statusOf(ApplyState state) {
        return RestoreStatus.newBuilder()
                .setPhase(RestoreStatus.Phase.valueOf(RestorePhase.of(state).name()))
                .setVersionBase(state.versionBase())
                .setAttempt(state.variables().get(RegionVariable.RESTORE_ATTEMPT))
                .setBackupId(state.variables().get(RegionVariable.RESTORE_BACKUP))
                .build();
    }
}
