package io.flaredb.etcd.backup;

import com.google.common.hash.HashFunction;
import com.google.common.hash.Hashing;
import com.google.common.primitives.ImmutableLongArray;
import com.google.common.primitives.Longs;
import com.google.protobuf.Int64Value;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.verify.BackupCheck;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Verifies the etcd key spaces of a backup: each record as the store does, and the records against
 * each other.
 */
public final class EtcdBackupCheck implements BackupCheck {
    @Override
    public Optional<NamespaceCheck> start(BackupManifest manifest, BackupNamespace namespace) {
        if (!namespace.getType().equals(KeySpaceLayout.TYPE)) {
            return Optional.empty();
        }
        var layout = new KeySpaceLayout(Namespace.of(namespace.getType(), namespace.getName()));
        long highest = Math.max(manifest.getTimestamp(), manifest.getHighestVersion());
        return Optional.of(new KeySpaceCheck(layout, highest));
    }

    @Override
    public Optional<NamespaceConverter> convert(BackupNamespace namespace, int format) {
        if (!namespace.getType().equals(KeySpaceLayout.TYPE)) {
            return Optional.empty();
        }
        var layout = new KeySpaceLayout(Namespace.of(namespace.getType(), namespace.getName()));
        return Optional.of(new EtcdBackupConverter(layout, format));
    }

    /** Returns a hash function with a random key. */
    static HashFunction newHash() {
        ByteBuffer key = Passwords.newKey().asReadOnlyByteBuffer();
        return Hashing.sipHash24(key.getLong(), key.getLong());
    }

    /**
     * A record adds the hashes of the records that it implies to a sum, and those records subtract
     * theirs. The key of the hash is random, so a forger cannot make the differences cancel out.
     */
    private static final class KeySpaceCheck implements NamespaceCheck {
        /** Bounds the lease IDs in memory. An import can add ended leases beyond the limit. */
        private static final int MAX_LEASES = 2 * KeySpaceLayout.MAX_LEASES;

        private final KeySpaceLayout layout;
        private final long highestVersion;
        private final HashFunction hash = newHash();
        private final Queue<Long> missingLeases = new ArrayDeque<>(); // in key order
        private final ImmutableLongArray.Builder endedLeases = ImmutableLongArray.builder();
        private long heads;
        private long values;
        private long attachments;
        private long owners;
        private long lastAttachedLease;
        private long leaseCount;
        private ChangePosition lastChange = ChangePosition.startOf(0);
        private @Nullable PendingWrite write;
        private @Nullable KeySpaceState state;
        private boolean isAuthEnabled;

        KeySpaceCheck(KeySpaceLayout layout, long highestVersion) {
            this.layout = layout;
            this.highestVersion = highestVersion;
        }

        @Override
        public void add(BackupEntry entry) {
            Bytes key = Bytes.wrap(entry.getKey().toByteArray());
            Bytes value =
                    new BackupRecords(layout)
                            .restoredValue(key, Bytes.wrap(entry.getValue().toByteArray()));
            switch (layout.kindOf(key)) {
                case ATTACHMENT -> addAttachment(key);
                case CHANGE -> addChange(BackupRecords.parse(KeyChange.parser(), value));
                case HEAD -> heads -= hashOf(key, value.unsafeArray());
                case LEASE -> addLease(layout.idOfLease(key), LeaseRecord.decode(value));
                case OWNER ->
                        owners -=
                                hashOf(key)
                                        * BackupRecords.parse(Int64Value.parser(), value)
                                                .getValue();
                case PENDING_WRITE -> write = BackupRecords.parse(PendingWrite.parser(), value);
                case STATE -> {
                    state = BackupRecords.parse(KeySpaceState.parser(), value);
                    // Not every release removes it, so replicas could store different records.
                    require(
                            MvccReader.parseState(entry.getValue().toByteArray())
                                            .getWritePauseEndMs()
                                    == 0,
                            "a pause of writes");
                }
                case POLICY ->
                        isAuthEnabled =
                                BackupRecords.parse(AuthPolicy.parser(), value).getEnabled();
                case VALUE -> values -= hashOf(key, Longs.toByteArray(value.size()));
                case UNKNOWN -> throw new AssertionError("restoredValue rejects such a key");
            }
        }

