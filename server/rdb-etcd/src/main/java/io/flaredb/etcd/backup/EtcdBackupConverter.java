package io.flaredb.etcd.backup;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.common.hash.HashFunction;
import com.google.common.primitives.ImmutableLongArray;
import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.verify.BackupCheck;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.storage.DataCorruptionException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Converts a key space from a backup of an earlier release to the records that {@link
 * BackupRecords} selects. Not thread-safe.
 *
 * <ul>
 *   <li>Backups of store format 16 and older have the whole history. The superseded changes are
 *       omitted, for which the converter keeps 8 bytes each in memory.
 *   <li>In backup format 1, a change can contain a large value, and the numbers of leases per user
 *       can be missing.
 * </ul>
 */
final class EtcdBackupConverter implements BackupCheck.NamespaceConverter {
    private final KeySpaceLayout layout;
    private final boolean isFormat1;

    /** A collision would fail the check, and would not recur with the next random key. */
    private final HashFunction hash = EtcdBackupCheck.newHash();

    private final ImmutableLongArray.Builder superseded = ImmutableLongArray.builder();
    private final Multiset<String> leaseOwners = HashMultiset.create();
    private long @Nullable [] sortedSuperseded;

    EtcdBackupConverter(KeySpaceLayout layout, int format) {
        this.layout = layout;
        this.isFormat1 = format == 1;
    }

    @Override
    public void examine(BackupEntry entry) {
        KeySpaceLayout.Kind kind = layout.kindOf(ByteStrings.toBytes(entry.getKey()));
        Bytes value = ByteStrings.toBytes(entry.getValue());
        try {
            if (kind == KeySpaceLayout.Kind.CHANGE) {
                examine(BackupRecords.parse(KeyChange.parser(), value));
            } else if (kind == KeySpaceLayout.Kind.LEASE && isFormat1) {
                leaseOwners.add(LeaseRecord.decode(value).owner());
            }
        } catch (DataCorruptionException _) {
            // The check reports it.
        }
    }

    private void examine(KeyChange change) {
        if (change.getPreviousRevision() != 0) {
            superseded.add(hashOf(layout.change(ChangePosition.previousOf(change))));
        }
        if (isFormat1 && change.getKey().size() > KeySpaceLayout.MAX_KEY_BYTES) {
            throw new RequestRejectedException(
                    "the %s in the backup has a key of %d bytes, but this release stores at most %d; delete the key with the release that wrote the backup, compact the key space, and create a new backup"
                            .formatted(
                                    layout.namespace(),
                                    change.getKey().size(),
                                    KeySpaceLayout.MAX_KEY_BYTES));
        }
    }

    @Override
    public List<BackupEntry> convert(BackupEntry entry) {
        Bytes key = ByteStrings.toBytes(entry.getKey());
        try {
            return switch (layout.kindOf(key)) {
                case CHANGE -> isSuperseded(key) ? List.of() : withValueRecord(entry);
                case VALUE -> isSuperseded(layout.changeOfValue(key)) ? List.of() : List.of(entry);
                case OWNER -> isFormat1 ? List.of() : List.of(entry);
                case STATE -> withLeaseCounts(entry);
                case ATTACHMENT, HEAD, LEASE, PENDING_WRITE, POLICY, UNKNOWN -> List.of(entry);
            };
        } catch (DataCorruptionException _) {
            return List.of(entry);
        }
    }

    private boolean isSuperseded(Bytes changeKey) {
        if (sortedSuperseded == null) {
            sortedSuperseded = superseded.build().toArray();
            Arrays.sort(sortedSuperseded);
        }
        return Arrays.binarySearch(sortedSuperseded, hashOf(changeKey)) >= 0;
    }

    private List<BackupEntry> withValueRecord(BackupEntry entry) {
        if (!isFormat1) {
            return List.of(entry);
        }
        KeyChange change =
                BackupRecords.parse(KeyChange.parser(), ByteStrings.toBytes(entry.getValue()));
        if (!KeySpaceLayout.hasValueRecord(change) || change.getValue().isEmpty()) {
            return List.of(entry);
        }
        return List.of(
                entry.toBuilder()
                        .setValue(change.toBuilder().clearValue().build().toByteString())
                        .build(),
                entryOf(layout.value(ChangePosition.of(change)), change.getValue()));
    }

    private List<BackupEntry> withLeaseCounts(BackupEntry entry) {
        List<BackupEntry> entries = new ArrayList<>();
        for (Multiset.Entry<String> owner : leaseOwners.entrySet()) {
            if (!owner.getElement().isEmpty()) {
                entries.add(
                        entryOf(
                                layout.leaseCount(owner.getElement()),
                                Int64Value.of(owner.getCount()).toByteString()));
            }
        }
        KeySpaceState state =
                BackupRecords.parse(KeySpaceState.parser(), ByteStrings.toBytes(entry.getValue()));
        entries.add(
                entry.toBuilder()
                        .setValue(state.toBuilder().clearWritePauseEndMs().build().toByteString())
                        .build());
        return entries;
    }

    private long hashOf(Bytes changeKey) {
        return hash.hashBytes(changeKey.unsafeArray()).asLong();
    }

    private static BackupEntry entryOf(Bytes key, ByteString value) {
        return BackupEntry.newBuilder()
                .setExtension(true)
                .setKey(ByteStrings.toProto(key))
                .setValue(value)
                .build();
    }
}
