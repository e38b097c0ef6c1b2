package io.flaredb.fuzz;

import io.flaredb.client.internal.backups.BackupFilesTarget;
import io.flaredb.fuzz.format.EtcdRestoreTarget;
import io.flaredb.fuzz.format.EtcdSnapshotTarget;
import io.flaredb.fuzz.format.PdLogEntryTarget;
import io.flaredb.fuzz.format.RaftCommandTarget;
import io.flaredb.fuzz.format.StoreRecordsTarget;
import io.flaredb.fuzz.format.WalTarget;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.fuzz.rpc.AddressProbeRpcTarget;
import io.flaredb.fuzz.rpc.AuthRpcTarget;
import io.flaredb.fuzz.rpc.ClusterInitRpcTarget;
import io.flaredb.fuzz.rpc.EtcdRpcTarget;
import io.flaredb.fuzz.rpc.JsonGatewayTarget;
import io.flaredb.fuzz.rpc.KvRpcTarget;
import io.flaredb.fuzz.rpc.LockRpcTarget;
import io.flaredb.fuzz.rpc.PdMembershipRpcTarget;
import io.flaredb.fuzz.rpc.PdRecoveryRpcTarget;
import io.flaredb.fuzz.rpc.PdRpcTarget;
import io.flaredb.fuzz.rpc.PeerProbeRpcTarget;
import io.flaredb.fuzz.rpc.PolicyDistributionRpcTarget;
import io.flaredb.fuzz.rpc.RaftRpcTarget;
import io.flaredb.fuzz.rpc.RegionRpcTarget;
import io.flaredb.fuzz.rpc.StoreAdminRpcTarget;
import io.flaredb.fuzz.rpc.StoreCheckpointRpcTarget;
import io.flaredb.fuzz.rpc.TunnelRpcTarget;
import io.flaredb.fuzz.rpc.WatchRpcTarget;
import io.flaredb.kv.session.SessionsTarget;
import io.flaredb.pd.driver.PdMetadataTarget;
import io.flaredb.raft.snapshot.RaftStateTarget;
import io.flaredb.raft.snapshot.SnapshotStreamTarget;
import io.flaredb.server.history.WatchHistoryTarget;
import io.flaredb.storage.raftlog.RocksLogTarget;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Lists the fuzz targets by the names that {@code scripts/fuzz.sh} and the corpus use. */
final class FuzzTargets {
    private static final Map<String, Function<Path, FuzzTarget>> TARGETS = new LinkedHashMap<>();

    static {
        TARGETS.put("kv-rpc", KvRpcTarget::new);
        TARGETS.put("watch-rpc", WatchRpcTarget::new);
        TARGETS.put("lock-rpc", LockRpcTarget::new);
        TARGETS.put("region-rpc", RegionRpcTarget::new);
        TARGETS.put("store-rpc", StoreAdminRpcTarget::new);
        TARGETS.put("pd-rpc", PdRpcTarget::new);
        TARGETS.put("member-rpc", PdMembershipRpcTarget::new);
        TARGETS.put("ping-rpc", PeerProbeRpcTarget::new);
        TARGETS.put("probe-rpc", AddressProbeRpcTarget::new);
        TARGETS.put("tunnel-rpc", TunnelRpcTarget::new);
        TARGETS.put("init-rpc", ClusterInitRpcTarget::new);
        TARGETS.put("checkpoint-rpc", StoreCheckpointRpcTarget::new);
        TARGETS.put("recovery-rpc", PdRecoveryRpcTarget::new);
        TARGETS.put("auth-rpc", AuthRpcTarget::new);
        TARGETS.put("policy-rpc", PolicyDistributionRpcTarget::new);
        TARGETS.put("etcd-rpc", EtcdRpcTarget::new);
        TARGETS.put("etcd-json", JsonGatewayTarget::new);
        TARGETS.put("raft-rpc", RaftRpcTarget::new);
        TARGETS.put("snapshot-stream", SnapshotStreamTarget::new);
        TARGETS.put("raft-command", RaftCommandTarget::new);
        TARGETS.put("raft-state", RaftStateTarget::new);
        TARGETS.put("sessions", directory -> new SessionsTarget());
        TARGETS.put("store-records", directory -> new StoreRecordsTarget());
        TARGETS.put("watch-history", directory -> new WatchHistoryTarget());
        TARGETS.put("pd-metadata", PdMetadataTarget::new);
        TARGETS.put("pd-log-entry", directory -> new PdLogEntryTarget());
        TARGETS.put("rocksdb-log", RocksLogTarget::new);
        TARGETS.put("wal", WalTarget::new);
        TARGETS.put("backup-files", BackupFilesTarget::new);
        TARGETS.put("etcd-restore", EtcdRestoreTarget::new);
        TARGETS.put("etcd-snapshot", EtcdSnapshotTarget::new);
    }

    private FuzzTargets() {}

    static List<String> names() {
        return List.copyOf(TARGETS.keySet());
    }

    /** Creates a target that keeps its files in an empty directory. */
    static FuzzTarget create(String name, Path directory) {
        Function<Path, FuzzTarget> factory = TARGETS.get(name);
        if (factory == null) {
            throw new IllegalArgumentException(
                    "unknown fuzz target " + name + "; valid targets: " + names());
        }
        return factory.apply(directory);
    }
}
