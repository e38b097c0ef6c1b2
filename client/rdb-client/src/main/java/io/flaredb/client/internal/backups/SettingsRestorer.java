package io.flaredb.client.internal.backups;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.backup.BackupInfo;
import java.util.List;

/**
 * Applies the settings of a backup to an empty cluster. It never weakens the cluster's own
 * settings. Idempotent.
 */
final class SettingsRestorer {
    private final Cluster cluster;

    SettingsRestorer(Cluster cluster) {
        this.cluster = cluster;
    }

    void restore(BackupInfo backup) {
        backup.protectedPrefixes().forEach(this::protect);
        if (cluster.settings().replicas() < backup.replicas()) {
            try {
                cluster.setReplicas(backup.replicas());
            } catch (RequestRejectedException tooFewStores) {
                // The result of the restore reports the lower number.
            }
        }
    }

    private void protect(Bytes prefix) {
        KeyRange keys = KeyRange.startingWith(prefix);
        List<RegionInfo> regions =
                cluster.regions().stream()
                        .filter(region -> !region.range().intersect(keys).isEmpty())
                        .toList();
        try {
            for (int i = 1; i < regions.size(); i++) {
                cluster.mergeRegions(regions.get(0).id(), regions.get(i).id());
            }
            cluster.protectPrefix(prefix);
        } catch (InvalidRequestException | RequestRejectedException e) {
            throw new RequestRejectedException(
                    "cannot keep the backup's protected prefix %s in one region: %s"
                            .formatted(prefix, e.getMessage()),
                    e);
        }
    }
}
