package io.flaredb.etcd.snapshot;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.Role;
import io.flaredb.etcd.proto.SnapshotChange;
import io.flaredb.etcd.proto.SnapshotLease;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.User;
import java.io.IOException;
import java.nio.channels.FileChannel;

/**
 * Writes the database of an etcd that is compacted at its current revision. The caller appends the
 * hash. Not thread-safe.
 */
public final class EtcdSnapshotWriter {
    private static final long INITIAL_REVISION = 1;

    private final BoltWriter database;
    private long lastRevision = INITIAL_REVISION;

    /** The file must be empty. */
    public EtcdSnapshotWriter(FileChannel file) {
        database = new BoltWriter(file);
        BackendSchema.BUCKETS.forEach(database::bucket);
    }

    /**
     * Adds changes in the order of their positions, and leases in the unsigned order of their IDs.
     */
    public void append(SnapshotPage page) throws IOException {
        for (SnapshotChange change : page.getChangesList()) {
            append(change.getKv(), change.getOrdinal());
        }
        for (SnapshotLease lease : page.getLeasesList()) {
            database.bucket(BackendSchema.LEASES)
                    .append(BackendSchema.encode(lease.getId()), lease.toByteString());
        }
        if (page.hasPolicy()) {
            append(page.getPolicy());
        }
    }

    /** Omits the token key and the versions of the passwords, which etcd does not have. */
    private void append(AuthPolicy policy) throws IOException {
        BoltWriter.Bucket auth = database.bucket(BackendSchema.AUTH);
        auth.append(BackendSchema.AUTH_ENABLED, BackendSchema.encode(policy.getEnabled()));
        auth.append(BackendSchema.AUTH_REVISION, BackendSchema.encode(policy.getRevision() + 1));
        for (User user : policy.getUsersList()) {
            database.bucket(BackendSchema.USERS)
                    .append(
                            user.getNameBytes(),
                            user.toBuilder()
                                    .clearPasswordVersion()
                                    .clearRepetitionVersion()
                                    .build()
                                    .toByteString());
        }
        for (Role role : policy.getRolesList()) {
            database.bucket(BackendSchema.ROLES).append(role.getNameBytes(), role.toByteString());
        }
    }

    private void append(KeyValue change, int ordinal) throws IOException {
        boolean isDeletion = change.getVersion() == 0;
        KeyValue stored =
                isDeletion ? KeyValue.newBuilder().setKey(change.getKey()).build() : change;
        lastRevision = change.getModRevision();
        database.bucket(BackendSchema.CHANGES)
                .append(
                        BackendSchema.changeKey(lastRevision, ordinal, isDeletion),
                        stored.toByteString());
    }

    /** Completes the database and returns its revision, which a later change may have raised. */
    @CanIgnoreReturnValue
    public long finish(long minRevision) throws IOException {
        long revision = Math.max(minRevision, lastRevision);
        if (lastRevision < revision) {
            // etcdutl takes the revision from the last change. No client can see the empty key.
            append(KeyValue.newBuilder().setModRevision(revision).build(), 0);
        }
        if (revision > INITIAL_REVISION) {
            for (ByteString key : BackendSchema.COMPACTION_KEYS) {
                database.bucket(BackendSchema.META)
                        .append(key, BackendSchema.changeKey(revision, 0, false));
            }
        }
        database.finish();
        return revision;
    }
}
