package io.flaredb.rpc.auth;

import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.PolicyDistributionGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.node.AddressProbeGrpc;
import io.flaredb.proto.node.ClusterInitGrpc;
import io.flaredb.proto.node.PeerProbeGrpc;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.proto.recovery.PdRecoveryGrpc;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.FlareStoreGrpc;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.MethodDescriptor;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The table of which callers may call each RPC. A server with TLS denies an unlisted RPC. */
public enum AccessRule {
    /** Any caller, also one without credentials. */
    PUBLIC,
    /** Any node or existing user. A {@link BoundaryMask} applies to the keys in the responses. */
    AUTHENTICATED,
    /** Any node or existing user. The store's request handler then checks each command's keys. */
    KEYS,
    /** A cluster administrator or a node. SECURITY.md says which calls are audited. */
    ADMIN,
    /** Only a node that acts for itself. */
    NODE;

    /** The name under which PD members serve the Raft service. */
    public static final String PD_RAFT_SERVICE = "flaredb.raft.v1.PdRaft";

    /** The name under which a server rejects the calls of etcd's clients. */
    public static final String WRONG_PORT_METHOD = "etcdserverpb/WrongPort";

    /** The name under which a server rejects the methods of clients that are too old. */
    public static final String RETIRED_METHOD = "flaredb/Retired";

    private static final Map<String, AccessRule> BY_METHOD = new HashMap<>();

