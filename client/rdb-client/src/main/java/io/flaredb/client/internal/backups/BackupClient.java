package io.flaredb.client.internal.backups;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.client.backup.Backups;
import io.flaredb.client.backup.RestoreOptions;
import io.flaredb.client.backup.RestoreResult;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.proto.auth.ExportPolicyResponse;
import io.flaredb.proto.backup.BackupManifest;
import java.io.IOException;
import java.security.SecureRandom;
import java.util.List;
import java.util.function.Supplier;

/** Implements {@link Backups} for a remote or embedded backend. Thread-safe. */
public final class BackupClient implements Backups {
    private static final System.Logger LOG = System.getLogger(BackupClient.class.getName());

    private final BackupRpcs cluster;
    private final Supplier<Snapshot> snapshots;

    public BackupClient(Backend backend, OperationRunner runner, Supplier<Snapshot> snapshots) {
        this.cluster = new BackupRpcs(backend, runner);
        this.snapshots = snapshots;
    }

    @Override
    public BackupInfo create(BackupStorage storage, BackupOptions options) {
        BackupInfo info = write(storage, options).describe();
        try {
            cluster.recordBackup();
        } catch (FlareDbException e) { // a cluster with full disks must still be able to back up
            LOG.log(
                    System.Logger.Level.WARNING,
                    "the backup is complete, but the cluster may not have recorded its time: "
                            + e.getMessage());
        }
        return info;
    }

    private StoredBackup write(BackupStorage storage, BackupOptions options) {
        long id = new SecureRandom().nextLong(1, Long.MAX_VALUE);
        try (BackupWriter out = new BackupWriter(storage, id, BackupWriter.FILE_BYTES)) {
            BackupManifest.Builder manifest =
                    BackupManifest.newBuilder().setClusterId(cluster.admin().clusterId());
            BackupChain base = new BackupChain(List.of());
            if (options.base().isPresent()) {
                manifest.setBasePath(pathToBase(storage, options.base().get()));
                base = BackupChain.open(options.base().get());
                checkBase(base, manifest.getClusterId());
                manifest.setBaseId(base.newest().manifest().getId());
            }
            ClusterSettings settings = cluster.admin().settings();
            manifest.setReplicas(settings.replicas())
                    .addAllProtectedPrefixes(
                            settings.protectedPrefixes().stream()
                                    .map(KvMessageMapper::toProto)
                                    .toList());
            ExportPolicyResponse exported = cluster.exportPolicy();
            manifest.setPolicy(exported.getPolicy()).setCreatedMs(exported.getClockMs());
            try (Snapshot snapshot = snapshots.get();
                    ChainReader older = new ChainReader(base)) {
                manifest.setTimestamp(snapshot.timestamp()).setHighestVersion(highestVersion());
                new SnapshotCopier(
                                cluster, snapshot, new DeltaWriter(older, out), manifest, options)
                        .run();
            }
            return out.commit(manifest);
        } catch (SnapshotLostException e) {
            throw new UnavailableException(
                    "the backup has lost its snapshot, because all replicas of a region restarted or moved, or the snapshot expired; repeat the backup",
                    e);
        } catch (IOException e) {
            throw BackupErrors.failed("write the backup", storage.location(), e);
        }
    }

    private static String pathToBase(BackupStorage storage, BackupStorage base) {
        return storage.pathTo(base)
                .orElseThrow(() ->
                        new RequestRejectedException(
                                "no relative path leads from %s to the base %s; both must be directories, or be in the same bucket, and both or neither must be encrypted"
                                        .formatted(storage.location(), base.location())));
    }

    private static void checkBase(BackupChain chain, long clusterId) {
        StoredBackup base = chain.newest();
        if (base.manifest().getClusterId() != clusterId) {
            throw new RequestRejectedException(
                    "the base %s is a backup of cluster %s, but this is cluster %s; create a full backup"
                            .formatted(
                                    base.storage().location(),
                                    Long.toUnsignedString(base.manifest().getClusterId()),
                                    Long.toUnsignedString(clusterId)));
        }
        if (chain.backups().size() == BackupChain.MAX_LENGTH) {
            throw new RequestRejectedException(
                    "the base %s ends a chain of %d backups, which is the maximum; choose an older base or create a full backup"
                            .formatted(base.storage().location(), BackupChain.MAX_LENGTH));
        }
    }

    private long highestVersion() {
        return UnsignedLongs.max(
                cluster.regions().stream()
                        .mapToLong(region -> region.response().getHighestVersion())
                        .toArray());
    }

    @Override
    public RestoreResult restore(BackupStorage storage, RestoreOptions options) {
        return new RestoreAttempt(cluster, BackupChain.verify(storage, options.progress()), options)
                .run();
    }
}
