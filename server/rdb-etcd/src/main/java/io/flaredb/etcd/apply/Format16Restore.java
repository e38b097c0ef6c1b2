package io.flaredb.etcd.apply;

import static com.google.common.base.Preconditions.checkArgument;

import com.google.protobuf.Int64Value;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.storage.DataCorruptionException;

/**
 * Replays a restore in a log of store format 16, as a replica that had flushed it has applied it.
 * Such a restore loads the whole history with its links, which the sweep follows to delete it.
 */
final class Format16Restore {
    private Format16Restore() {}

    /**
     * Returns the value that the restore has stored.
     *
     * @throws IllegalArgumentException if it has rejected the record
     */
    static Bytes restoredValue(KeySpaceLayout layout, Bytes key, Bytes value) {
        try {
            checkArgument(
                    isValid(layout, key, value.unsafeArray()),
                    "the backup has an invalid record of the %s",
                    layout.namespace());
            return switch (layout.kindOf(key)) {
                case STATE ->
                        restoredState(
                                MvccReader.parse(KeySpaceState.parser(), value.unsafeArray()));
                case LEASE -> {
                    LeaseRecord lease = LeaseRecord.decode(value);
                    yield MvccReader.hasEnded(lease)
                            ? value
                            : lease.withDeadline(MvccReader.NOT_STARTED).encode();
                }
                default -> value;
            };
        } catch (DataCorruptionException e) {
            throw new IllegalArgumentException(e.getMessage(), e); // This must not stop the store.
        }
    }

    private static Bytes restoredState(KeySpaceState state) {
        return Bytes.wrap(
                state.toBuilder()
                        .setSweepDeadlineMs(1)
                        .setWriteStartMs(MvccReader.hasPendingWrite(state) ? 1 : 0)
                        .clearWritePauseEndMs()
                        .build()
                        .toByteArray());
    }

    private static boolean isValid(KeySpaceLayout layout, Bytes key, byte[] value) {
        return switch (layout.kindOf(key)) {
            case ATTACHMENT, LEASE, STATE, VALUE -> true;
            case CHANGE -> {
                KeyChange change = MvccReader.parse(KeyChange.parser(), value);
                yield isValid(change) && key.equals(layout.change(ChangePosition.of(change)));
            }
            case HEAD -> isValid(MvccReader.parse(KeyChange.parser(), value));
            case OWNER -> MvccReader.parse(Int64Value.parser(), value).getValue() > 0;
            case PENDING_WRITE -> MvccReader.parse(PendingWrite.parser(), value).getOrdinal() >= 0;
            case POLICY, UNKNOWN -> false;
        };
    }

    /** A link that does not lead into the past could make a search endless. */
    private static boolean isValid(KeyChange change) {
        ChangePosition position = ChangePosition.of(change);
        return change.getValueSize() >= 0
                && ChangePosition.previousOf(change).isBefore(position)
                && new ChangePosition(change.getSkipRevision(), change.getSkipOrdinal())
                        .isBefore(position);
    }
}
