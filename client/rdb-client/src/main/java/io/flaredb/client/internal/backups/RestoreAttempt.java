package io.flaredb.client.internal.backups;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.RestoreOptions;
import io.flaredb.client.backup.RestoreResult;
import io.flaredb.client.internal.administration.PreSplitter;
import io.flaredb.client.internal.backups.BackupRpcs.RegionState;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.proto.auth.ImportPolicyRequest;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.kv.RestoreRegionRequest;
import io.flaredb.proto.kv.RestoreRegionRequest.Begin;
import io.flaredb.proto.kv.RestoreRegionRequest.Cancel;
import io.flaredb.proto.kv.RestoreRegionRequest.Close;
import io.flaredb.proto.kv.RestoreRegionRequest.Load;
import io.flaredb.proto.kv.RestoreRegionRequest.Open;
import io.flaredb.proto.kv.RestoreStatus;
import io.flaredb.proto.kv.RestoreStatus.Phase;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Restores a verified backup: closes all regions, checks that they are empty, loads them and opens
 * them. Not thread-safe.
 *
 * <p>Opening the first region commits the attempt. Before that, a later attempt discards its data.
 * After that, a later attempt only opens the remaining regions. Every step visits the first region
 * first, so that region decides between concurrent attempts.
 */
final class RestoreAttempt {
    private static final int SAMPLES = 1_024;

    private final BackupRpcs cluster;
    private final BackupChain chain;
    private final BackupManifest manifest;
    private final RestoreOptions options;
    private final long attempt;

    /** Whether a failure would leave regions closed that no other attempt has taken over. */
    private volatile boolean hasClosedRegions;

    RestoreAttempt(BackupRpcs cluster, BackupChain chain, RestoreOptions options) {
        this.cluster = cluster;
        this.chain = chain;
        this.manifest = chain.newest().manifest();
        this.options = options;
        this.attempt = cluster.timestamp();
    }

    RestoreResult run() {
        List<RegionState> regions = cluster.regions();
        requireExtensions(regions);
        try {
            return new RestoreResult(
                    chain.newest().describe(),
                    resumeOrRestore(regions),
                    cluster.admin().settings().replicas());
        } catch (FlareDbException | UncheckedIOException e) {
            if (!(hasClosedRegions
                    || e instanceof UnavailableException
                    || e instanceof OutcomeUnknownException)) {
                throw e;
            }
            throw new OutcomeUnknownException(
                    "the restore was interrupted, and the cluster may serve no keys until it is repeated: "
                            + e.getMessage(),
                    e);
        }
    }

    private void requireExtensions(List<RegionState> regions) {
        for (BackupNamespace each : manifest.getNamespacesList()) {
            if (!regions.stream()
                    .allMatch(region ->
                            region.response().getExtensionsList().contains(each.getType()))) {
                throw new RequestRejectedException(
                        "the backup has the %s, which this store cannot hold; restore it into a cluster that the flaredb command runs"
                                .formatted(Namespace.of(each.getType(), each.getName())));
            }
        }
    }

    private long resumeOrRestore(List<RegionState> regions) {
        RestoreStatus first = regions.get(0).status();
        List<RegionState> unopened =
                regions.stream()
                        .filter(region ->
                                region.isIn(Phase.LOADING)
                                        && region.status().getAttempt() == first.getAttempt())
                        .toList();
        if (first.getPhase() != Phase.RESTORED || unopened.isEmpty()) {
            return restore(regions);
        }
        open(unopened, first.getAttempt());
        return first.getBackupId() == manifest.getId() && first.getVersionBase() >= options.above()
                ? first.getVersionBase()
                : restore(cluster.regions());
    }

    /** Returns the version base. */
    private long restore(List<RegionState> initial) {
        requireEmpty(initial); // so that a cluster in use is not closed at all
        // The cluster's own users and roles count toward the limits too.
        cluster.importPolicy(policy().setValidateOnly(true));
        new SettingsRestorer(cluster.admin()).restore(chain.newest().describe());
        if (initial.stream()
                .noneMatch(region -> region.isIn(Phase.CLOSED) || region.isIn(Phase.LOADING))) {
            preSplit();
        }
        closeAll(initial);
        List<RegionState> regions = cluster.regions();
        requireEmpty(regions); // no write can follow this check

        long versionBase =
                cluster.advanceTso(
                        AdvanceTsoRequest.newBuilder()
                                .setSourceHighest(
                                        UnsignedLongs.max(
                                                manifest.getTimestamp(),
                                                manifest.getHighestVersion()))
                                .setSourceClockMs(manifest.getCreatedMs())
                                .setAbove(options.above())
                                .build());
        sendToEach(
                regions,
                step(attempt).setBegin(Begin.newBuilder().setVersionBase(versionBase)),
                Phase.LOADING);
        load(regions);
        cluster.importPolicy(policy().setRequestId(attempt));
        open(regions, attempt);
        return versionBase;
    }

    private ImportPolicyRequest.Builder policy() {
        return ImportPolicyRequest.newBuilder().setPolicy(manifest.getPolicy());
    }

