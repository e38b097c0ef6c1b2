package io.flaredb.etcd.request;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.proto.AlarmMember;
import io.flaredb.etcd.proto.AlarmResponse;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.HashPage;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PageHash;
import io.flaredb.etcd.proto.StatusResponse;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftPeer;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import java.util.zip.CRC32C;

/** Builds the read operations of etcd's {@code Maintenance} service. */
public final class MaintenanceReads {
    /** A larger key space has an estimated size. */
    private static final int EXACT_SIZE_BYTES = 256 << 10;

    /** Clients expect that even an empty database has a size. */
    private static final int MIN_SIZE_BYTES = 4_096;

    private static final int HASH_PAGE_BYTES = 4 << 20;

    private final StorageEngine engine;
    private final KeySpaceReads reads;

    public MaintenanceReads(StorageEngine engine, KeySpaceReads reads) {
        this.engine = engine;
        this.reads = reads;
    }

    /** Describes the replica that executes the read. */
    ExtensionOperation status() {
        return reads.snapshotRead(
                Permissions.NONE,
                view -> {
                    RegionPeer region = view.region();
                    long sizeBytes = sizeOf(view.reader());
                    GroupState group = region.state();
                    RaftPeer leader = group.leader();
                    long appliedIndex = engine.appliedIndex(region.id());
                    var status =
                            StatusResponse.newBuilder()
                                    .setDbSize(Math.max(MIN_SIZE_BYTES, sizeBytes))
                                    .setDbSizeInUse(Math.max(MIN_SIZE_BYTES, sizeBytes))
                                    .setDbSizeQuota(engine.diskSpace().diskBytes())
                                    .setLeader(leader == null ? 0 : leader.storeId())
                                    .setRaftIndex(appliedIndex)
                                    .setRaftAppliedIndex(appliedIndex);
                    for (var alarm : alarmsOf(view.state(), region).getAlarmsList()) {
                        status.addErrors(describe(alarm));
                    }
                    return KeySpaceResponse.newBuilder().setStatus(status);
                });
    }

    /** Formats an alarm as etcd does in the errors of a status. */
    public static String describe(AlarmMember alarm) {
        return "memberID:%s alarm:%s "
                .formatted(Long.toUnsignedString(alarm.getMemberID()), alarm.getAlarm());
    }

    /** RocksDB's estimate reads no entries, but it is coarse for a small range. */
    private long sizeOf(MvccReader reader) {
        long[] sizeBytes = {0};
        reader.scanChanges(
                ChangePosition.startOf(0),
                ChangePosition.startOf(Long.MAX_VALUE),
                change -> {
                    sizeBytes[0] += new KeyVersion(change.getKey(), change).sizeBytes(true);
                    return sizeBytes[0] <= EXACT_SIZE_BYTES;
                });
        return sizeBytes[0] <= EXACT_SIZE_BYTES
                ? sizeBytes[0]
                : Math.max(
                        sizeBytes[0],
                        engine.approximateSizeBytes(reader.layout().namespace().range()));
    }

    ExtensionOperation alarms() {
        return reads.snapshotRead(
                Permissions.NONE,
                view ->
                        KeySpaceResponse.newBuilder()
                                .setAlarm(alarmsOf(view.state(), view.region())));
    }

    private AlarmResponse alarmsOf(KeySpaceState state, RegionPeer region) {
        var alarms = AlarmResponse.newBuilder();
        state.getAlarmedMembersList()
                .forEach(id ->
                        alarms.addAlarmsBuilder().setMemberID(id).setAlarm(AlarmType.NOSPACE));
        long self = region.self().getStoreId();
        if (isOutOfSpace(region) && !state.getAlarmedMembersList().contains(self)) {
            alarms.addAlarmsBuilder().setMemberID(self).setAlarm(AlarmType.NOSPACE);
        }
        return alarms.build();
    }

    /** One full disk is no reason for an alarm if the other replicas can continue. */
    private boolean isOutOfSpace(RegionPeer region) {
        return region.isLeader()
                && (region.space().lacksQuorumWithDiskSpace()
                        || (engine.diskSpace().isLow()
                                && region.space().successorsWithDiskSpace().isEmpty()));
    }

    /** Adds up the checksums of entries, so the total does not depend on where pages end. */
    ExtensionOperation hash(HashPage page) {
        return reads.snapshotRead(
                Permissions.ADMIN,
                view -> {
                    KeySpaceState state = view.state();
                    long revision =
                            page.getRevision() > 0 ? page.getRevision() : state.getRevision();
                    boolean isFirst = page.getStartKey().isEmpty();
                    EtcdError.COMPACTED.throwIf(
                            !isFirst && page.getVersionBase() != state.getVersionBase());
                    TxnPlan.checkRevision(
                            revision,
                            isFirst ? state.getCompactRevision() : state.getSweepRevision(),
                            state.getRevision());
                    var response = KeySpaceResponse.newBuilder();
                    var hash =
                            PageHash.newBuilder()
                                    .setCompactRevision(state.getCompactRevision())
                                    .setVersionBase(state.getVersionBase());
                    long[] sizeBytes = {0};
                    view.reader()
                            .scan(
                                    page.getStartKey(),
                                    KeySpaceLayout.ZERO_BYTE,
                                    ChangePosition.after(revision),
                                    version -> {
                                        if (sizeBytes[0] >= HASH_PAGE_BYTES) {
                                            response.setResumeKey(version.key());
                                            return false;
                                        }
                                        KeyValue entry = view.reader().keyValue(version);
                                        sizeBytes[0] += entry.getSerializedSize();
                                        CRC32C checksum = new CRC32C();
                                        checksum.update(entry.toByteArray());
                                        hash.setSum(hash.getSum() + (int) checksum.getValue());
                                        return true;
                                    });
                    return response.setHash(hash);
                });
    }
}
