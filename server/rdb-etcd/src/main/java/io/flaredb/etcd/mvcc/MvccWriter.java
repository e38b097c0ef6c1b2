package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.engine.ExtensionBatch;
import org.jspecify.annotations.Nullable;

/** Appends changes to the history of a key space, and maintains the heads and attachments. */
public final class MvccWriter {
    /**
     * A read of the past takes one step per this many later changes of a key, and this many more.
     */
    private static final int SKIP_INTERVAL = 128;

    private static final byte[] EMPTY = {};

    private final ExtensionBatch batch;
    private final KeySpaceLayout layout;
    private final MvccReader reader;
    private final PendingRevision pending;

    public MvccWriter(ExtensionBatch batch, KeySpaceLayout layout) {
        this(batch, layout, PendingRevision.NONE);
    }

    /**
     * Creates a writer that throws {@link BlockedException} for a key that the pending revision may
     * still change.
     */
    public MvccWriter(ExtensionBatch batch, KeySpaceLayout layout, PendingRevision pending) {
        this.pending = pending;
        this.batch = batch;
        this.layout = layout;
        this.reader = new MvccReader(batch, layout, pending);
    }

    /** Returns a reader that sees this writer's changes. */
    public MvccReader reader() {
        return reader;
    }

    /** Writes a key. The lease must exist, or be 0. */
    public void put(ChangePosition position, ByteString key, ByteString value, long lease) {
        KeyChange head = reader.head(key);
        if (pending.mayChange(key, position)
                || (head != null && pending.hasDeleted(head, position))) {
            throw new BlockedException(RejectionReason.LARGE_WRITE);
        }
        KeyChange.Builder change =
                newVersion(position, head).setLease(lease).setValueSize(value.size());
        append(position, key, value, head, change);
    }

    static KeyChange.Builder newVersion(ChangePosition position, @Nullable KeyChange head) {
        KeyChange.Builder change = KeyChange.newBuilder();
        return head != null && head.getVersion() != 0
                ? change.setCreateRevision(head.getCreateRevision())
                        .setVersion(head.getVersion() + 1)
                : change.setCreateRevision(position.revision()).setVersion(1);
    }

    /** Executes a put. If it keeps the value or the lease, it needs the key's previous version. */
    public void put(ChangePosition position, PutRequest request, @Nullable KeyVersion previous) {
        put(
                position,
                request.getKey(),
                previous != null && request.getIgnoreValue()
                        ? reader.value(previous)
                        : request.getValue(),
                previous != null && request.getIgnoreLease()
                        ? previous.change().getLease()
                        : request.getLease());
    }

    /**
     * Writes a new key with the revisions, the version and the lease that it has in another store.
     */
    public void putImported(KeyValue entry, int ordinal) {
        append(
                new ChangePosition(entry.getModRevision(), ordinal),
                entry.getKey(),
                entry.getValue(),
                null,
                KeyChange.newBuilder()
                        .setLease(entry.getLease())
                        .setValueSize(entry.getValue().size())
                        .setCreateRevision(entry.getCreateRevision())
                        .setVersion(entry.getVersion()));
    }

    /** Deletes all records of the key space. */
    public void clear() {
        batch.deleteRange(layout.namespace().range());
    }

    /** Deletes a key, given its current version. */
    public void delete(ChangePosition position, KeyVersion current) {
        append(position, current.key(), ByteString.EMPTY, current.change(), KeyChange.newBuilder());
    }

    private void append(
            ChangePosition position,
            ByteString key,
            ByteString value,
            @Nullable KeyChange head,
            KeyChange.Builder change) {
        change.setRevision(position.revision()).setOrdinal(position.ordinal());
        if (head != null) {
            link(change, head);
        }
        batch.put(layout.head(key), change.build().toByteArray());
        if (KeySpaceLayout.hasValueRecord(change)) {
            batch.put(layout.value(position), value.toByteArray());
        } else {
            change.setValue(value);
        }
        batch.put(layout.change(position), change.setKey(key).build().toByteArray());

        long previousLease = head == null ? 0 : head.getLease();
        if (previousLease != change.getLease() && previousLease != 0) {
            batch.delete(layout.attachment(previousLease, key));
        }
        if (previousLease != change.getLease() && change.getLease() != 0) {
            batch.put(layout.attachment(change.getLease(), key), EMPTY);
        }
    }

    private static void link(KeyChange.Builder change, KeyChange head) {
        change.setPreviousRevision(head.getRevision())
                .setPreviousOrdinal(head.getOrdinal())
                .setPreviousHasValueRecord(KeySpaceLayout.hasValueRecord(head));
        if (head.getSkipDistance() == SKIP_INTERVAL) {
            change.setSkipRevision(head.getRevision())
                    .setSkipOrdinal(head.getOrdinal())
                    .setSkipDistance(1);
        } else {
            change.setSkipRevision(head.getSkipRevision())
                    .setSkipOrdinal(head.getSkipOrdinal())
                    .setSkipDistance(head.getSkipDistance() + 1);
        }
    }

    public void putState(KeySpaceState state) {
        batch.put(layout.state(), state.toByteArray());
    }

    public void putPendingWrite(PendingWrite write) {
        batch.put(layout.pendingWrite(), write.toByteArray());
    }

    public void deletePendingWrite() {
        batch.delete(layout.pendingWrite());
    }

    public void putLease(long id, LeaseRecord lease) {
        batch.put(layout.lease(id), lease.encode().unsafeArray());
    }

    public void putPolicy(AuthPolicy policy) {
        batch.put(layout.policy(), policy.toByteArray());
    }

    public void putLeaseCount(String owner, long count) {
        if (count > 0) {
            batch.put(layout.leaseCount(owner), Int64Value.of(count).toByteArray());
        } else {
            batch.delete(layout.leaseCount(owner));
        }
    }

    /** Deletes a lease that has no keys. */
    public void deleteLease(long id) {
        batch.delete(layout.lease(id));
    }

    /**
     * Deletes the records that a change at or below the compact revision has made unreachable. The
     * changes of that revision itself remain, because a watch may start there.
     */
    public void sweep(KeyChange change, long compactRevision) {
        if (change.getPreviousRevision() != 0 && change.getPreviousRevision() < compactRevision) {
            batch.delete(layout.change(ChangePosition.previousOf(change)));
            if (change.getPreviousHasValueRecord()) {
                batch.delete(layout.value(ChangePosition.previousOf(change)));
            }
        }
        if (change.getVersion() == 0 && change.getRevision() < compactRevision) {
            batch.delete(layout.change(ChangePosition.of(change)));
            KeyChange head = reader.head(change.getKey());
            if (head != null && ChangePosition.of(head).equals(ChangePosition.of(change))) {
                batch.delete(layout.head(change.getKey()));
            }
        }
    }
}