    private void preSplit() {
        PreSplitter splitter = cluster.splitter();
        long keyBytes =
                manifest.getDataBytes()
                        - manifest.getNamespacesList().stream()
                                .mapToLong(BackupNamespace::getDataBytes)
                                .sum();
        for (BackupNamespace each : manifest.getNamespacesList()) {
            splitter.isolate(Namespace.of(each.getType(), each.getName()).range());
        }
        splitter.run(keyBytes, () -> sampleKeys(keyBytes));
    }

    /** Omits the entries of extensions, because a namespace cannot be split. */
    private List<Bytes> sampleKeys(long keyBytes) {
        long intervalBytes = keyBytes / SAMPLES + 1;
        List<Bytes> keys = new ArrayList<>();
        try (ChainReader entries = new ChainReader(chain)) {
            for (long readBytes = 0; entries.hasNext() && !entries.peek().getExtension(); ) {
                BackupEntry entry = entries.next();
                readBytes += ChainReader.sizeOf(entry);
                while (keys.size() < Math.min(SAMPLES, readBytes / intervalBytes)) {
                    keys.add(Bytes.wrap(entry.getKey().toByteArray()));
                }
            }
        }
        return keys;
    }

    /**
     * Follows the end keys of the responses, because regions can split and merge until they are
     * closed.
     */
    private void closeAll(List<RegionState> initial) {
        Bytes key = Bytes.EMPTY;
        for (RegionState region : initial) {
            Close.Builder close =
                    Close.newBuilder()
                            .setBackupId(manifest.getId())
                            .setRestoredAttempt(
                                    region.isIn(Phase.RESTORED) ? region.status().getAttempt() : 0);
            while (region.range().contains(key)) {
                key =
                        FutureWaiter.read(send(key, step(attempt).setClose(close), Phase.CLOSED))
                                .endExclusive();
                hasClosedRegions = true;
                if (key.isEmpty()) {
                    return;
                }
            }
        }
    }

    /** If the cluster holds data, reopens the regions that any attempt has closed, and throws. */
    private void requireEmpty(List<RegionState> regions) {
        if (regions.stream()
                .noneMatch(
                        region -> region.response().getHasData() && !region.isIn(Phase.LOADING))) {
            return;
        }
        for (RegionState region : regions) {
            if (region.isIn(Phase.CLOSED)) {
                FutureWaiter.read(
                        cluster.send(
                                region.range().startInclusive(),
                                step(region.status().getAttempt())
                                        .setCancel(Cancel.getDefaultInstance())
                                        .build()));
            }
        }
        hasClosedRegions = false;
        RegionState first = regions.get(0);
        String origin =
                first.isIn(Phase.RESTORED)
                        ? " (its restore of the backup %s is complete)"
                                .formatted(StoredBackup.formatId(first.status().getBackupId()))
                        : "";
        throw new RequestRejectedException(
                "the cluster holds data"
                        + origin
                        + "; a backup can only be restored into an empty cluster");
    }

    private void load(List<RegionState> regions) {
        LoadPipeline pipeline =
                new LoadPipeline(
                        regions.stream().map(RegionState::range).toList(),
                        (range, entries) ->
                                send(
                                                range.startInclusive(),
                                                step(attempt)
                                                        .setLoad(
                                                                Load.newBuilder()
                                                                        .addAllEntries(entries)),
                                                Phase.LOADING)
                                        .thenAccept(loaded -> {}),
                        bytes ->
                                options.progress()
                                        .onProgress(
                                                BackupProgress.Stage.LOAD,
                                                Math.min(bytes, manifest.getDataBytes()),
                                                manifest.getDataBytes()));
        try (ChainReader entries = new ChainReader(chain)) {
            entries.forEachRemaining(
                    entry -> chain.converter().convert(entry).forEach(pipeline::add));
        }
        pipeline.finish();
    }

    private void open(List<RegionState> regions, long loadedBy) {
        sendToEach(regions, step(loadedBy).setOpen(Open.getDefaultInstance()), Phase.RESTORED);
    }

    private static RestoreRegionRequest.Builder step(long attempt) {
        return RestoreRegionRequest.newBuilder().setAttempt(attempt);
    }

    private void sendToEach(
            List<RegionState> regions, RestoreRegionRequest.Builder step, Phase expected) {
        regions.forEach(
                region -> FutureWaiter.read(send(region.range().startInclusive(), step, expected)));
    }

    /** Sends a step, and fails if the region has ignored it. Returns the region's range. */
    private CompletableFuture<KeyRange> send(
            Bytes key, RestoreRegionRequest.Builder step, Phase expected) {
        RestoreRegionRequest request = step.build();
        return cluster.send(key, request)
                .thenApply(result -> {
                    RestoreStatus status = result.status();
                    if (status.getAttempt() != request.getAttempt()
                            || status.getPhase() != expected) {
                        hasClosedRegions = false;
                        throw new RequestRejectedException(
                                "another restore of this cluster has superseded this one");
                    }
                    return result.range();
                });
    }
}