        private void addAttachment(Bytes key) {
            attachments -= hashOf(key);
            if (layout.idOfLease(key) != lastAttachedLease) {
                lastAttachedLease = layout.idOfLease(key);
                missingLeases.add(lastAttachedLease);
                require(missingLeases.size() <= MAX_LEASES, "too many leases");
            }
        }

        private void addChange(KeyChange change) {
            lastChange = ChangePosition.of(change);
            KeyChange head = change.toBuilder().clearKey().clearValue().build();
            heads += hashOf(layout.head(change.getKey()), head.toByteArray());
            if (KeySpaceLayout.hasValueRecord(change)) {
                values +=
                        hashOf(layout.value(lastChange), Longs.toByteArray(change.getValueSize()));
            }
            if (change.getLease() != 0) {
                attachments += hashOf(layout.attachment(change.getLease(), change.getKey()));
            }
        }

        private void addLease(long id, LeaseRecord lease) {
            require(++leaseCount <= MAX_LEASES, "too many leases");
            if (!missingLeases.isEmpty() && missingLeases.element() == id) {
                missingLeases.remove();
            }
            if (MvccReader.hasEnded(lease)) {
                endedLeases.add(id);
            }
            if (!lease.owner().isEmpty()) {
                owners += hashOf(layout.leaseCount(lease.owner()));
            }
        }

        @Override
        public Optional<Consumer<BackupEntry>> finish() {
            require(heads == 0, "an index of keys that does not match its changes");
            require(values == 0, "large values that do not match its changes");
            require(attachments == 0, "an index of leased keys that does not match its changes");
            require(missingLeases.isEmpty(), "keys of the missing lease " + missingLeases.peek());
            require(owners == 0, "numbers of leases per user that do not match its leases");
            if (state == null) {
                throw invalid("no record with its revision");
            }
            require(lastChange.revision() <= state.getRevision(), "a change after its revision");
            require(leaseCount == state.getLeaseCount(), "a wrong number of leases");
            require(
                    isAuthEnabled == state.getAuthEnabled(),
                    "contradicting states of authentication");
            require(
                    Long.compareUnsigned(state.getVersionBase(), highestVersion) <= 0,
                    "a version base above the highest version of the backup");
            require(
                    MvccReader.hasPendingWrite(state) == (write != null),
                    "only a part of a pending write");
            if (write == null) {
                return Optional.empty();
            }
            require(
                    write.getLease() == state.getWriteLease()
                            && (write.getLease() == 0
                                    || endedLeases.build().contains(write.getLease())),
                    "a pending deletion of a lease that has not ended");
            // Later revisions can follow a pending one, so its changes need not be the last.
            long revision = state.getWriteRevision();
            KeyRange unwritten =
                    new KeyRange(
                            layout.change(new ChangePosition(revision, write.getOrdinal())),
                            layout.change(ChangePosition.startOf(revision + 1)));
            return Optional.of(entry ->
                    require(
                            !unwritten.contains(Bytes.wrap(entry.getKey().toByteArray())),
                            "a pending write that would overwrite a change"));
        }

        /** The hash is odd, so that no multiple of it is 0. */
        private long hashOf(Bytes key, byte... content) {
            return hash.newHasher()
                            .putInt(key.size())
                            .putBytes(key.unsafeArray())
                            .putBytes(content)
                            .hash()
                            .asLong()
                    | 1;
        }

        private void require(boolean condition, String problem) {
            if (!condition) {
                throw invalid(problem);
            }
        }

        private IllegalArgumentException invalid(String problem) {
            return new IllegalArgumentException("the " + layout.namespace() + " has " + problem);
        }
    }
}