    static {
        BY_METHOD.put(WRONG_PORT_METHOD, PUBLIC);
        BY_METHOD.put(RETIRED_METHOD, PUBLIC);
        PUBLIC.appliesTo(HealthGrpc.getCheckMethod(), HealthGrpc.getWatchMethod());
        AUTHENTICATED.appliesTo(
                ServerReflectionGrpc.getServerReflectionInfoMethod(),
                PlacementDriverGrpc.getGetClusterInfoMethod(),
                PlacementDriverGrpc.getListMembersMethod(),
                PlacementDriverGrpc.getGetTsoMethod(),
                PlacementDriverGrpc.getStreamTsoMethod(),
                PlacementDriverGrpc.getGetRegionMethod(),
                PlacementDriverGrpc.getScanRegionsMethod(),
                PlacementDriverGrpc.getGetStoreMethod(),
                PlacementDriverGrpc.getListStoresMethod(),
                PlacementDriverGrpc.getGetActivityMethod(),
                PlacementDriverGrpc.getListEventsMethod(),
                PlacementDriverGrpc.getGetConfigMethod(),
                PlacementDriverGrpc.getListSchedulersMethod(),
                FlareRegionGrpc.getCheckWritableMethod(),
                TunnelGrpc.getCheckRouteMethod(),
                AuthGrpc.getWhoAmIMethod());
        KEYS.appliesTo(FlareKvInternalGrpc.getBatchCommandsMethod());
        // The target of a tunnel checks each call inside it.
        KEYS.appliesTo(TunnelGrpc.getOpenTunnelMethod());
        KEYS.appliesTo(FlareWatchGrpc.getWatchMethod(), FlareWatchGrpc.getWatchRegionMethod());
        KEYS.appliesTo(
                FlareLockGrpc.getAcquireMethod(),
                FlareLockGrpc.getRenewMethod(),
                FlareLockGrpc.getReleaseMethod());
        KvMethod.values().forEach(method -> KEYS.appliesTo(method.descriptor()));
        ADMIN.appliesTo(
                FlareKvInternalGrpc.getExtensionGetMethod(),
                FlareKvInternalGrpc.getExtensionScanMethod(),
                FlareKvInternalGrpc.getExtensionWriteMethod(),
                FlareKvInternalGrpc.getExtensionRenewMethod(),
                FlareKvInternalGrpc.getExportExtensionsMethod(),
                PlacementDriverGrpc.getAddMemberMethod(),
                PlacementDriverGrpc.getRemoveMemberMethod(),
                PlacementDriverGrpc.getTransferPdLeaderMethod(),
                PlacementDriverGrpc.getRemoveStoreMethod(),
                PlacementDriverGrpc.getDecommissionStoreMethod(),
                PlacementDriverGrpc.getSetReplicasMethod(),
                PlacementDriverGrpc.getSetRegionSettingMethod(),
                PlacementDriverGrpc.getSetSchedulerPausedMethod(),
                PlacementDriverGrpc.getRecoverRegionsMethod(),
                FlareRegionGrpc.getTransferLeaderMethod(),
                FlareRegionGrpc.getAddPeerMethod(),
                FlareRegionGrpc.getRemovePeerMethod(),
                FlareRegionGrpc.getSplitRegionMethod(),
                FlareRegionGrpc.getMergeRegionMethod(),
                FlareRegionGrpc.getComputeHashMethod(),
                FlareRegionGrpc.getGetHashMethod(),
                FlareStoreGrpc.getCompactMethod(),
                ClusterInitGrpc.getInitClusterMethod(),
                PdRecoveryGrpc.getRebuildPdMethod(),
                PlacementDriverGrpc.getAdvanceTsoMethod(),
                PlacementDriverGrpc.getRecordBackupMethod(),
                AuthGrpc.getGetPolicyMethod(),
                AuthGrpc.getExportPolicyMethod(),
                AuthGrpc.getImportPolicyMethod(),
                AuthGrpc.getCreateUserMethod(),
                AuthGrpc.getDeleteUserMethod(),
                AuthGrpc.getGrantRoleMethod(),
                AuthGrpc.getRevokeRoleMethod(),
                AuthGrpc.getCreateTokenMethod(),
                AuthGrpc.getRevokeTokenMethod(),
                AuthGrpc.getCreateRoleMethod(),
                AuthGrpc.getDeleteRoleMethod(),
                AuthGrpc.getGrantPermissionMethod(),
                AuthGrpc.getRevokePermissionMethod());
        NODE.appliesTo(
                FlareKvInternalGrpc.getTxnPrepareMethod(),
                FlareKvInternalGrpc.getTxnFinishMethod(),
                FlareKvInternalGrpc.getTxnStatusMethod(),
                FlareKvInternalGrpc.getLeaseAddRangesMethod(),
                FlareKvInternalGrpc.getLeaseDeleteKeysMethod(),
                RaftGrpc.getReplicateMethod(),
                RaftGrpc.getHeartbeatMethod(),
                RaftGrpc.getFetchRegionMethod(),
                PlacementDriverGrpc.getRegisterStoreMethod(),
                PlacementDriverGrpc.getBootstrapMethod(),
                PlacementDriverGrpc.getStoreHeartbeatMethod(),
                PlacementDriverGrpc.getRegionHeartbeatMethod(),
                PlacementDriverGrpc.getAllocatePeerIdMethod(),
                PlacementDriverGrpc.getAllocateSplitMethod(),
                PdMembershipGrpc.getProbeMemberMethod(),
                PdMembershipGrpc.getCreateMemberMethod(),
                FlareRegionGrpc.getCreateReplicaMethod(),
                FlareRegionGrpc.getDestroyReplicaMethod(),
                FlareRegionGrpc.getGetMembershipMethod(),
                FlareRegionGrpc.getFlushReplicaMethod(),
                FlareRegionGrpc.getReleaseMergeSourceMethod(),
                FlareStoreGrpc.getGetReplicaStatesMethod(),
                FlareStoreGrpc.getGetLostStoresMethod(),
                AddressProbeGrpc.getIdentifyMethod(),
                AddressProbeGrpc.getCheckAddressMethod(),
                PeerProbeGrpc.getPingMethod(),
                ClusterInitGrpc.getGetNodeInfoMethod(),
                StoreCheckpointGrpc.getGetGenerationMethod(),
                StoreCheckpointGrpc.getGetStoreReportMethod(),
                StoreCheckpointGrpc.getFencePdMethod(),
                PolicyDistributionGrpc.getPushPolicyMethod());
        for (MethodDescriptor<?, ?> method : RaftGrpc.getServiceDescriptor().getMethods()) {
            BY_METHOD.put(PD_RAFT_SERVICE + "/" + method.getBareMethodName(), NODE);
        }
    }

    private void appliesTo(MethodDescriptor<?, ?>... methods) {
        for (MethodDescriptor<?, ?> method : methods) {
            BY_METHOD.put(method.getFullMethodName(), this);
        }
    }

    /** Returns the rule of an RPC, or null if it has none. */
    public static @Nullable AccessRule of(MethodDescriptor<?, ?> method) {
        return BY_METHOD.get(method.getFullMethodName());
    }
}
